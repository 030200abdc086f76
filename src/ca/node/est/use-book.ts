/**
 * Records of single use: one-time codes permanently, and a certificate request until it may be repeated. A use is on
 * disk before anything is signed for it, so that neither a crash nor concurrent requests can use it twice.
 *
 * For some seconds, a use is valid again for the same request: after a failed member or a taken serial, the same
 * request is signed with the next serial.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { failpoint } from "../../../base/runtime/failpoint.js";
import type { Journal } from "../../../base/runtime/journal.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";

/** u48 time of use | u48 until | used value, 32 bytes | SHA-256 of the request */
const RECORD_LENGTH = 6 + 6 + 32 + 32;
/** Seconds during which the same request may use it again. */
export const RETRY_SECONDS = 30;
/** Number of uses between two deletions of expired records. */
const SWEEP_EVERY = 1_024;

interface Use {
  readonly at: number;
  readonly until: number;
  readonly request: Uint8Array;
  /** Its position in the journal; Infinity until it is written. */
  readonly sequence: number;
  /** Resolves when it is on disk. */
  readonly stored: Promise<unknown>;
}

export class UseBook {
  readonly #journal: Journal;
  /** By the hex of the used value. */
  readonly #uses = new Map<string, Use>();
  #sinceSweep = 0;

  private constructor(journal: Journal) {
    this.#journal = journal;
  }

  /** @param now seconds since 1970. @throws SwarmkeepError `journal-damaged` */
  static async open(journal: Journal, now: number): Promise<UseBook> {
    const book = new UseBook(journal);
    for await (const { sequence, payload } of journal.replay()) {
      if (payload.length !== RECORD_LENGTH) throw damaged(payload.length);
      const record = Buffer.from(payload);
      book.#uses.set(bytesToHex(record.subarray(12, 44)), {
        at: record.readUIntBE(0, 6),
        until: record.readUIntBE(6, 6),
        request: Uint8Array.from(record.subarray(44)),
        sequence,
        stored: Promise.resolve(),
      });
    }
    await book.#forgetBefore(now);
    return book;
  }

  /** Returns whether a value was used, except recently for this request. @param request its SHA-256 */
  isUsed(what: Uint8Array, request: Uint8Array, now: number): boolean {
    const use = this.#uses.get(bytesToHex(what));
    if (use === undefined || use.until <= now) return false;
    return !equalBytes(use.request, request) || now > use.at + RETRY_SECONDS;
  }

  /**
   * Uses a value for a request, durably.
   * @param what 32 bytes
   * @param request its SHA-256
   * @param until when the value may be used again, seconds since 1970
   * @returns false if it is already used (`isUsed`)
   */
  async use(what: Uint8Array, request: Uint8Array, until: number, now: number): Promise<boolean> {
    if (this.isUsed(what, request, now)) return false;
    const name = bytesToHex(what);
    const earlier = this.#uses.get(name);
    if (earlier !== undefined && earlier.until > now) {
      await earlier.stored;
      return true;
    }
    const record = Buffer.alloc(RECORD_LENGTH);
    record.writeUIntBE(now, 0, 6);
    record.writeUIntBE(until, 6, 6);
    record.set(what, 12);
    record.set(request, 44);
    failpoint("uses.before-append");
    // Recorded in memory first, so that a second request finds it used while the disk is busy.
    const stored = this.#journal.append(record);
    const use = { at: now, until, request, stored };
    this.#uses.set(name, { ...use, sequence: Infinity });
    try {
      this.#uses.set(name, { ...use, sequence: await stored });
    } catch (error) {
      this.#uses.delete(name);
      throw error;
    }
    failpoint("uses.after-append");
    this.#sinceSweep += 1;
    if (this.#sinceSweep >= SWEEP_EVERY) await this.#forgetBefore(now);
    return true;
  }

  async #forgetBefore(now: number): Promise<void> {
    this.#sinceSweep = 0;
    for (const [name, { until, sequence }] of this.#uses) {
      if (until <= now && sequence !== Infinity) this.#uses.delete(name);
    }
    const kept = [...this.#uses.values()].map(({ sequence }) => sequence);
    const oldest = kept.reduce((least, sequence) => Math.min(least, sequence), this.#journal.nextSequence);
    // A record that is being written may get any position from here on.
    if (!kept.includes(Infinity)) await this.#journal.prune(oldest);
  }
}

function damaged(length: number): SwarmkeepError {
  return new SwarmkeepError(`a record of a used code has ${length} bytes instead of ${RECORD_LENGTH}`, {
    kind: "environment",
    code: "journal-damaged",
    advice: "Restore the folder `uses` from a backup of this validator.",
  });
}
