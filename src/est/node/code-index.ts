/** The tables by which a device's one-time codes are found without decoding the uploads that contain them. */
import { BoundedMap } from "../../base/collections/bounded-map.js";
import type { SqliteStore } from "../../base/runtime/sqlite-store.js";
import type { EnrolmentCode, EnrolmentCodes } from "../../ca/core/enrolment-codes.js";
import { type SignerCheck, signerCheck } from "../../committee/node/published.js";
import type { Projection } from "../../ledger/projection.js";

/** `list` is the row of an upload in its `TableStore`. */
const SCHEMA = [
  `CREATE TABLE IF NOT EXISTS lists (list INTEGER PRIMARY KEY, key TEXT NOT NULL, fleetId INTEGER NOT NULL,
    expiry INTEGER NOT NULL, count INTEGER NOT NULL, digest BLOB NOT NULL, signature BLOB NOT NULL)`,
  "CREATE INDEX IF NOT EXISTS lists_by_fleet ON lists (fleetId)",
  `CREATE TABLE IF NOT EXISTS device_codes (device INTEGER, list INTEGER, codeHash BLOB NOT NULL, keyHash BLOB NOT NULL,
    deviceClass INTEGER NOT NULL, scope TEXT NOT NULL, PRIMARY KEY (device, list)) WITHOUT ROWID`,
  "CREATE TABLE IF NOT EXISTS fleet_codes (fleetId INTEGER PRIMARY KEY, count INTEGER NOT NULL)",
];
/** Uploads whose signer is remembered, since recovering it takes milliseconds. Full ones cover four million devices. */
const CACHED_LISTS = 4_096;

/** The part of an upload that decides whether its codes are valid. */
export interface ListFacts {
  readonly key: string;
  readonly expiry: number;
  readonly digest: Uint8Array;
  readonly isOfRegistrar: SignerCheck;
}

/** A signed list of codes, as uploaded by a registrar. */
export interface CodeList extends EnrolmentCodes, ListFacts {
  readonly digestSince: (since: number) => Uint8Array;
}

export interface ListedCode {
  readonly code: EnrolmentCode;
  readonly list: ListFacts;
}

export class CodeIndex {
  readonly #store: SqliteStore;
  readonly #uploadAt: (row: number) => CodeList;
  readonly #lists = new BoundedMap<number, ListFacts>(CACHED_LISTS);

  constructor(store: SqliteStore, uploadAt: (row: number) => CodeList) {
    [this.#store, this.#uploadAt] = [store, uploadAt];
  }

  async create(): Promise<void> {
    await this.#store.write(() => SCHEMA.map((sql) => this.#store.statement(sql).run()));
  }

  /** Only within a transaction, like `remove`. */
  add(row: number, { key, fleetId, expiry, codes, digest, signature }: CodeList): void {
    // A transaction that failed may have used the same row for another upload.
    this.#lists.delete(row);
    this.#store
      .statement("INSERT INTO lists VALUES (?, ?, ?, ?, ?, ?, ?)")
      .run(row, key, fleetId, expiry, codes.length, digest, signature);
    const insert = this.#store.statement("INSERT INTO device_codes VALUES (?, ?, ?, ?, ?, ?)");
    for (const { index, codeHash, keyHash, deviceClass, scope } of codes) {
      insert.run(index, row, codeHash, keyHash, deviceClass, scope);
    }
    this.#count(fleetId, codes.length);
  }

  remove(row: number, { fleetId, codes }: CodeList): void {
    this.#store.statement("DELETE FROM lists WHERE list = ?").run(row);
    const remove = this.#store.statement("DELETE FROM device_codes WHERE device = ? AND list = ?");
    for (const { index } of codes) remove.run(index, row);
    this.#count(fleetId, -codes.length);
  }

  /** Returns the rows of the uploads that have a code for a device. */
  rowsOf(index: number): number[] {
    const rows = this.#store.statement("SELECT list FROM device_codes WHERE device = ?").all(index);
    return (rows as { list: number }[]).map(({ list }) => list);
  }

  codesOf(index: number): ListedCode[] {
    const rows = this.#store
      .statement("SELECT list, codeHash, keyHash, deviceClass, scope FROM device_codes WHERE device = ?")
      .all(index) as (Omit<EnrolmentCode, "index"> & { list: number })[];
    return rows.map(({ list, ...code }) => ({ code: { index, ...code }, list: this.listAt(list) }));
  }

  listAt(row: number): ListFacts {
    return this.#lists.remember(row, () => {
      const list = this.#store
        .statement("SELECT key, fleetId, expiry, digest, signature FROM lists WHERE list = ?")
        .get(row) as Pick<CodeList, "key" | "fleetId" | "expiry" | "digest" | "signature">;
      const digestSince = (since: number): Uint8Array => this.#uploadAt(row).digestSince(since);
      return { ...list, isOfRegistrar: signerCheck({ ...list, digestSince }) };
    });
  }

  /** Returns the number of a fleet's stored codes. */
  countOf(fleetId: number): number {
    const found = this.#store.statement("SELECT count FROM fleet_codes WHERE fleetId = ?").get(fleetId);
    return (found as { count: number } | undefined)?.count ?? 0;
  }

  /** Returns how many of them its current registrar has signed. This examines each of the fleet's uploads. */
  countInForce(fleetId: number, projection: Projection): number {
    const lists = this.#store.statement("SELECT list, count FROM lists WHERE fleetId = ?").all(fleetId);
    return (lists as { list: number; count: number }[])
      .filter(({ list }) => this.listAt(list).isOfRegistrar(projection))
      .reduce((sum, { count }) => sum + count, 0);
  }

  #count(fleetId: number, change: number): void {
    this.#store
      .statement("INSERT INTO fleet_codes VALUES (?, ?) ON CONFLICT DO UPDATE SET count = count + excluded.count")
      .run(fleetId, change);
  }
}
