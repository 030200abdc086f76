/**
 * Records of single use: one-time codes permanently, and a certificate request until it may be repeated. A use is on
 * disk before anything is signed for it, so that neither a crash nor concurrent requests can use it twice.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { failpoint } from "../../../base/runtime/failpoint.js";
import type { Journal } from "../../../base/runtime/journal.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { type Terms, isSameTerms } from "./recent-terms.js";

/** u48 time of use | u48 until | used value, 32 bytes | SHA-256 of the request */
const RECORD_LENGTH = 6 + 6 + 32 + 32;
/** Follow in the record of a request, except in those of the releases: u48 period | u32 k | u48 notBefore */
const TERMS_LENGTH = 6 + 4 + 6;
/** Number of uses between two deletions of expired records. */
const SWEEP_EVERY = 1_024;

export interface RecordedUse {
  /** Time of the first use, seconds since 1970. */
  readonly at: number;
  /** Those of the certificate for which this member has sent a share. */
  readonly terms: Terms | undefined;
}

interface Use extends RecordedUse {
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
      const hasTerms = payload.length === RECORD_LENGTH + TERMS_LENGTH;
      if (payload.length !== RECORD_LENGTH && !hasTerms) throw damaged(payload.length);
      const record = Buffer.from(payload);
      book.#uses.set(bytesToHex(record.subarray(12, 44)), {
        at: record.readUIntBE(0, 6),
        until: record.readUIntBE(6, 6),
        request: Uint8Array.from(record.subarray(44, RECORD_LENGTH)),
        terms: hasTerms ? decodeTerms(record.subarray(RECORD_LENGTH)) : undefined,
        sequence,
        stored: Promise.resolve(),
      });
    }
    await book.#forgetBefore(now);
    return book;
  }

  /** Returns the use of a value; undefined if it is unused, or may be used again. */
  find(what: Uint8Array, now: number): RecordedUse | undefined {
    return this.#find(what, now);
  }

  #find(what: Uint8Array, now: number): Use | undefined {
    const use = this.#uses.get(bytesToHex(what));
    return use !== undefined && use.until > now ? use : undefined;
  }

  /** Returns whether a value was used for another request. @param request its SHA-256 */
  isUsed(what: Uint8Array, request: Uint8Array, now: number): boolean {
    return !equalBytes(this.#find(what, now)?.request ?? request, request);
  }

  /**
   * Uses a value for a request, durably.
   * @param what 32 bytes
   * @param request its SHA-256
   * @param until when the value may be used again, seconds since 1970
   * @param terms replace those of an earlier use by the same request
   * @returns false if it is already used (`isUsed`)
   */
  async use(what: Uint8Array, request: Uint8Array, until: number, now: number, terms?: Terms): Promise<boolean> {
    if (this.isUsed(what, request, now)) return false;
    const name = bytesToHex(what);
    const earlier = this.#find(what, now);
    if (earlier !== undefined && (terms === undefined || (earlier.terms && isSameTerms(earlier.terms, terms)))) {
      await earlier.stored;
      return true;
    }
    const record = Buffer.alloc(RECORD_LENGTH);
    const at = earlier?.at ?? now;
    record.writeUIntBE(at, 0, 6);
    record.writeUIntBE(until, 6, 6);
    record.set(what, 12);
    record.set(request, 44);
    failpoint("uses.before-append");
    // Recorded in memory first, so that a second request finds it used while the disk is busy.
    const stored = this.#journal.append(terms === undefined ? record : Buffer.concat([record, encodeTerms(terms)]));
    const use = { at, until, request, terms, stored };
    this.#uses.set(name, { ...use, sequence: Infinity });
    try {
      this.#uses.set(name, { ...use, sequence: await stored });
    } catch (error) {
      if (earlier === undefined) this.#uses.delete(name);
      else this.#uses.set(name, earlier);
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

function encodeTerms({ period, k, notBefore }: Terms): Buffer {
  const bytes = Buffer.alloc(TERMS_LENGTH);
  bytes.writeUIntBE(period, 0, 6);
  bytes.writeUInt32BE(k, 6);
  bytes.writeUIntBE(notBefore, 10, 6);
  return bytes;
}

function decodeTerms(bytes: Buffer): Terms {
  return { period: bytes.readUIntBE(0, 6), k: bytes.readUInt32BE(6), notBefore: bytes.readUIntBE(10, 6) };
}

function damaged(length: number): SwarmkeepError {
  return new SwarmkeepError(`a record of a used code has ${length} bytes instead of ${RECORD_LENGTH}`, {
    kind: "environment",
    code: "journal-damaged",
    advice: "Restore the folder `uses` from a backup of this validator.",
  });
}
