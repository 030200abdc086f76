/**
 * A verifier's grace for expired revocation heads. While the chain is away the swarm signs no heads, so that without a
 * grace nobody is accepted once the last one has expired. Within it, a device that was revoked since that head is accepted.
 */
import { SwarmkeepError } from "../../base/statements/errors.js";

/** Longest grace: a day. */
export const MAXIMUM_GRACE_SECONDS = 86_400;

/** Reports that a head or list was accepted although it had expired. */
export interface GraceUsed {
  /** Seconds since its expiry. */
  readonly expiredSeconds: number;
  /** The grace that the verifier allowed. */
  readonly limitSeconds: number;
}

/** Returns the grace if it is within its limit. @throws SwarmkeepError `bad-grace` */
export function checkedGrace(graceSeconds = 0): number {
  if (Number.isInteger(graceSeconds) && graceSeconds >= 0 && graceSeconds <= MAXIMUM_GRACE_SECONDS) return graceSeconds;
  throw new SwarmkeepError(`a grace must be from 0 to ${MAXIMUM_GRACE_SECONDS} s, not ${graceSeconds}`, {
    kind: "usage",
    code: "bad-grace",
    advice: "Give whole seconds, and as few as you can: revocations of that time are not seen.",
    details: { graceSeconds },
  });
}

/** Returns the report for something that was accepted at `now`; undefined if it had not expired. */
export function graceUsed(expires: number, now: number | undefined, limitSeconds = 0): GraceUsed | undefined {
  return now === undefined || now < expires ? undefined : { expiredSeconds: now - expires, limitSeconds };
}
