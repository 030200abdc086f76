/**
 * Reads and verifies the ACME records (accounts and certificates) of one member, page by page. After a failure or a
 * deadline it continues where it has stopped.
 */
import { setImmediate } from "node:timers/promises";

import { malformed } from "../../../base/encoding/refusal.js";
import { decodeHandoverPage, encodeHandoverRequest } from "../../core/records.js";
import { type Held, type AcmeRecordStore, digestOf } from "./record-store.js";

/** A reader yields one event loop turn per this much verification time, which is about that of an ordinary record. */
const TURN_MILLISECONDS = 4;

/** The request for one kind of record, shared by the readers of all members. */
export interface Question {
  readonly shelf: AcmeRecordStore;
  readonly ceremony: number;
  readonly digests: Uint8Array;
  /** Caches verified records by digest, since most members report the same bytes. */
  readonly verified: Map<string, Held>;
}

type Post = (body: Uint8Array, signal: AbortSignal) => Promise<Uint8Array>;

export class ReportReader {
  /** One list for each question that is answered. */
  readonly items: Held[][] = [];
  /** The last term for which the member claims to have fetched all earlier records. */
  known: number | null = null;
  /** Number of records that were read so far. */
  progress = 0;
  readonly #questions: readonly Question[];
  readonly #maximumBytes: () => number;
  readonly #post: Post;
  #current = unread();

  /** @param maximumBytes returns the total size limit for one kind of record */
  constructor(questions: readonly Question[], maximumBytes: () => number, post: Post) {
    this.#questions = questions;
    this.#maximumBytes = maximumBytes;
    this.#post = post;
  }

  /**
   * Resolves when all of the member's records are read. Invalid records are skipped instead of failing the read, since
   * validity depends on the ledger, and an honest member may be at another block.
   */
  async read(signal: AbortSignal): Promise<void> {
    for (const question of this.#questions.slice(this.items.length)) {
      const { shelf, verified } = question;
      const current = this.#current;
      while (!current.isLast || current.records.length > 0) {
        signal.throwIfAborted();
        const record = current.records.shift();
        if (record === undefined) {
          await this.#fetch(question, signal);
          continue;
        }
        const started = performance.now();
        const digest = digestOf(record);
        const item = verified.get(digest) ?? shelf.verified(record, { skipsEnded: true });
        if (item !== undefined) {
          verified.set(digest, item);
          current.items.push(item);
        }
        this.progress++;
        // Yield in proportion to the time used, so that one member's costly records cannot delay the other readers.
        for (
          let turns = Math.max(1, Math.round((performance.now() - started) / TURN_MILLISECONDS));
          turns > 0;
          turns--
        ) {
          await setImmediate();
          signal.throwIfAborted();
        }
      }
      this.items.push(current.items);
      this.#current = unread();
    }
  }

  async #fetch({ shelf, ceremony, digests }: Question, signal: AbortSignal): Promise<void> {
    const request = encodeHandoverRequest({ kind: shelf.kind, ceremony, digests, after: this.#current.after });
    const { records, next, known } = decodeHandoverPage(await this.#post(request, signal));
    const size = records.reduce((sum, { length }) => sum + length, this.#current.size);
    if (size > this.#maximumBytes() || (next !== null && records.length === 0))
      throw malformed("handoverPage.records", `have ${size} bytes by now, and ${records.length} are in the last page`);
    // Take `known` from the first page: a member may complete its own handover after it has sent incomplete pages.
    if (this.items.length === 0 && this.#current.after === null) this.known = known;
    Object.assign(this.#current, { records: [...records], after: next, isLast: next === null, size });
  }
}

/** Returns the state of a question before its first page. `records` are fetched, and not verified yet. */
function unread(): { items: Held[]; records: Uint8Array[]; after: Uint8Array | null; isLast: boolean; size: number } {
  return { items: [], records: [], after: null, isLast: false, size: 0 };
}
