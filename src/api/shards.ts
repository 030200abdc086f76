/**
 * Keys in shards, one-time keys, and sealing without randomness: the package export `swarmkeep/shards`. Needs Node, but
 * no network and no chain library.
 *
 * In the examples, `source` gives HMACs under a master, `context` names a device and a version of its map, `root` is the
 * device's root, `map` its fleet's map, and `kept` has the objects of its holders by CID.
 */
export * from "../shards/keys/cid.js";
export * from "../shards/keys/derivation.js";
export * from "../shards/keys/deterministic-aead.js";
export * from "../shards/keys/entry.js";
export * from "../shards/core/errors.js";
export * from "../shards/keys/generate.js";
export * from "../shards/keys/one-time-keys.js";
export * from "../shards/keys/placement.js";
export * from "../shards/keys/reconstruct.js";
export * from "../shards/keys/shard.js";
export * from "../shards/keys/splitting.js";
export { SwarmkeepError } from "../base/statements/errors.js";
export * from "./named/shards.js";
