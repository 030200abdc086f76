/**
 * Stores each device's latest refusals for its registrar (docs/protocol/committee.md, section 2.7). Refusals of
 * unauthenticated requests and refusals copied from other members have separate limits, so that they cannot evict the
 * others.
 */
import { TokenBuckets } from "../../../base/net/token-buckets.js";
import type { SqliteStore } from "../../../base/runtime/sqlite-store.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { type Entry, RECORD_KEPT, type RefusalEntry, type Way, refusalEntry, refusalOf } from "../../record/entries.js";
import type { DeviceRange } from "../../record/pages.js";
import { isSecondHolder, secondHolderEntry } from "../../record/second-holder.js";
import { EntryTable, type Slice, keyOf, timeFrom } from "./entry-table.js";

/** Errors that clients overcome by themselves, or that say nothing about the device. */
const TRANSIENT_ERRORS = new Set([
  "serial-taken",
  "serial-spent",
  "wrong-period",
  "too-many-requests",
  "overloaded",
  "not-in-office",
  "session-unknown",
  "order-not-ready",
]);
/** Rate limit for recording authenticated refusals, per device and reason. */
const PROVEN = { perSecond: 0.1, burst: 4 } as const;
/** Rate limit for recording unauthenticated refusals, per fleet: at most 60 MB within the retention period. */
const UNPROVEN = { perSecond: 0.2, burst: 100 } as const;

/** The device that sent a request, or the one that a request names. */
export type Requester =
  | { readonly index: number; readonly isProven: true }
  | { readonly index: number; readonly isProven: false; readonly fleetId: number };

export class RefusalLog {
  static readonly SCHEMA = "CREATE TABLE IF NOT EXISTS refusals (entry BLOB PRIMARY KEY) WITHOUT ROWID";

  readonly #store: SqliteStore;
  readonly #table: EntryTable;
  readonly #proven = new TokenBuckets(PROVEN);
  readonly #unproven = new TokenBuckets(UNPROVEN);

  constructor(store: SqliteStore) {
    this.#store = store;
    this.#table = new EntryTable(store, "refusals", "refusals");
  }

  /**
   * Records the error with which a request for a certificate ends, if it is a refusal. The answer does not wait for
   * the disk, and a failure loses only this note.
   * @param requester not called for other errors
   */
  note(error: unknown, way: Way, time: number, requester: () => Requester | undefined): void {
    if (
      !(error instanceof SwarmkeepError) ||
      !["refused", "usage"].includes(error.kind) ||
      TRANSIENT_ERRORS.has(error.code)
    )
      return;
    void this.#note(error, way, time, requester);
  }

  async #note(refusal: SwarmkeepError, way: Way, time: number, requester: () => Requester | undefined): Promise<void> {
    const { code, message, advice } = refusal;
    try {
      const who = requester();
      if (who === undefined) return;
      const wait = who.isProven ? this.#proven.take(`${who.index} ${code}`) : this.#unproven.take(String(who.fleetId));
      if (wait === 0) await this.add({ ...who, time, isRelayed: false, way, code, message, advice });
    } catch {
      // Ignored: the member has left office, or its disk is failing, which issuance reports anyway.
    }
  }

  /** Stores a refusal in place of an earlier one for the same reason. */
  add(refusal: RefusalEntry): Promise<void> {
    return this.#store.write(() => this.#insert(refusal));
  }

  /** Must be called within a database write. */
  addSecondHolder(index: number, time: number): void {
    this.#insert(secondHolderEntry(index, time));
  }

  #insert(refusal: RefusalEntry): void {
    const { index, isProven, isRelayed, time } = refusal;
    const entry = refusalEntry(refusal);
    const { code } = refusalOf(entry);
    const rivals = this.#table.ofDevice(index).filter((one) => {
      const other = refusalOf(one);
      // A second holder could otherwise evict its own report, by causing other refusals.
      if (isSecondHolder(other) !== isSecondHolder(refusal)) return false;
      return other.isProven === isProven && other.isRelayed === isRelayed;
    });
    const same = rivals.find((one) => refusalOf(one).code === code);
    if (same !== undefined && refusalOf(same).time >= time) return;
    const all = [...rivals.filter((one) => one !== same), entry].sort();
    const kept: readonly Entry[] = all.slice(-RECORD_KEPT.reasons[isProven ? "proven" : "unproven"]);
    this.#table.remove(rivals.filter((one) => !kept.includes(one)));
    if (kept.includes(entry)) this.#table.add([entry]);
  }

  page(range: DeviceRange, since: number): Slice {
    return this.#table.page(range, timeFrom(since));
  }

  forget(now: number): Promise<void> {
    const before = keyOf(Math.max(0, now - RECORD_KEPT.seconds), 5);
    return this.#table.removeAll({ where: "substr(entry, 7, 5) < ?", values: [before] });
  }
}
