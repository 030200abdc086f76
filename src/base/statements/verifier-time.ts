/** The time at which a verifier judges. Each function that verifies reads its argument `now` through this file. */
import { CLOCK_SKEW_SECONDS } from "./cose.js";
import { SwarmkeepError } from "./errors.js";
import { when } from "./time.js";

/**
 * Seconds since 1970, or `"unknown"` on a device without a clock. Such a device sees only expiries before the latest
 * time that the committee is known to have signed.
 */
export type VerifierTime = number | "unknown";

/** A time in the year 5138. Milliseconds have exceeded this number since 1973. */
const LATEST_SECONDS = 1e11;

/**
 * Returns `now`, or the system's time if it is left out, for a check that also works without a clock.
 * @throws SwarmkeepError `bad-time`
 */
export function verifierTime(now: VerifierTime | undefined): VerifierTime {
  return now === "unknown" ? now : clockTime(now);
}

/**
 * Returns `now`, or the system's time if it is left out, for a check that needs a clock.
 * @throws SwarmkeepError `bad-time`, also for `"unknown"`
 */
export function clockTime(now: number | undefined): number {
  if (now === undefined) return Math.floor(Date.now() / 1000);
  if (typeof now === "number" && now >= 0 && now < LATEST_SECONDS) return now;
  throw new SwarmkeepError(`this check needs a time in seconds since 1970, not ${String(now).slice(0, 80)}`, {
    kind: "usage",
    code: "bad-time",
    advice:
      'Leave `now` out for the system\'s time, or give seconds. A device without a clock passes "unknown", and asks for a presentation in place of a message or a certificate.',
  });
}

/**
 * Returns the time at which a signature arrived, by default `now`. Its signer's key is judged at that time.
 * @throws SwarmkeepError `bad-time`
 */
export function receiptTime(receivedAt: number | undefined, now: number): number {
  const time = receivedAt === undefined ? now : receivedAt;
  if (Number.isFinite(time) && time <= now + CLOCK_SKEW_SECONDS) return time;
  throw new SwarmkeepError(`a signature cannot be received at ${when(time)} and verified at ${when(now)}`, {
    kind: "usage",
    code: "bad-time",
    advice: "Give the time of receipt and the current time, in this order; numbers are seconds since 1970.",
    details: { receivedAt, now },
  });
}
