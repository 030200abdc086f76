/** Serves validators before 0.3.0, which read all the used serials that they can need in one report. */
import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { MAXIMUM_SERIALS, type SerialsRequest, encodeSerialsAnswer } from "../../core/compat/issued-serials.js";
import { type Entry, claimEntry, claimOf } from "../../record/entries.js";
import type { IssuedStore } from "../issuing/issued-store.js";

/**
 * The progress of a reader. It pages by offset, so this member remembers the last
 * entry that it sent.
 */
interface Reading {
  readonly ceremony: number;
  readonly offset: number;
  readonly last: Entry;
  readonly known: string | null;
}

/** Limit for the readers whose progress is remembered. The oldest is dropped first. */
const MAXIMUM_READINGS = 64;

export class SerialReaders {
  readonly #issued: IssuedStore;
  /** The progress of each reader, by account. */
  readonly #readings = new BoundedMap<string, Reading>(MAXIMUM_READINGS);

  constructor(issued: IssuedStore) {
    this.#issued = issued;
  }

  /**
   * Returns the encoded page of a reader's report.
   * @param known see `SerialsAnswer`; all pages have its value at the first page
   * @throws SwarmkeepError `report-over` for a page that does not follow the reader's last one
   */
  page(reader: string, { ceremony, offset }: SerialsRequest, known: string | null, firstPeriod: number): Uint8Array {
    const reading = offset === 0 ? { ceremony, offset, last: "", known } : this.#readings.get(reader);
    if (reading?.ceremony !== ceremony || reading.offset !== offset) throw reportOver(offset);
    const entries = this.#issued.after(reading.last, MAXIMUM_SERIALS, firstPeriod);
    const next = entries.length < MAXIMUM_SERIALS ? null : offset + entries.length;
    const records = entries.map(claimOf);
    const last = records.at(-1);
    this.#readings.delete(reader);
    // The last entry is encoded anew, because a substring would keep the text of the whole page in memory.
    if (next !== null && last !== undefined)
      this.#readings.set(reader, { ...reading, offset: next, last: claimEntry(last) });
    return encodeSerialsAnswer({ records, next, known: reading.known });
  }

  clear(): void {
    this.#readings.clear();
  }
}

function reportOver(offset: number): SwarmkeepError {
  return new SwarmkeepError(`no open report continues at record ${offset}`, {
    kind: "refused",
    code: "report-over",
    advice: "Read the report again from its beginning.",
    details: { offset },
  });
}
