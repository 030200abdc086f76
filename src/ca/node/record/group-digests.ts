/** Computes a member's digests of the certificates before a handover, once for all readers (`record/digests.ts`). */
import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { digestsOf, groupFrom } from "../../record/digests.js";
import { END_OF_INDEXES, deviceOf } from "../../record/entries.js";
import type { DeviceRange } from "../../record/pages.js";
import type { CertificateLog } from "./certificate-log.js";
import type { Slice } from "./entry-table.js";

/** Limits of the cache. Honest readers use two values of `since`, and a million devices have about 1,300 slices. */
const CACHED = { spans: 4, slices: 8_192 } as const;

/** The digests of the groups from the device `from` up to `end`. */
interface Computed extends Slice {
  readonly from: number;
}

export class GroupDigests {
  readonly #certificates: CertificateLog;
  readonly #until: number;
  /** Disjoint slices in ascending order, by `since`. */
  readonly #cached = new BoundedMap<number, Computed[]>(CACHED.spans);

  /** @param until certificates from this time on are left out */
  constructor(certificates: CertificateLog, until: number) {
    [this.#certificates, this.#until] = [certificates, until];
  }

  /**
   * Returns the digests of the first groups that begin in a range. A page covers one slice of the table, even if more
   * are cached, since a reader has to compute its own digests up to the page's end without yielding.
   */
  page({ from, to }: DeviceRange, since: number): Slice {
    const first = groupFrom(from);
    if (first >= to) return { entries: [], end: to };
    const slice = this.#sliceWith(first, since);
    const end = Math.min(to, slice.end);
    return { entries: slice.entries.filter((entry) => deviceOf(entry) >= first && deviceOf(entry) < end), end };
  }

  #sliceWith(group: number, since: number): Computed {
    const slices = this.#cached.get(since) ?? [];
    this.#cached.set(since, slices);
    const position = slices.findLastIndex(({ from }) => from <= group);
    const before = slices[position];
    if (before !== undefined && group < before.end) return before;
    const computed = this.#compute({ from: group, to: slices[position + 1]?.from ?? END_OF_INDEXES }, since);
    if (slices.length < CACHED.slices) slices.splice(position + 1, 0, computed);
    return computed;
  }

  /** Reads one slice of the table, and the rest of its last group. */
  #compute({ from, to }: DeviceRange, since: number): Computed {
    let { entries, end } = this.#certificates.between({ from, to }, since, this.#until);
    for (const last = groupFrom(end); end < last;) {
      const rest = this.#certificates.between({ from: end, to: last }, since, this.#until);
      [entries, end] = [entries.concat(rest.entries), rest.end];
    }
    return { from, end, entries: digestsOf(entries) };
  }
}
