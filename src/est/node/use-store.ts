/**
 * Records of single use: one-time codes until they expire, and a certificate request until it may have another
 * certificate. A use is on disk before anything is signed for it, so that neither a crash nor concurrent requests can
 * use it twice. A million devices have a million records, so they are not held in memory.
 */
import { existsSync } from "node:fs";
import { readdir, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { syncFolder } from "../../base/runtime/atomic-file.js";
import { failpoint } from "../../base/runtime/failpoint.js";
import { openJournal } from "../../base/runtime/journal.js";
import { SqliteStore } from "../../base/runtime/sqlite-store.js";
import { type ErasingOptions, erasureTime } from "../../base/runtime/witnessed-time.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { type CertificateSlot, slotKey } from "../../ca/node/issuing/certificate-slot.js";

const SCHEMA = [
  `CREATE TABLE IF NOT EXISTS uses (what BLOB PRIMARY KEY, request BLOB NOT NULL, at INTEGER NOT NULL,
    until INTEGER NOT NULL, period INTEGER, k INTEGER, notBefore INTEGER) WITHOUT ROWID`,
  "CREATE INDEX IF NOT EXISTS uses_by_end ON uses (until)",
];
/** Records that a migration copies in one write. */
const SLICE = 1_024;
/** After this many uses, up to four times as many expired records are deleted. */
const SWEEP_EVERY = 16;
/**
 * Record layout in older versions' journal: u48 time of use | u48 until | used value, 32 bytes | SHA-256 of the request
 */
const RECORD_LENGTH = 6 + 6 + 32 + 32;

export interface Use {
  /** Time of the first use, seconds since 1970. */
  readonly at: number;
  readonly until: number;
  /** SHA-256 of the request that used the value. */
  readonly request: Uint8Array;
  /** The period, counter and start time of the certificate for which this member has sent a signature share. */
  readonly terms: CertificateSlot | undefined;
}

type Row = Omit<Use, "terms"> & { readonly what: Uint8Array } & (
    CertificateSlot | Readonly<Record<keyof CertificateSlot, null>>
  );

export class UseStore {
  readonly #store: SqliteStore;
  /** Uses that are being written, by the hex of the used value: a second request finds them while the disk is busy. */
  readonly #pending = new Map<string, { readonly use: Use; readonly stored: Promise<void> }>();
  readonly #erasing: ErasingOptions;
  #uses = 0;

  private constructor(store: SqliteStore, erasing: ErasingOptions) {
    this.#erasing = erasing;
    this.#store = store;
  }

  /**
   * @param store the certificate database, so that a serial and a use are committed in one disk sync
   * @param earlier the folder in which older versions stored the records. It is migrated and removed; a crash restarts
   *   the migration
   * @throws SwarmkeepError `journal-damaged`, `database-failed`
   */
  static async open(store: SqliteStore, earlier: string, erasing: ErasingOptions = {}): Promise<UseStore> {
    await store.write(() => SCHEMA.map((sql) => store.statement(sql).run()));
    const book = new UseStore(store, erasing);
    const copied = `${earlier}.copied`;
    await rm(copied, { recursive: true, force: true });
    if (!existsSync(earlier)) return book;
    const names = await readdir(earlier);
    if (names.some((name) => name.endsWith(".journal"))) await book.#copyJournal(earlier);
    if (names.includes("uses.sqlite")) await book.#copyDatabase(join(earlier, "uses.sqlite"));
    // Rename before deleting: a partly deleted journal is unreadable, and migrating it again would overwrite newer
    // records.
    await rename(earlier, copied);
    await syncFolder(dirname(earlier));
    await rm(copied, { recursive: true, force: true });
    return book;
  }

  async #copyDatabase(path: string): Promise<void> {
    const source = await SqliteStore.open(path, SCHEMA.join(";"));
    try {
      const after = source.statement("SELECT * FROM uses WHERE what > ? ORDER BY what LIMIT ?");
      for (let last: Uint8Array | undefined = Uint8Array.of(0); last !== undefined;) {
        const rows = after.all(last, SLICE) as Row[];
        await this.#store.write(() => rows.map((row) => this.#insert(row.what, useOf(row))));
        last = rows.at(-1)?.what;
      }
    } finally {
      await source.close();
    }
  }

  async #copyJournal(folder: string): Promise<void> {
    const journal = await openJournal(folder);
    const slice: Buffer[] = [];
    const copy = (): Promise<void> =>
      this.#store.write(() => {
        for (const record of slice.splice(0)) {
          const [at, until] = [record.readUIntBE(0, 6), record.readUIntBE(6, 6)];
          this.#insert(record.subarray(12, 44), { at, until, request: record.subarray(44), terms: undefined });
        }
      });
    try {
      for await (const { payload } of journal.replay()) {
        if (payload.length !== RECORD_LENGTH) throw damaged(payload.length);
        if (slice.push(Buffer.from(payload)) === SLICE) await copy();
      }
      await copy();
    } finally {
      await journal.close();
    }
  }

  /** Returns the use of a value; undefined if it is unused, or may be used again. */
  find(what: Uint8Array, now: number): Use | undefined {
    const use = this.#pending.get(bytesToHex(what))?.use ?? this.#read(what);
    return use !== undefined && use.until > now ? use : undefined;
  }

  #read(what: Uint8Array): Use | undefined {
    const row = this.#store.statement("SELECT * FROM uses WHERE what = ?").get(what) as Row | undefined;
    return row && useOf(row);
  }

  /** Returns whether a value was used for another request. @param request its SHA-256 */
  isUsed(what: Uint8Array, request: Uint8Array, now: number): boolean {
    return !equalBytes(this.find(what, now)?.request ?? request, request);
  }

  /**
   * Uses a value for a request, durably.
   * @param what 32 bytes
   * @param request its SHA-256
   * @param until when the value may be used again, seconds since 1970
   * @param terms replace those of an earlier use by the same request
   * @returns false if it is already used (`isUsed`)
   */
  async use(
    what: Uint8Array,
    request: Uint8Array,
    until: number,
    now: number,
    terms?: CertificateSlot,
  ): Promise<boolean> {
    const [name, earlier] = [bytesToHex(what), this.find(what, now)];
    if (earlier !== undefined && !equalBytes(earlier.request, request)) return false;
    if (
      earlier !== undefined &&
      (terms === undefined || (earlier.terms && slotKey(earlier.terms) === slotKey(terms)))
    ) {
      await this.#pending.get(name)?.stored;
      return true;
    }
    const use = { at: earlier?.at ?? now, until, request, terms };
    failpoint("uses.before-append");
    const stored = this.#store.write(() => {
      this.#insert(what, use);
      if (++this.#uses % SWEEP_EVERY > 0) return;
      this.#store
        .statement("DELETE FROM uses WHERE what IN (SELECT what FROM uses WHERE until <= ? LIMIT ?)")
        .run(erasureTime(this.#erasing, now), 4 * SWEEP_EVERY);
    });
    this.#pending.set(name, { use, stored });
    try {
      await stored;
    } finally {
      if (this.#pending.get(name)?.use === use) this.#pending.delete(name);
    }
    failpoint("uses.after-append");
    return true;
  }

  #insert(what: Uint8Array, { request, at, until, terms }: Use): void {
    this.#store
      .statement("INSERT OR REPLACE INTO uses VALUES (?, ?, ?, ?, ?, ?, ?)")
      .run(what, request, at, until, terms?.period ?? null, terms?.k ?? null, terms?.notBefore ?? null);
  }
}

function useOf(row: Row): Use {
  const terms = row.period === null ? undefined : { period: row.period, k: row.k, notBefore: row.notBefore };
  return { at: row.at, until: row.until, request: row.request, terms };
}

function damaged(length: number): SwarmkeepError {
  return new SwarmkeepError(`a record of a used code has ${length} bytes instead of ${RECORD_LENGTH}`, {
    kind: "environment",
    code: "journal-damaged",
    advice: "Restore the folder `uses` from a backup of this validator.",
  });
}
