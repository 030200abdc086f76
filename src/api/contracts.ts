/**
 * The contracts of a mesh, for programs that call them: the package export `swarmkeep/contracts`.
 *
 * In the examples, `address` is that of a mesh's first TrustAnchor, and `provider` a provider of ethers.
 * `signature` is a device's one-time signature over `digest`; `signedMessage` is signed with `certificate`, of a P-256 key.
 */
export * from "../base/ledger/contracts.js";
export * from "../shards/client/one-time-verifier.js";
export * from "../base/ledger/places.js";
export * from "../ca/client/contract-arguments.js";
export { blsPublicKey } from "../base/ledger/points.js";
export { SwarmkeepError } from "../base/statements/errors.js";
export * from "./named/contracts.js";
