/** A one-time signature carries no time, so a verifier judges its key at the time of receipt. */
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";

/**
 * Returns the time at which a signature's key has to be in force. All times are seconds since 1970.
 * @throws SwarmkeepError `bad-time`
 */
export function receiptTime(receivedAt: number | undefined, now: number): number {
  const time = receivedAt ?? now;
  if (Number.isFinite(now) && Number.isFinite(time) && time <= now + CLOCK_SKEW_SECONDS) return Math.floor(time);
  throw new SwarmkeepError(`a signature cannot be received at ${when(time)} and verified at ${when(now)}`, {
    kind: "usage",
    code: "bad-time",
    advice: "Give the time of receipt and the current time, in this order; numbers are seconds since 1970.",
    details: { receivedAt, now },
  });
}
