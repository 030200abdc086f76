/**
 * The one-time codes and TLS handshakes that this member has signed for, until they expire. A use is on disk before
 * anything is signed for it, so that neither a crash nor concurrent requests can use it twice. A million devices have a
 * million records, so they are not held in memory.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { equalBytes } from "../../base/crypto/bytes.js";
import { failpoint } from "../../base/runtime/failpoint.js";
import type { SqliteStore } from "../../base/runtime/sqlite-store.js";
import { type ErasingOptions, erasureTime } from "../../base/runtime/witnessed-time.js";
import { dropRequestUses, migrateUses } from "./use-migration.js";
import { USES_SCHEMA, type Use, insertUse } from "./use-table.js";

/** After this many uses, up to four times as many expired records are deleted. */
const SWEEP_EVERY = 16;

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
   * @param earlier the folder that `migrateUses` empties
   * @throws SwarmkeepError `journal-damaged`, `database-failed`
   */
  static async open(store: SqliteStore, earlier: string, erasing: ErasingOptions = {}): Promise<UseStore> {
    await store.write(() => USES_SCHEMA.map((sql) => store.statement(sql).run()));
    await migrateUses(store, earlier);
    await dropRequestUses(store);
    return new UseStore(store, erasing);
  }

  /** Returns the use of a value; undefined if it is unused, or may be used again. */
  find(what: Uint8Array, now: number): Use | undefined {
    const use = this.#pending.get(bytesToHex(what))?.use ?? this.#read(what);
    return use !== undefined && use.until > now ? use : undefined;
  }

  #read(what: Uint8Array): Use | undefined {
    return this.#store.statement("SELECT request, at, until FROM uses WHERE what = ?").get(what) as Use | undefined;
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
   * @returns false if it is already used for another request
   */
  async use(what: Uint8Array, request: Uint8Array, until: number, now: number): Promise<boolean> {
    const [name, earlier] = [bytesToHex(what), this.find(what, now)];
    if (earlier !== undefined && !equalBytes(earlier.request, request)) return false;
    if (earlier !== undefined) {
      await this.#pending.get(name)?.stored;
      return true;
    }
    const use = { at: now, until, request };
    failpoint("uses.before-append");
    const stored = this.#store.write(() => {
      insertUse(this.#store, what, use);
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
}
