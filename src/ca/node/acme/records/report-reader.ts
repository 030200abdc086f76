/** Reads and verifies the records of one member, page by page. After a failure or a deadline it continues where it has stopped. */
import { setImmediate } from "node:timers/promises";

import { malformed } from "../../../../base/encoding/refusal.js";
import { type HandoverPage, decodeHandoverPage, encodeHandoverRequest } from "../../../core/acme/records.js";
import { isRefusal } from "../../issuing/collecting.js";
import { type Held, type Shelf, digestOf } from "./shelf.js";

/** Of verification, for which a reader waits one turn of the event loop. About the time for an ordinary record. */
const TURN_MILLISECONDS = 4;

/** The request for one kind of record, shared by the readers of all members. */
export interface Question {
  readonly shelf: Shelf;
  readonly ceremony: number;
  readonly digests: Uint8Array;
  /** By the digest of the reported bytes, which are the same for most members. */
  readonly verified: Map<string, Held>;
}

type Post = (body: Uint8Array, signal: AbortSignal) => Promise<Uint8Array>;

export class ReportReader {
  /** One list for each question that is answered. */
  readonly items: Held[][] = [];
  /** As in `HandoverPage`. */
  known: number | null = null;
  /** Number of records that were read so far. */
  progress = 0;
  readonly #questions: readonly Question[];
  readonly #maximumBytes: () => number;
  readonly #post: Post;
  #current = unread();

  /** @param maximumBytes of the records of one kind */
  constructor(questions: readonly Question[], maximumBytes: () => number, post: Post) {
    this.#questions = questions;
    this.#maximumBytes = maximumBytes;
    this.#post = post;
  }

  /** Resolves when the report is complete. Invalid records are skipped: an honest member may have read other blocks. */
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
        // Readers share time equally. Prevents: a member that delays the others with costly records, valid or not.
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
    const { records, next, known } = await this.#post(request, signal).then(decodeHandoverPage, pageOfRelease);
    const size = records.reduce((sum, { length }) => sum + length, this.#current.size);
    if (size > this.#maximumBytes() || (next !== null && records.length === 0))
      throw malformed("handoverPage.records", `have ${size} bytes by now, and ${records.length} are in the last page`);
    // A member that completes its own handover meanwhile does not vouch for the pages that it has sent before.
    if (this.items.length === 0 && this.#current.after === null) this.known = known;
    Object.assign(this.#current, { records: [...records], after: next, isLast: next === null, size });
  }
}

/** Returns the state of a question before its first page. `records` are fetched, and not verified yet. */
function unread(): { items: Held[]; records: Uint8Array[]; after: Uint8Array | null; isLast: boolean; size: number } {
  return { items: [], records: [], after: null, isLast: false, size: 0 };
}

/** A member of Swarmkeep 0.2.0 stores nothing, and lacks the route. */
function pageOfRelease(error: unknown): HandoverPage {
  if (isRefusal(error, "not-found")) return { records: [], next: null, known: Infinity };
  throw error;
}
