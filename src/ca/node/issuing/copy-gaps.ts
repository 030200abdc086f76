/** Tracks the times for which a copy of earlier committees' certificates is incomplete (docs/protocol/committee.md, section 2.7). */
import { type Entry, expiryOf, hearsayOf, isHearsay, isMark, timeOf } from "../../record/entries.js";
import { type Gap, coveredBy, gapsOf, gapsUntil, isInGap, overlapOf, unionOf } from "../../record/gaps.js";
import { countsOf } from "../../record/merging.js";
import type { RecordPage } from "../../record/pages.js";

/** Limit for the certificates that a copy notes on the word of at most f members, which may have invented them. */
export const MAXIMUM_DISPUTED = 4_096;

export class CopyGaps {
  gaps: readonly Gap[] = [];
  #disputed = 0;

  /**
   * Notes a page from n - f members. More than f honest ones report a certificate only if 2f + 1 have no gap at its time.
   * @param start of their term. As its signers, they have its certificates even if they could not copy them later.
   */
  noteQuorum(reports: readonly RecordPage[], f: number, start: number): void {
    const all = reports.map(({ coverage }) => coverage?.gaps ?? []);
    const enough = Math.max(1, all.length - 2 * f);
    // A rebuilt or migrated database shows the same gap as the beginning of its record.
    const inAnyForm = reports.map(({ begins }, i) => gapsOf({ begins, gaps: all[i] ?? [] }));
    this.#add(overlapOf(unionOf(...all), coveredBy(enough, inAnyForm), [[0, start]]));
  }

  /**
   * Notes a page from fewer members. Of f + 1 complete records one is honest, but nothing shows which. So the times that
   * they cover are no gap only if every serial in any of them is kept.
   * @param end of their term
   * @param now certificates that have ended by then do not matter
   * @returns a mark for each such certificate that at most f members report
   */
  noteFew(reports: readonly RecordPage[], f: number, end: number, now: number): Entry[] {
    const all = reports.map(({ begins, coverage }) => gapsUntil(end, { begins, through: 0, gaps: [], ...coverage }));
    this.#add(all.length > f ? overlapOf(coveredBy(all.length - f, all), [[0, end]]) : [[0, end]]);
    const counts = countsOf(reports);
    const marks = new Set<Entry>();
    for (const [entry, count] of counts) {
      if (count > f || (isMark(entry) && !isHearsay(entry))) continue;
      if (expiryOf(entry) > now && !isInGap(timeOf(entry), this.gaps)) marks.add(hearsayOf(entry));
    }
    this.#disputed += marks.size;
    if (this.#disputed <= MAXIMUM_DISPUTED) return [...marks].sort();
    this.#add([[0, end]]);
    return [];
  }

  #add(gaps: readonly Gap[]): void {
    this.gaps = unionOf(this.gaps, gaps);
  }
}
