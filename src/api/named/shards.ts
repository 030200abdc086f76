/** Types and constants that the exports of `swarmkeep/shards` name. test/api.test.ts finds those that are missing. */
export type { Hash } from "../../base/crypto/merkle.js";
export type { PackedTree } from "../../base/crypto/packed-tree.js";
export { KEY_TYPE, type KeyType } from "../../base/statements/cose.js";
export type { ErrorKind, ErrorOptions } from "../../base/statements/errors.js";
export type { Holder, ShardMapTerms } from "../../shards/core/shard-map.js";
