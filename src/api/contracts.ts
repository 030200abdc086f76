/**
 * The contracts of a mesh, for programs that call them: the package export `swarmkeep/contracts`.
 *
 * In the examples, `address` is that of a mesh's first TrustAnchor, and `provider` a provider of ethers.
 * `signature` is a device's one-time signature over `digest`.
 */
export * from "../base/ledger/contracts.js";
export * from "../shards/client/one-time-verifier.js";
export * from "../base/ledger/places.js";
