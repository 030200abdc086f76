/**
 * Computes the quality of candidates, class 0 to 15, from a member's measurements (docs/protocol/committee.md, section
 * 3.2). Classes are coarse, so that honest members who measure at other times and from other places mostly agree: one
 * class better requires half the time, or a higher availability. The time for the work is compared with the median of
 * all candidates at the same moment, so that a slow prober, or a moment in which all are slow, lowers no class.
 */
import { CLASSES } from "../../base/statements/classes.js";

/** One member's measurements of one candidate. Times are in milliseconds, of successful probes. */
export interface Measures {
  readonly asked: number;
  readonly answered: number;
  /** Round trips. */
  readonly latencies: readonly number[];
  /** Times for the probe's computing task ("work"), including the round trip. */
  readonly works: readonly number[];
}

/** Maximum round trip for full points; each doubling costs a point. */
const BEST_LATENCY_MILLISECONDS = 64;
/** Maximum ratio to the median for full points; each doubling costs a point. */
const BEST_WORK_RATIO = 2;
/** A third of the best class for each of availability, latency and work. */
const POINTS = CLASSES.best / 3;

/** Returns the lower median; undefined for an empty list. */
export function lowerMedian(values: readonly number[]): number | undefined {
  return values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) / 2)];
}

/** Returns full points up to `best`, one less up to twice that, and so on to zero. */
function points(value: number, best: number): number {
  if (value <= best) return POINTS;
  return Math.max(0, POINTS - Math.ceil(Math.log2(value / best)));
}

/**
 * Returns one candidate's quality class.
 * @param usualWork median of the work of all candidates, milliseconds
 */
export function qualityOf({ asked, answered, latencies, works }: Measures, usualWork: number): number {
  const latency = lowerMedian(latencies);
  const work = lowerMedian(works);
  if (answered === 0 || latency === undefined || work === undefined) return 0;
  const whenThere =
    POINTS + points(latency, BEST_LATENCY_MILLISECONDS) + points(work, BEST_WORK_RATIO * Math.max(1, usualWork));
  return Math.max(1, Math.floor((whenThere * answered) / asked));
}

/** Returns the quality of each candidate by its number, 0 for those that were not probed or never responded. */
export function qualitiesOf(measured: ReadonlyMap<number, Measures>): Map<number, number> {
  const usual = lowerMedian([...measured.values()].flatMap(({ works }) => lowerMedian(works) ?? [])) ?? 0;
  return new Map([...measured].map(([rank, measures]) => [rank, qualityOf(measures, usual)]));
}
