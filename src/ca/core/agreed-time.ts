/** Decides a device's time from the answers of members (docs/protocol/agent.md, section 1). */
import { quorumOf } from "../../base/statements/quorum.js";

/** The largest difference between times that agree, in milliseconds. */
export const TIME_TOLERANCE = 20_000;

/**
 * Returns the time to use, or undefined unless t answers agree. Fewer than t members can therefore not move a clock that
 * agrees with the others, and can set a wrong clock only to within the tolerance of an honest answer.
 * @param own the device's time, which is returned if it agrees with one of those t answers
 * @param times at most one of each member, for the same instant as `own`; all in milliseconds
 * @param n seats of the committee
 */
export function agreedTime(own: number, times: readonly number[], n: number): number | undefined {
  const { t } = quorumOf(n);
  const sorted = times.toSorted((a, b) => a - b);
  const span = (run: readonly number[]): number => Math.max(...run) - Math.min(...run);
  const runs = sorted.slice(t - 1).map((_, start) => sorted.slice(start, start + t));
  const [closest] = runs.filter((run) => span(run) <= TIME_TOLERANCE).toSorted((a, b) => span(a) - span(b));
  if (closest === undefined) return undefined;
  return closest.some((time) => Math.abs(time - own) <= TIME_TOLERANCE) ? own : closest[t >> 1];
}
