/**
 * The CA's daemon side as the parts that build on it may use it: callers of routes, and the state of devices. They
 * import no other file of this folder (test/architecture.test.ts).
 */
export { callerOf } from "./callers.js";
export { type IssuingHost, type IssuingOptions, isRevoked, issuanceLedger } from "./issuing/issuing.js";
export { expectSameChannel } from "./revocation/revoking.js";
