/**
 * The replicated records of one kind in a validator (docs/protocol/replication.md). Every record carries its own proof,
 * so it may come from any source. The store has all records in memory, and shows a record only once it is on disk.
 */
import { createHash } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import { Pace } from "../../../base/runtime/pace.js";
import { WorkQueue } from "../../../base/runtime/work-queue.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { GROUP_COUNT, ID_LENGTH, type Rank, outranks } from "../../core/replication.js";
import type { RecordFiles } from "./record-files.js";

/** A kind of record supplies its key, its check and its merge rule. */
export interface RecordKind<T> {
  /** Names the kind between validators. */
  readonly name: string;
  /**
   * Decodes a record.
   * @throws Refusal
   */
  decode(encoded: Uint8Array): T;
  /** A store has one record for each key. The key must be a safe file name. */
  keyOf(record: T): string;
  /** The merge rule. A rank must not depend on bytes that others can change, such as those of a signature. */
  rankOf(record: T): Rank;
  /**
   * Verifies a record before it is stored.
   * @param tolerance seconds by which a time may exceed its limits, because another validator's clock has accepted it
   * @throws SwarmkeepError
   */
  check(record: T, tolerance: number): void;
  /**
   * Checks a record from a client or another validator with the help of other members, after `check`. A refusal fails
   * the whole reading, since the record may be valid, and a handover must not end without it.
   * @throws SwarmkeepError
   */
  admit?(record: T): Promise<void>;
  /** Whether a record's signer still has authority. If not, the record is ignored, and any valid record replaces it. */
  isInForce?(record: T): boolean;
  /** Repeats the part of `check` that compares with the stored record, which may have changed before the write. */
  mayReplace?(record: T, stored: T): boolean;
  /** Whether a record has permanently expired at this time, in seconds since 1970. It is then deleted. */
  hasEnded?(record: T, time: number): boolean;
  /**
   * Returns a record's start time, for kinds whose `check` does not limit it. A restore drops records from the future.
   */
  beginsAt?(record: T): number;
  /** Filters records with new keys down to those that fit within the kind's storage limits. */
  withRoom?(records: readonly T[]): readonly T[];
  /** Chooses among the stored and the new records those that exceed the kind's storage limit. They are dropped. */
  surplusOf?(records: readonly T[]): readonly T[];
}

export interface Stored<T> {
  readonly key: string;
  /** A hash of the key, in hexadecimal. */
  readonly id: string;
  readonly rank: Rank;
  readonly record: T;
  readonly encoded: Uint8Array;
}

export interface Merged {
  readonly stored: number;
  readonly invalid: number;
  /** The time spent on records that were invalid, had ended, were known already or exceeded a limit. */
  readonly wastedMilliseconds: number;
}

interface Group<T> {
  readonly byId: Map<string, Stored<T>>;
  sorted?: { readonly entries: readonly Stored<T>[]; readonly digest: Uint8Array } | undefined;
}

const shortHash = (content: string | Uint8Array): Buffer =>
  createHash("sha256").update(content).digest().subarray(0, ID_LENGTH);

/** The assumed cost of replacing a record on disk. */
const REWRITE_MILLISECONDS = 2;
const EMPTY_GROUP = { entries: [], digest: shortHash("") };

export const groupOf = (id: string): number => Number.parseInt(id.slice(0, 2), 16);

/** Inverts a rank component, so that the lower value wins. */
export const lowestFirst = (value: number): number => Number.MAX_SAFE_INTEGER - value;

export const isDamaged = (error: unknown): boolean =>
  error instanceof SwarmkeepError && error.code === "record-damaged";

/** Returns the refusal of an upload that would have no effect. @param what names the record in force */
export const outdated = (what: string): SwarmkeepError =>
  refused(
    "record-outdated",
    `this validator has ${what} with the same time or a later one, so the upload would have no effect`,
    "Check the clocks of the registrar's machines, and run the command again in a minute.",
  );

export class RecordStore<T> {
  readonly kind: RecordKind<T>;
  readonly files: RecordFiles;
  readonly #byKey = new Map<string, Stored<T>>();
  readonly #groups = Array.from({ length: GROUP_COUNT }, (): Group<T> => ({ byId: new Map() }));
  readonly #listeners = new Set<{ changed(added: T | undefined, removed: T | undefined): void }>();
  readonly #writes = new WorkQueue();
  #digest: Uint8Array | undefined;
  /** Records that arrive while the disk is busy are written together. */
  #waiting: { readonly entries: Stored<T>[]; readonly written: Promise<void> } | undefined;

  constructor(kind: RecordKind<T>, files: RecordFiles) {
    this.kind = kind;
    this.files = files;
  }

