/**
 * Delays between attempts and before renewals, always with jitter, so that a fleet that was offline does not reconnect
 * all at once.
 */
import { backoff } from "../../base/runtime/retry.js";

const RANGE = { firstMilliseconds: 500, longestMilliseconds: 60_000 } as const;
const HANDOVER_MILLISECONDS = 1_000;

/**
 * Milliseconds before attempt `attempt` + 1: at least half of a delay that doubles from half a second to a minute.
 * @param random in [0, 1)
 * @example
 * ```ts
 * backoffMilliseconds(0, 0.5); // => 375
 * ```
 */
export function backoffMilliseconds(attempt: number, random: number): number {
  return backoff(attempt, RANGE, random);
}

/**
 * Milliseconds between attempts during a handover, which takes some seconds: about one second.
 * @param random in [0, 1)
 * @example
 * ```ts
 * handoverMilliseconds(0.5); // => 1000
 * ```
 */
export function handoverMilliseconds(random: number): number {
  return HANDOVER_MILLISECONDS * (0.5 + random);
}

/** Part of the lifetime over which renewals are spread. */
const RENEWAL_SPREAD = 0.1;

/**
 * When to renew a certificate, seconds since 1970: after two thirds of its lifetime, minus up to a tenth of it. Draw
 * `random` once per certificate.
 * @param random in [0, 1)
 * @example
 * ```ts
 * renewalTime({ notBefore: 0, expires: 3600 }, 0); // => 2400
 * ```
 */
export function renewalTime(
  { notBefore, expires }: { readonly notBefore: number; readonly expires: number },
  random: number,
): number {
  return Math.floor(notBefore + (expires - notBefore) * (2 / 3 - RENEWAL_SPREAD * random));
}
