/** The times for which a member's record may lack certificates (docs/protocol/committee.md, section 2.7). */

/** The certificates signed from `start` until before `end`, in seconds since 1970. */
export type Gap = readonly [start: number, end: number];

/** Limit for the gaps in a member's state and in a page. */
export const MAXIMUM_GAPS = 16;

/** The times for which a member's record is known to be complete. */
export interface Coverage {
  /** Certificates before this time may be missing; null if the member has no record. */
  readonly begins: number | null;
  /** The start of the last term for which the member has copied the record. */
  readonly through: number;
  /** The terms that too few of their members have reported, ascending. */
  readonly gaps: readonly Gap[];
}

/** Returns the times that at least `count` of the lists cover, as ascending and disjoint gaps. */
export function coveredBy(count: number, lists: readonly (readonly Gap[])[]): Gap[] {
  const bounds = [...new Set(lists.flat(2))].sort((a, b) => a - b);
  const covered: Gap[] = [];
  for (const [i, time] of bounds.entries()) {
    const covering = lists.filter((gaps) => isInGap(time, gaps));
    const next = bounds[i + 1];
    if (next === undefined || covering.length < count) continue;
    covered.push([covered.at(-1)?.[1] === time ? (covered.pop() as Gap)[0] : time, next]);
  }
  return covered;
}

export const isInGap = (time: number, gaps: readonly Gap[]): boolean =>
  gaps.some(([start, end]) => start <= time && time < end);

export const unionOf = (...lists: (readonly Gap[])[]): Gap[] => coveredBy(1, lists);

export const overlapOf = (...lists: (readonly Gap[])[]): Gap[] => coveredBy(lists.length, lists);

/** Joins the oldest gaps until the limit is kept. @param gaps ascending */
export function limited(gaps: readonly Gap[]): readonly Gap[] {
  const [first, last] = [gaps[0], gaps.at(-MAXIMUM_GAPS)];
  return first && last ? [[first[0], last[1]], ...gaps.slice(1 - MAXIMUM_GAPS)] : gaps;
}

/** Returns all gaps of a record that has been copied for the present term. */
export function gapsOf({ begins, gaps }: Omit<Coverage, "through">): Gap[] {
  return unionOf([[0, begins ?? 0]], gaps);
}

/** Returns all gaps of a record, including the terms that its member has not copied. */
export function gapsUntil(end: number, coverage: Coverage): Gap[] {
  return unionOf(gapsOf(coverage), [[coverage.through, end]]);
}

/** Returns the end of the last gap, for readers that know only one gap without a start. */
export function completeFrom({ begins, gaps }: Omit<Coverage, "through">): number | null {
  return begins === null ? null : Math.max(begins, gaps.at(-1)?.[1] ?? 0);
}
