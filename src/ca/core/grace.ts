/**
 * A verifier's grace period for expired revocation heads. While the chain is unreachable the committee signs no heads,
 * so without a grace period all devices are rejected once the last head expires. The price is that devices revoked
 * since that head are accepted.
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

/** Validates a grace period in seconds and returns it. @throws SwarmkeepError `bad-grace` */
export function checkedGrace(graceSeconds = 0): number {
  if (Number.isInteger(graceSeconds) && graceSeconds >= 0 && graceSeconds <= MAXIMUM_GRACE_SECONDS) return graceSeconds;
  throw new SwarmkeepError(`a grace period must be from 0 to ${MAXIMUM_GRACE_SECONDS} s, not ${graceSeconds}`, {
    kind: "usage",
    code: "bad-grace",
    advice: "Give whole seconds, and as few as you can: revocations during the grace period go unnoticed.",
    details: { graceSeconds },
  });
}

/** Returns the report for something that was accepted at `now`; undefined if it had not expired. */
export function graceUsed(expires: number, now: number, limitSeconds = 0): GraceUsed | undefined {
  return now < expires ? undefined : { expiredSeconds: now - expires, limitSeconds };
}
