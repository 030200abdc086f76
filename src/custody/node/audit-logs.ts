/**
 * A custodian's audit logs. Each key has a journal of hash-chained entries in `audit/<key>/`
 * (`src/custody/core/audit.ts`). An entry is on disk before the custodian answers, and concurrent operations share one
 * fsync.
 */
import { join } from "node:path";
import { readdir, rm, stat, utimes } from "node:fs/promises";

import { hexToBytes } from "@noble/hashes/utils.js";

import { type ErasingOptions, erasureTime } from "../../base/runtime/witnessed-time.js";
import {
  ANSWER_ENTRIES,
  type AuditAnswer,
  type AuditEntry,
  type AuditPosition,
  KEPT_ENTRIES,
  encodeEntry,
  firstHash,
  hashOfEntry,
} from "../core/audit.js";
import { systemCode } from "../../base/runtime/errors.js";
import { type Journal, openJournal } from "../../base/runtime/journal.js";

const PRUNED_AT_ONCE = 1_024;
const SEGMENT_BYTES = 1 << 18;
/** Idle journals are closed once more than this many are open. */
const MAXIMUM_OPEN = 128;
/**
 * Refusals logged per key and hour. The rest are only counted, so that a stranger cannot flush older entries out of the
 * log.
 */
const HOURLY_REFUSALS = 60;
const HOUR = 3_600;
const RETIRED_MILLISECONDS = 90 * 86_400_000;

/** A log entry without its count of unlogged refusals, which `AuditLogs` adds. */
export type Recorded = Omit<AuditEntry, "omitted">;

