/**
 * Reads the used serials and certificates that a member of an earlier committee has recorded, even if it runs a version
 * before 0.3.0 (docs/protocol/committee.md, section 2.5).
 */
import { malformed } from "../../../base/encoding/refusal.js";
import { RemoteError } from "../../../base/net/error-body.js";
import { type Clock, untilAborted } from "../../../base/runtime/clock.js";
import { backoff, retry } from "../../../base/runtime/retry.js";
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
import type { RecordSource } from "../../record/merging.js";
import {
  type HandoverRequest,
  MAXIMUM_PAGE_BYTES,
  type RecordPage,
  decodeRecordPage,
  encodeHandoverRequest,
} from "../../record/pages.js";
import { EntryTable, inSlices } from "../record/entry-table.js";

const DELAYS = { firstMilliseconds: 100, longestMilliseconds: 1_000 } as const;
const SPOOL = "report_";

/** A counter for the names of temporary report tables, so that a table that is being deleted is never reused. */
let spools = 0;

export interface PreviousMemberOptions {
  readonly account: string;
  readonly seat: number;
  readonly peers: Peers;
  /** The name of the term of office in which the member served. */
  readonly term: string;
  readonly store: SqliteStore;
  readonly clock: Clock;
  /** Aborted when the handover ends. */
  readonly signal: AbortSignal;
}

export class PreviousMember {
  readonly #options: PreviousMemberOptions;
  /** The whole report of a member of a version before 0.3.0. It arrives in no order, and is sorted in a table. */
  #report: Promise<{ readonly table: EntryTable; readonly known: string | null }> | undefined;
  #spool: string | undefined;
  #isOutdated = false;

  constructor(options: PreviousMemberOptions) {
    this.#options = options;
  }

  get isOutdated(): boolean {
    return this.#isOutdated;
  }

  /**
   * Returns a source that retries until the member answers. The member may be down, or may not have seen the change of
   * committee yet.
   */
  source(request: Omit<HandoverRequest, "from" | "to">): RecordSource {
    const { account, clock } = this.#options;
    const delayAfter = (_: unknown, failed: number): number => backoff(failed - 1, DELAYS);
    return {
      name: account,
      read: (range, signal) => retry(() => this.#read({ ...request, ...range }, signal), { delayAfter, clock, signal }),
    };
  }

  async #read(request: HandoverRequest, wanted: AbortSignal): Promise<RecordPage> {
    const { peers, seat, term, signal } = this.#options;
    if (!this.#isOutdated) {
      try {
        // The request is not aborted when the page is no longer wanted, because that would close the connection.
        const limits = { maximumAnswerBytes: MAXIMUM_PAGE_BYTES };
        const body = await peers.post(seat, CA_PATH.records, encodeHandoverRequest(request), signal, limits);
        wanted.throwIfAborted();
        return decodeRecordPage(body, request.table, request);
      } catch (error) {
        if (!(error instanceof RemoteError) || error.status !== 404) throw error;
        this.#isOutdated = true;
      }
    }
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
