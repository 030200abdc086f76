/**
 * Keys in custody for programs: the package export `swarmkeep/keys`.
 *
 * In the examples, `client` is the folder of a client with its `passphrase`, `custodians` has three custodians as `pin@host:port`, `keys` is
 * a result of `openCustodyKeys`, `payer` is a signer of ethers with funds, and `message` has bytes.
 */
export * from "../custody/client/library.js";
export * from "../custody/ethereum/account-signer.js";
export { type DigestKey, DigestSigner } from "../base/ledger/digest-signer.js";
export { SwarmkeepError } from "../base/statements/errors.js";
export * from "./named/keys.js";