export class AuditLogs {
  readonly #folder: string;
  /** Open logs by key id, least recently used first. */
  readonly #open = new Map<string, Promise<KeyLog>>();
  /** Number of calls in progress for each log. A log in use is not closed. */
  readonly #users = new Map<string, number>();
  readonly #refusals = new Map<string, { readonly hour: number; recorded: number; omitted: number }>();

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** Adds an entry, and resolves once it is on disk. @param id the key's id, in hexadecimal */
  async record(id: string, entry: Recorded): Promise<void> {
    const omitted = this.#omittedBefore(id, entry);
    if (omitted === undefined) return;
    await this.#using(id, async () => {
      let log = await this.#log(id);
      if (!log.isComplete) log = await this.#log(id, true);
      try {
        await log.append({ ...entry, omitted });
      } catch (error) {
        // Discard the open log: its in-memory hash now covers an entry that was not stored.
        this.#open.delete(id);
        await log.close();
        throw error;
      }
    });
  }

  /** Returns one page of entries starting at `from`, and the log's length and latest hash. */
  async page(id: string, from: number): Promise<Omit<AuditAnswer, "head"> & AuditPosition> {
    return this.#using(id, async () => (await this.#log(id)).page(from));
  }

  /**
   * Closes an erased key's log and starts its retention period. The log is not erased at once, because its hash chain
   * must continue if this custodian gets shares of the key again.
   */
  async retire(id: string): Promise<void> {
    const log = this.#open.get(id);
    this.#open.delete(id);
    this.#refusals.delete(id);
    await (await log)?.close();
    const now = new Date();
    await utimes(join(this.#folder, id), now, now).catch(ignoreMissing);
  }

  /** Erases retired logs whose retention period is over. @param keys ids of the keys still held, whose logs are kept */
  async eraseRetired(keys: readonly string[], erasing: ErasingOptions = {}): Promise<void> {
    const now = 1_000 * erasureTime(erasing, Date.now() / 1_000);
    const kept = new Set(keys);
    for (const id of (await readdir(this.#folder)).filter((name) => !kept.has(name))) {
      const folder = join(this.#folder, id);
      if (now - (await stat(folder)).mtimeMs > RETIRED_MILLISECONDS) await rm(folder, { recursive: true });
    }
  }

  async close(): Promise<void> {
    const open = [...this.#open.values()];
    this.#open.clear();
    await Promise.allSettled(open.map(async (log) => (await log).close()));
  }

  /**
   * Returns the number of unlogged refusals to report in this entry, or undefined if the entry is itself a refusal over
   * the limit.
   */
  #omittedBefore(id: string, { time, refusal }: Recorded): number | undefined {
    const hour = Math.floor(time / HOUR);
    const before = this.#refusals.get(id);
    if (refusal === "" && before === undefined) return 0;
    const counted = before?.hour === hour ? before : { hour, recorded: 0, omitted: before?.omitted ?? 0 };
    this.#refusals.set(id, counted);
    if (refusal !== "" && ++counted.recorded > HOURLY_REFUSALS) {
      counted.omitted++;
      return undefined;
    }
    const { omitted } = counted;
    counted.omitted = 0;
    return omitted;
  }

  /**
   * Returns a key's open log, opening it if necessary.
   * @param again reopen the log from disk even if it is cached
   */
  async #log(id: string, again = false): Promise<KeyLog> {
    const known = again ? undefined : this.#open.get(id);
    const log = known ?? KeyLog.open(join(this.#folder, id), firstHash(hexToBytes(id)));
    this.#open.delete(id);
    this.#open.set(id, log);
    log.catch(() => this.#open.delete(id));
    return log;
  }

  async #using<T>(id: string, work: () => Promise<T>): Promise<T> {
    this.#users.set(id, (this.#users.get(id) ?? 0) + 1);
    try {
      return await work();
    } finally {
      const others = (this.#users.get(id) as number) - 1;
      if (others > 0) this.#users.set(id, others);
      else this.#users.delete(id);
      this.#closeIdle();
    }
  }

  #closeIdle(): void {
    for (const [id, log] of this.#open) {
      if (this.#open.size <= MAXIMUM_OPEN) return;
      if (this.#users.has(id)) continue;
      this.#open.delete(id);
      log.then((one) => one.close()).catch(() => undefined);
    }
  }
}

function ignoreMissing(error: unknown): void {
  if (systemCode(error) !== "ENOENT") throw error;
}

class KeyLog {
  readonly #journal: Journal;
  #hash: Uint8Array;
  /** Sequence number of the next entry. */
  #next: number;
  #first: number;

  private constructor(journal: Journal, hash: Uint8Array, first: number) {
    this.#journal = journal;
    this.#next = journal.nextSequence;
    this.#hash = hash;
    this.#first = first;
  }

  static async open(folder: string, firstHash: Uint8Array): Promise<KeyLog> {
    const journal = await openJournal(folder, { segmentBytes: SEGMENT_BYTES });
    let [hash, first]: [Uint8Array, number | undefined] = [firstHash, undefined];
    try {
      for await (const { sequence, payload } of journal.replay()) {
        first ??= sequence;
        hash = payload;
      }
    } catch (error) {
      await journal.close();
      throw error;
    }
    return new KeyLog(journal, first === undefined ? hash : hashOfEntry(hash), first ?? 1);
  }

  /** False after a failed append, when the in-memory chain is ahead of the journal. */
  get isComplete(): boolean {
    return this.#next === this.#journal.nextSequence;
  }

  async append(entry: AuditEntry): Promise<void> {
    const encoded = encodeEntry({ previous: this.#hash, entry });
    this.#hash = hashOfEntry(encoded);
    this.#next++;
    const sequence = await this.#journal.append(encoded);
    if (sequence - this.#first >= KEPT_ENTRIES + PRUNED_AT_ONCE) {
      this.#first = sequence - KEPT_ENTRIES;
      await this.#journal.prune(this.#first);
    }
  }

  async page(from: number): Promise<Omit<AuditAnswer, "head"> & AuditPosition> {
    const entries: Uint8Array[] = [];
    let [first, sequence, hash] = [from, 0, this.#hash];
    for await (const record of this.#journal.replay()) {
      if (record.sequence >= from && entries.length < ANSWER_ENTRIES) {
        if (entries.length === 0) first = record.sequence;
        entries.push(Uint8Array.from(record.payload));
      }
      sequence = record.sequence;
      hash = record.payload;
    }
    return { first, entries, sequence, hash: sequence === 0 ? hash : hashOfEntry(hash) };
  }

  close(): Promise<void> {
    return this.#journal.close();
  }
}
