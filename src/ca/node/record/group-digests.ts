/** Computes a member's digests of the certificates before a handover, once for all readers (`record/digests.ts`). */
import { digestsOf, groupFrom } from "../../record/digests.js";
import { END_OF_INDEXES, ENTRY_BYTES, type Entry, deviceOf } from "../../record/entries.js";
import { type DeviceRange, PAGE_BYTES } from "../../record/pages.js";
import type { CertificateLog } from "./certificate-log.js";
import type { Slice } from "./entry-table.js";

const PAGE_ENTRIES = Math.floor(PAGE_BYTES / ENTRY_BYTES.digests);

/** The digests of all groups that begin at `from` or later, and before `end`. */
interface Computed {
  readonly since: number;
  readonly from: number;
  readonly entries: Entry[];
  end: number;
}

export class GroupDigests {
  readonly #certificates: CertificateLog;
  readonly #until: number;
  #computed: Computed | undefined;

  /** @param until certificates from this time on are left out */
  constructor(certificates: CertificateLog, until: number) {
    [this.#certificates, this.#until] = [certificates, until];
  }

  /** Returns the digests of the first groups that begin in a range. A call reads at most one slice of the table. */
  page({ from, to }: DeviceRange, since: number): Slice {
    const first = groupFrom(from);
    if (first >= to) return { entries: [], end: to };
    let computed = this.#computed;
    if (computed?.since !== since || first < computed.from || first > computed.end)
      computed = this.#computed = { since, from: first, entries: [], end: first };
    if (first === computed.end) this.#extend(computed);
    const start = computed.entries.findLastIndex((entry) => deviceOf(entry) < first) + 1;
    const next = computed.entries[start + PAGE_ENTRIES];
    const end = Math.min(to, next === undefined ? computed.end : deviceOf(next));
    return { entries: computed.entries.slice(start, start + PAGE_ENTRIES).filter((one) => deviceOf(one) < end), end };
  }

  #extend(computed: Computed): void {
    const read = (range: DeviceRange): Slice => this.#certificates.between(range, computed.since, this.#until);
    const slice = read({ from: computed.end, to: END_OF_INDEXES });
    const end = groupFrom(slice.end);
    let entries = slice.entries;
    for (let from = slice.end; from < end;) {
      const rest = read({ from, to: end });
      [entries, from] = [entries.concat(rest.entries), rest.end];
    }
    computed.entries.push(...digestsOf(entries));
    computed.end = end;
  }
}
