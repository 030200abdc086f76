/**
 * The replicated records of one kind in a validator (docs/protocol/replication.md), and the rules by which they are
 * accepted. Every record carries its own proof, so it may come from any source. `RecordStore` keeps records in memory
 * and in files, and `TableStore` in a database.
 */
import { createHash } from "node:crypto";

import { bytesToHex } from "@noble/hashes/utils.js";

import { Pace } from "../../../base/runtime/pace.js";
import { WorkQueue } from "../../../base/runtime/work-queue.js";
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import { SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { ID_LENGTH, type Precedence, takesPrecedence } from "../../core/replication.js";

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
  /** The merge rule. A precedence must not depend on bytes that others can change, such as those of a signature. */
  precedenceOf(record: T): Precedence;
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
  readonly precedence: Precedence;
  readonly record: T;
  readonly encoded: Uint8Array;
}

export interface Merged {
  readonly stored: number;
  readonly invalid: number;
  /** The time spent on records that were invalid, had ended, were known already or exceeded a limit. */
  readonly wastedMilliseconds: number;
}

/** The assumed cost of replacing a record on disk. */
const REWRITE_MILLISECONDS = 2;

export const shortHash = (content: string | Uint8Array): Buffer =>
  createHash("sha256").update(content).digest().subarray(0, ID_LENGTH);

export const idOf = (key: string): string => bytesToHex(shortHash(key));

export const groupOf = (id: string): number => Number.parseInt(id.slice(0, 2), 16);

/** Inverts a precedence component, so that the lower value wins. */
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

/** Returns the error for a file of records that could not be read. */
export function damagedFile(path: string, kind: string, cause: unknown): SwarmkeepError {
  if (cause instanceof SwarmkeepError && cause.kind === "environment") return cause;
  return new SwarmkeepError(`${path} has no valid records of the kind ${kind}`, {
    kind: "environment",
    code: "record-damaged",
    advice: "Delete the file and start again: the validator fetches the record from the other members.",
    details: { path },
    cause,
  });
}

export abstract class ReplicatedStore<T> {
  readonly kind: RecordKind<T>;
  protected readonly writes = new WorkQueue();
  /** Records that arrive while the disk is busy are written together. */
  #waiting: { readonly entries: Stored<T>[]; readonly written: Promise<void> } | undefined;

  constructor(kind: RecordKind<T>) {
    this.kind = kind;
  }

  /** Returns the value for the summary, which changes with the records. */
  abstract digest(): Uint8Array;

  /**
   * Reads the unverified records of this kind in a copy of a validator's folder, some at a time. Yields undefined for a
   * damaged file.
   */
  abstract readCopy(folder: string): AsyncIterable<readonly Uint8Array[] | undefined>;

  /** Deletes the records that have ended at this time, in seconds since 1970. */
  abstract sweep(time: number): Promise<void>;

  /** Returns the record with an ID, unless its signer has lost its authority. */
  abstract findId(id: string): Stored<T> | undefined;

  /** Returns whether a record is stored, even if its signer has lost its authority. */
  protected abstract holds(id: string): boolean;

  /** Stores accepted records durably. Runs in `writes`. */
  protected abstract write(winners: readonly Stored<T>[]): Promise<void>;

  /** Resolves when all records that the store shows are on disk. */
  abstract flush(): Promise<void>;

  /** Returns the record with a key, unless its signer has lost its authority. */
  find(key: string): Stored<T> | undefined {
    return this.findId(idOf(key));
  }

  /** Returns whether a valid record with this id and precedence would replace what the store has. */
  wants(id: string, precedence: Precedence): boolean {
    const own = this.findId(id);
    return own === undefined || takesPrecedence(precedence, own.precedence);
  }

  /**
   * Verifies records uploaded by their author, and stores those that take precedence over the stored versions.
   * @returns for each record, the version now stored under its key; undefined if the store is full
   * @throws the error of the first invalid record, before anything is stored
   */
  async put(records: readonly Uint8Array[]): Promise<(T | undefined)[]> {
    const entries = records.map((encoded) => this.decode(encoded));
    for (const { record } of entries) this.kind.check(record, 0);
    if (this.kind.admit) await this.#admit(entries);
    const wanted = entries.filter(({ id, precedence }) => this.wants(id, precedence));
    await (wanted.length === 0 ? this.flush() : this.#store(wanted));
    return entries.map(({ key }) => this.find(key)?.record);
  }

  /**
   * Checks an upload after `put`, so that a withdrawal without effect is not acknowledged.
   * @throws SwarmkeepError `record-outdated` if another version takes precedence over it
   */
  expectEffective(encoded: Uint8Array): void {
    const { key, precedence } = this.decode(encoded);
    if (takesPrecedence(this.find(key)?.precedence ?? precedence, precedence))
      throw outdated(`another record ${key} of ${this.kind.name}`);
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
        const entry = this.decode(encoded);
        if (this.wants(entry.id, entry.precedence) && !this.kind.hasEnded?.(entry.record, now)) {
          this.kind.check(entry.record, CLOCK_SKEW_SECONDS);
          // Count the replacement of a stored record as wasted time. In the record of a used one-time code the
          // precedence is not signed, so a dishonest validator could keep raising it to cause endless disk writes.
          if (this.holds(entry.id)) wastedMilliseconds += REWRITE_MILLISECONDS;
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
    for (const [{ id }, milliseconds] of valid) {
      if (this.holds(id)) stored++;
      else wastedMilliseconds += milliseconds;
    }
    return { stored, invalid, wastedMilliseconds };
  }

  protected ifInForce(entry: Stored<T> | undefined): Stored<T> | undefined {
    return entry !== undefined && this.kind.isInForce?.(entry.record) !== false ? entry : undefined;
  }

  protected decode(given: Uint8Array): Stored<T> {
    // Copied, because a view would keep the whole message in memory.
    const encoded = new Uint8Array(given);
    const record = this.kind.decode(encoded);
    const key = this.kind.keyOf(record);
    return { key, id: idOf(key), precedence: this.kind.precedenceOf(record), record, encoded };
  }

  async #admit(entries: readonly Stored<T>[]): Promise<void> {
    for (const { record } of entries) await this.kind.admit?.(record);
    // Check again, since another version may have been stored meanwhile.
    for (const { record } of entries) this.kind.check(record, CLOCK_SKEW_SECONDS);
  }

  async #store(entries: readonly Stored<T>[]): Promise<void> {
    if (entries.length === 0) return;
    if (this.#waiting === undefined) {
      const batch: Stored<T>[] = [];
      const written = this.writes.run(() => {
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
      if (this.ifInForce(entry) === undefined) continue;
      if (
        rival === undefined ||
        (takesPrecedence(entry.precedence, rival.precedence) &&
          this.kind.mayReplace?.(entry.record, rival.record) !== false)
      )
        best.set(entry.key, entry);
    }
    const added = [...best.values()].filter(({ id }) => !this.holds(id)).map(({ record }) => record);
    const admitted = new Set(this.kind.withRoom?.(added) ?? added);
    await this.write([...best.values()].filter(({ id, record }) => admitted.has(record) || this.holds(id)));
  }
}