  /** Reads the files, whose records were checked when they were stored. @throws SwarmkeepError `record-damaged` */
  async load(): Promise<void> {
    for (const path of await this.files.list(this.files.path)) {
      try {
        for (const encoded of await this.files.read(path)) {
          const entry = this.#decode(encoded);
          this.#set(entry, entry);
        }
      } catch (cause) {
        if (cause instanceof SwarmkeepError && cause.kind === "environment") throw cause;
        throw new SwarmkeepError(`${path} has no valid records of the kind ${this.kind.name}`, {
          kind: "environment",
          code: "record-damaged",
          advice: "Delete the file and start again: the validator fetches the record from the other members.",
          details: { path },
          cause,
        });
      }
    }
  }

  /** The number of stored records, including those whose signer has lost its authority. */
  get size(): number {
    return this.#byKey.size;
  }

  /** Returns all stored records, including those whose signer has lost its authority. */
  all(): Stored<T>[] {
    return [...this.#byKey.values()];
  }

  /** Returns the record with a key, unless its signer has lost its authority. */
  find(key: string): Stored<T> | undefined {
    return this.#ifInForce(this.#byKey.get(key));
  }

  /** Returns the record with an ID, unless its signer has lost its authority. */
  findId(id: string): Stored<T> | undefined {
    return this.#ifInForce(this.#group(groupOf(id)).byId.get(id));
  }

  /** Returns whether a valid record with this id and rank would replace what the store has. */
  wants(id: string, rank: Rank): boolean {
    const own = this.findId(id);
    return own === undefined || outranks(rank, own.rank);
  }

  /** Calls `changed` after each change is on disk. @returns a function that unsubscribes */
  onChange(changed: (added: T | undefined, removed: T | undefined) => void): () => void {
    const listener = { changed };
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Returns the records of a group in the order of their ids, and a digest of the ids and ranks. */
  group(number: number): NonNullable<Group<T>["sorted"]> {
    const group = this.#group(number);
    if (group.byId.size === 0) return EMPTY_GROUP;
    if (group.sorted !== undefined) return group.sorted;
    const entries = [...group.byId.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
    const digest = shortHash(entries.map(({ id, rank }) => `${id} ${rank[0]} ${rank[1]}\n`).join(""));
    return (group.sorted = { entries, digest });
  }

  groupDigests(): Uint8Array {
    return Buffer.concat(this.#groups.map((_, number) => this.group(number).digest));
  }

  digest(): Uint8Array {
    return (this.#digest ??= shortHash(this.groupDigests()));
  }

  /**
   * Verifies records uploaded by their author, and stores those that outrank the stored versions.
   * @returns for each record, the version now stored under its key; undefined if the store is full
   * @throws the error of the first invalid record, before anything is stored
   */
  async put(records: readonly Uint8Array[]): Promise<(T | undefined)[]> {
    const entries = records.map((encoded) => this.#decode(encoded));
    for (const { record } of entries) this.kind.check(record, 0);
    if (this.kind.admit) await this.#admit(entries);
    await this.#store(entries.filter(({ id, rank }) => this.wants(id, rank)));
    return entries.map(({ key }) => this.find(key)?.record);
  }

  /**
   * Checks an upload after `put`, so that a withdrawal without effect is not acknowledged.
   * @throws SwarmkeepError `record-outdated` if another version outranks it
   */
  expectEffective(encoded: Uint8Array): void {
    const { key, rank } = this.#decode(encoded);
    if (outranks(this.find(key)?.rank ?? rank, rank)) throw outdated(`another record ${key} of ${this.kind.name}`);
  }

  /**
   * Stores records that another validator has. An invalid record does not keep the others out.
   * @param now seconds since 1970
   * @param origin `own` for records that this validator had stored before a restore
   * @throws errors of the disk and of `admit`
   */
  async merge(records: readonly Uint8Array[], now: number, origin: "other" | "own" = "other"): Promise<Merged> {
    const pace = new Pace("urgent");
    /** The valid records, each with the milliseconds spent on checking it. */
    const valid = new Map<Stored<T>, number>();
    let [invalid, stored, wastedMilliseconds] = [0, 0, 0];
    for (const encoded of records) {
      await pace.step();
      const began = performance.now();
      try {
        const entry = this.#decode(encoded);
        if (this.wants(entry.id, entry.rank) && !this.kind.hasEnded?.(entry.record, now)) {
          this.kind.check(entry.record, CLOCK_SKEW_SECONDS);
          // Count the replacement of a stored record as wasted time. In the record of a used one-time code the rank is
          // not signed, so a dishonest validator could keep raising it to cause endless disk writes.
          if (this.#byKey.has(entry.key)) wastedMilliseconds += REWRITE_MILLISECONDS;
          valid.set(entry, performance.now() - began);
          continue;
        }
      } catch (error) {
        if (!(error instanceof SwarmkeepError)) throw error;
        invalid++;
      }
      wastedMilliseconds += performance.now() - began;
    }
    if (this.kind.admit && origin === "other") await this.#admit([...valid.keys()]);
    await this.#store([...valid.keys()]);
    for (const [{ key }, milliseconds] of valid) {
      if (this.#byKey.has(key)) stored++;
      else wastedMilliseconds += milliseconds;
    }
    return { stored, invalid, wastedMilliseconds };
  }

  /** Deletes the records that have ended at this time, in seconds since 1970. */
  sweep(time: number): Promise<void> {
    return this.#writes.run(async () => {
      const pace = new Pace("urgent");
      const ended: Stored<T>[] = [];
      for (const entry of this.kind.hasEnded ? this.all() : []) {
        if (this.kind.hasEnded?.(entry.record, time)) ended.push(entry);
        await pace.step();
      }
      await this.#write(new Map(ended.map(({ key }) => [key, undefined])));
      for (const entry of ended) this.#set(entry, undefined);
    });
  }

  async #admit(entries: readonly Stored<T>[]): Promise<void> {
    for (const { record } of entries) await this.kind.admit?.(record);
    // Check again, since another version may have been stored meanwhile.
    for (const { record } of entries) this.kind.check(record, CLOCK_SKEW_SECONDS);
  }

  #group(number: number): Group<T> {
    return this.#groups[number] as Group<T>;
  }

  #ifInForce(entry: Stored<T> | undefined): Stored<T> | undefined {
    return entry !== undefined && this.kind.isInForce?.(entry.record) !== false ? entry : undefined;
  }

  #decode(given: Uint8Array): Stored<T> {
    // Copied, because a view would keep the whole message in memory.
    const encoded = Uint8Array.from(given);
    const record = this.kind.decode(encoded);
    const key = this.kind.keyOf(record);
    return { key, id: bytesToHex(shortHash(key)), rank: this.kind.rankOf(record), record, encoded };
  }

  async #store(entries: readonly Stored<T>[]): Promise<void> {
    if (entries.length === 0) return;
    if (this.#waiting === undefined) {
      const batch: Stored<T>[] = [];
      const written = this.#writes.run(() => {
        this.#waiting = undefined;
        return this.#storeWinners(batch);
      });
      this.#waiting = { entries: batch, written };
    }
    for (const entry of entries) this.#waiting.entries.push(entry);
    await this.#waiting.written;
  }

  async #storeWinners(entries: readonly Stored<T>[]): Promise<void> {
    const best = new Map<string, Stored<T>>();
    for (const entry of entries) {
      const rival = best.get(entry.key) ?? this.find(entry.key);
      // The ledger may have changed since the record was checked.
      if (this.#ifInForce(entry) === undefined) continue;
      if (
        rival === undefined ||
        (outranks(entry.rank, rival.rank) && this.kind.mayReplace?.(entry.record, rival.record) !== false)
      )
        best.set(entry.key, entry);
    }
    const added = [...best.values()].filter(({ key }) => !this.#byKey.has(key)).map(({ record }) => record);
    const admitted = new Set(this.kind.withRoom?.(added) ?? added);
    const winners = [...best.values()].filter(({ key, record }) => this.#byKey.has(key) || admitted.has(record));
    const changes = new Map<string, Stored<T> | undefined>(winners.map((entry) => [entry.key, entry]));
    for (const key of this.#surplusWith(winners)) {
      if (this.#byKey.has(key)) changes.set(key, undefined);
      else changes.delete(key);
    }
    await this.#write(new Map([...changes].map(([key, entry]) => [key, entry?.encoded])));
    for (const [key, entry] of changes) this.#set(entry ?? (this.#byKey.get(key) as Stored<T>), entry);
  }

  /** Returns the keys for which there is no room if these records are stored. */
  #surplusWith(entries: readonly Stored<T>[]): string[] {
    if (this.kind.surplusOf === undefined || entries.every(({ key }) => this.#byKey.has(key))) return [];
    const replaced = new Set(entries.map(({ key }) => key));
    const records = [...this.all().filter(({ key }) => !replaced.has(key)), ...entries].map(({ record }) => record);
    return this.kind.surplusOf(records).map((record) => this.kind.keyOf(record));
  }

  async #write(changes: Map<string, Uint8Array | undefined>): Promise<void> {
    if (changes.size === 0) return;
    await this.files.write(changes, () => [
      ...this.all().flatMap(({ key, encoded }) => (changes.has(key) ? [] : [encoded])),
      ...[...changes.values()].filter((encoded) => encoded !== undefined),
    ]);
  }

  #set({ key, id }: Stored<T>, entry: Stored<T> | undefined): void {
    const [group, removed] = [this.#group(groupOf(id)), this.#byKey.get(key)];
    if (entry === undefined) {
      this.#byKey.delete(key);
      group.byId.delete(id);
    } else {
      this.#byKey.set(key, entry);
      group.byId.set(id, entry);
    }
    [group.sorted, this.#digest] = [undefined, undefined];
    for (const { changed } of this.#listeners) changed(entry?.record, removed?.record);
  }
}
