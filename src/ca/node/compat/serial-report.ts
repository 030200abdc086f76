/**
 * Reads the used serials of a previous member that runs a version before 0.3.0. Such a member has no record of
 * certificates, and reports all its serials at once.
 */
import { ifSupported } from "../../../base/compat/peer.js";
import { malformed } from "../../../base/encoding/refusal.js";
import { untilAborted } from "../../../base/runtime/clock.js";
import type { SqliteStore } from "../../../base/runtime/sqlite-store.js";
import type { Peers } from "../../../committee/node/published.js";
import {
  MAXIMUM_REPORTED,
  MAXIMUM_SERIALS,
  MAXIMUM_SERIALS_BYTES,
  decodeSerialsAnswer,
  encodeSerialsRequest,
} from "../../core/compat/issued-serials.js";
import { CA_PATH } from "../../core/paths.js";
import { claimEntry } from "../../record/entries.js";
import type { HandoverRequest, RecordPage } from "../../record/pages.js";
import { EntryTable, inSlices } from "../record/entry-table.js";

const SPOOL = "report_";

/** A counter for the names of temporary report tables, so that a table that is being deleted is never reused. */
let spools = 0;

export interface SerialReportOptions {
  readonly seat: number;
  readonly peers: Peers;
  /** The name of the term of office in which the member served. */
  readonly term: string;
  readonly store: SqliteStore;
  /** Aborted when the handover ends. */
  readonly signal: AbortSignal;
}

export class SerialReport {
  readonly #options: SerialReportOptions;
  /** The whole report. It arrives in no order, and is sorted in a table. */
  #report: Promise<{ readonly table: EntryTable; readonly known: string | null }> | undefined;
  #spool: string | undefined;
  #isOutdated = false;

  constructor(options: SerialReportOptions) {
    this.#options = options;
  }

  get isOutdated(): boolean {
    return this.#isOutdated;
  }

  /** Returns the page that `fromRecord` reads, or one from the report if the member has no record. */
  async page(
    request: HandoverRequest,
    wanted: AbortSignal,
    fromRecord: () => Promise<RecordPage>,
  ): Promise<RecordPage> {
    const page = this.#isOutdated ? undefined : await ifSupported("certificate-record", fromRecord());
    if (page !== undefined) return page;
    this.#isOutdated = true;
    const { term } = this.#options;
    if (request.table !== "claims") return { entries: [], end: request.to, known: term, begins: null };
    this.#report ??= this.#copy(request).catch((error: unknown) => {
      // The member may have been upgraded, so the next attempt tries the current route again.
      [this.#report, this.#isOutdated] = [undefined, false];
      throw error;
    });
    const { table, known } = await untilAborted(this.#report, wanted);
    return { ...table.page(request), known, begins: null };
  }

  async #copy({ ceremony }: HandoverRequest): Promise<{ table: EntryTable; known: string | null }> {
    const { peers, seat, store, signal } = this.#options;
    const name = (this.#spool ??= `${SPOOL}${++spools}`);
    const table = new EntryTable(store, name, "claims");
    const create = `CREATE TABLE IF NOT EXISTS ${name} (entry BLOB PRIMARY KEY) WITHOUT ROWID`;
    let known: string | null = null;
    for (let offset: number | null = 0; offset !== null;) {
      const body = encodeSerialsRequest({ ceremony, offset });
      const answer = decodeSerialsAnswer(
        await peers.post(seat, CA_PATH.counters, body, signal, { maximumAnswerBytes: MAXIMUM_SERIALS_BYTES }),
      );
      const received: number = offset + answer.records.length;
      const goesOn = answer.next === null || (answer.records.length === MAXIMUM_SERIALS && answer.next === received);
      if (!goesOn) throw malformed("countersAnswer.next", `is ${answer.next} after ${received} records`);
      if (received > MAXIMUM_REPORTED) throw malformed("countersAnswer.records", `are ${received} by now`);
      signal.throwIfAborted();
      if (offset === 0) {
        await store.write(() => store.statement(create).run());
        // Discard the rows of failed attempts, which could otherwise add up to more than the limit.
        await table.removeAll();
      }
      const records = answer.records.filter(({ period }) => period < 2 ** 48);
      await inSlices(store, records.map(claimEntry), (slice) => table.add(slice));
      ({ next: offset, known } = answer);
    }
    return { table, known };
  }
}

/** Deletes all temporary report tables, including those that a killed process has left behind. */
export async function removeReports(store: SqliteStore): Promise<void> {
  const sql = `SELECT name FROM sqlite_schema WHERE type = 'table' AND name GLOB '${SPOOL}*'`;
  const names = (store.statement(sql).all() as { name: string }[]).map(({ name }) => name);
  spools = Math.max(spools, ...names.map((name) => Number(name.slice(SPOOL.length))));
  for (const name of names) {
    await new EntryTable(store, name, "claims").removeAll();
    await store.write(() => store.statement(`DROP TABLE IF EXISTS ${name}`).run());
  }
}
