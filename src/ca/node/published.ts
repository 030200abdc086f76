/** The exports of the CA's validator code for other parts: caller identification and device state. */
export { byDeviceCertificate, callerOf } from "./callers.js";
export type { AgentProofs } from "./issuing/agent-requests.js";
export { type IssuingHost, type IssuingOptions, isRevoked, issuanceLedger } from "./issuing/issuing.js";
export type { RefusalLog } from "./record/refusal-log.js";
export { expectSameChannel } from "./revocation/revoking.js";
