/**
 * A store for kinds with a record for each device. It keeps none in memory, and its regular work depends only on what
 * has changed:
 *
 * - Rows are numbered in the order of their insertion, and a reader remembers how far it has read each validator.
 * - Each row has the time at which it is `due`. A sweep examines only those rows.
 *
 * A restore or a power failure takes row numbers back. A position therefore consists of a row number and a `run`, which
 * is random at each start, and the database notes the last row of each earlier run.
 */
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { basename, dirname, join } from "node:path";

import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";

import { Pace } from "../../../base/runtime/pace.js";
import { type Sqlite, type SqliteStatement, openSqlite } from "../../../base/runtime/sqlite.js";
import {
  FIRST_POSITION,
  ID_LENGTH,
  type ListingEntry,
  REPLICATION_LIMITS,
  type Precedence,
  type RecordChanges,
  takesPrecedence,
} from "../../core/replication.js";
import { filesIn, migrateFiles } from "./file-migration.js";
import type { RecordDatabase } from "./record-database.js";
import { SLICE, readLeniently, readWhole } from "./record-files.js";
import { type RecordKind, ReplicatedStore, type Stored, idOf } from "./replicated-store.js";

const ROW_BYTES = 6;
const RUN_BYTES = ID_LENGTH - ROW_BYTES;
/** A reader whose position is from an earlier run than these reads all rows again. */
const KEPT_RUNS = 256;
const LISTED = "row, id, first, second, due";

export interface TableKind<T> extends Omit<RecordKind<T>, "surplusOf"> {
  hasEnded(record: T, time: number): boolean;
  /** Returns the time at which a record ends, unless `markDue` reports an earlier end. */
  dueAt(record: T): number;
  /** Answers like `isInForce`, without decoding the record. A kind has both or neither. */
  isRowInForce?(row: number): boolean;
  /** Called within the transaction, as is `deleted`, so that the kind can keep further tables. */
  inserted?(row: number, record: T, isReplacement: boolean): void;
  deleted?(row: number, record: T): void;
}

/** How far another validator was read. */
export interface Progress {
  readonly read: Uint8Array;
  /** The number of rows in the full pages that it has listed, up to a page more than were ever inserted here. */
  readonly listed: number;
  /** The positions before the pages of which a record is missing here, in the order in which they are repeated. */
  readonly unsettled: readonly Uint8Array[];
}

interface PrecedenceRow {
  readonly row: number;
  readonly first: number;
  readonly second: number;
}

interface ListedRow extends PrecedenceRow {
  readonly id: Uint8Array;
  readonly due: number;
}

export class TableStore<T> extends ReplicatedStore<T> {
  declare readonly kind: TableKind<T>;
  readonly #database: RecordDatabase;
  readonly #table: string;
  readonly #suffix: string;
  readonly #run = randomBytes(RUN_BYTES);

  /** @param suffix of the files beside the database in which earlier versions kept the records */
  constructor(kind: TableKind<T>, database: RecordDatabase, suffix: string) {
    super(kind);
    [this.#database, this.#table, this.#suffix] = [database, kind.name.replaceAll("-", "_"), suffix];
  }

  /** Begins a run, and migrates the files of earlier versions. @throws SwarmkeepError `record-damaged` */
  async open(): Promise<void> {
    const { store, path } = this.#database;
    const { name } = this.kind;
    await store.write(() => {
      this.#sql(
        `CREATE TABLE IF NOT EXISTS $ (row INTEGER PRIMARY KEY AUTOINCREMENT, id BLOB NOT NULL,
        first INTEGER NOT NULL, second INTEGER NOT NULL, due INTEGER NOT NULL, encoded BLOB NOT NULL)`,
      ).run();
      this.#sql("CREATE INDEX IF NOT EXISTS $_by_id ON $ (id, first, second)").run();
      this.#sql("CREATE INDEX IF NOT EXISTS $_by_due ON $ (due)").run();
      this.#sql("UPDATE runs SET last = ? WHERE kind = ? AND last IS NULL").run(this.inserted, name);
      this.#sql("INSERT INTO runs (kind, run) VALUES (?, ?)").run(name, this.#run);
      this.#sql(
        `DELETE FROM runs WHERE rowid IN
        (SELECT rowid FROM runs WHERE kind = ? ORDER BY rowid DESC LIMIT -1 OFFSET ${KEPT_RUNS})`,
      ).run(name);
    });
    await migrateFiles(dirname(path), this.#suffix, name, {
      decode: (encoded) => this.decode(encoded),
      write: (entries) => this.adopt(entries),
    });
  }

  /** Stores records without verifying them, unless the stored version has at least the same precedence. */
  async adopt(entries: readonly Stored<T>[]): Promise<void> {
    await this.#eachInTransaction(entries, (entry) => {
      const own = this.#rowOf(entry.id);
      if (own === undefined || takesPrecedence(entry.precedence, [own.first, own.second])) this.#insert(entry);
    });
  }

  /** The number of rows that were ever inserted, which is also that of the last one. */
  get inserted(): number {
    const found = this.#sql("SELECT seq FROM sqlite_sequence WHERE name = '$'").get() as { seq: number } | undefined;
    return found?.seq ?? 0;
  }

  /** Returns the position of the last row. */
  digest(): Uint8Array {
    return this.#positionOf(this.inserted);
  }

  findId(id: string): Stored<T> | undefined {
    const own = this.#rowInForce(id);
    return own && this.#storedAt(own.row);
  }

  /** Returns the record of an existing row. */
  atRow(row: number): T {
    return this.#storedAt(row).record;
  }

  override wants(id: string, precedence: Precedence): boolean {
    const own = this.#rowInForce(id);
    return own === undefined || takesPrecedence(precedence, [own.first, own.second]);
  }

  /** Lets the next sweep examine a record, if it exists. Only within a transaction. */
  markDue(key: string): void {
    this.#sql("UPDATE $ SET due = 0 WHERE id = ?").run(hexToBytes(idOf(key)));
  }

  /** Moves a record to the end, if it exists, so that all readers are offered it again. Only within a transaction. */
  listAgain(key: string): void {
    const own = this.#rowOf(idOf(key));
    if (own !== undefined) this.#insert(this.#storedAt(own.row));
  }

  /** Lists the rows after a position. An unknown position stands for the first. */
  async changesAfter(position: Uint8Array, now: number): Promise<RecordChanges> {
    const [run, row] = [position.slice(0, RUN_BYTES), Buffer.from(position).readUIntBE(RUN_BYTES, ROW_BYTES)];
    const known = this.#sql("SELECT last FROM runs WHERE kind = ? AND run = ?").get(this.kind.name, run) as
      { last: number | null } | undefined;
    const after = known === undefined ? 0 : Math.min(row, known.last ?? row);
    const { entriesPerPage } = REPLICATION_LIMITS;
    const select = this.#sql(`SELECT ${LISTED} FROM $ WHERE row > ? ORDER BY row LIMIT ${entriesPerPage}`);
    const rows = select.all(after) as ListedRow[];
    const end = rows[entriesPerPage - 1]?.row;
    const next = this.#positionOf(end ?? this.inserted);
    const listed = await new Pace("urgent").collect(this.#entriesOf(rows, now));
    const entries = listed.filter((entry) => entry !== undefined);
    return { entries, position: next, isLast: end === undefined, isWhole: entries.length === rows.length };
  }

  progressAt(account: string): Progress {
    const select = this.#sql("SELECT read, listed, unsettled FROM readings WHERE kind = ? AND account = ?");
    const known = select.get(this.kind.name, account) as
      (Omit<Progress, "unsettled"> & { unsettled: Uint8Array }) | undefined;
    if (known === undefined) return { read: FIRST_POSITION, listed: 0, unsettled: [] };
    const positionAt = (_: unknown, i: number): Uint8Array => known.unsettled.slice(i * ID_LENGTH, (i + 1) * ID_LENGTH);
    return { ...known, unsettled: Array.from({ length: known.unsettled.length / ID_LENGTH }, positionAt) };
  }

  /** Resolves when the progress is on disk, and with it all records that the store shows. */
  async noteProgress(account: string, { read, listed, unsettled }: Progress): Promise<void> {
    // `node:sqlite` can bind an empty array as null.
    const insert = this.#sql("INSERT OR REPLACE INTO readings VALUES (?, ?, ?, ?, coalesce(?, x''))");
    await this.#database.store.write(() => insert.run(this.kind.name, account, read, listed, Buffer.concat(unsettled)));
  }

  async *readCopy(folder: string): AsyncIterable<readonly Uint8Array[] | undefined> {
    const inner = join(folder, basename(dirname(this.#database.path)));
    const path = join(inner, basename(this.#database.path));
    let copy: Sqlite | undefined;
    try {
      if (existsSync(inner)) yield* readLeniently(filesIn(inner, this.#suffix), readWhole);
      if (!existsSync(path)) return;
      copy = await openSqlite(path);
      const sizes = copy.prepare(`SELECT row, length(encoded) AS bytes FROM ${this.#table} WHERE row > ?
        ORDER BY row LIMIT ${SLICE.records}`);
      const select = copy.prepare(`SELECT CAST(encoded AS BLOB) AS encoded FROM ${this.#table}
        WHERE row > ? AND row <= ? AND length(encoded) <= ${REPLICATION_LIMITS.recordBytes}`);
      for (let after = 0; ;) {
        const last = firstSlice(sizes.all(after)).at(-1);
        if (last === undefined || last <= after) return;
        yield (select.all(after, last) as { encoded: Uint8Array }[]).map(({ encoded }) => encoded);
        after = last;
      }
    } catch {
      yield undefined;
    } finally {
      copy?.close();
    }
  }

  async sweep(time: number): Promise<void> {
    const sql = `SELECT row, length(encoded) AS bytes FROM $ WHERE due <= ? ORDER BY due LIMIT ${SLICE.records}`;
    const sweepSlice = async (): Promise<number> => {
      const rows = firstSlice(this.#sql(sql).all(time));
      await this.#eachInTransaction(rows, (row) => {
        // `listAgain` may have moved the row since; the next slice finds it.
        if (this.#sql("SELECT row FROM $ WHERE row = ?").get(row) === undefined) return;
        const entry = this.#storedAt(row);
        if (this.kind.hasEnded(entry.record, time)) return this.#delete(row, entry);
        this.#sql("UPDATE $ SET due = ? WHERE row = ?").run(Math.max(time + 1, this.kind.dueAt(entry.record)), row);
      });
      return rows.length;
    };
    while ((await this.writes.run(sweepSlice)) > 0);
  }

  flush(): Promise<void> {
    return this.#database.store.write(() => undefined);
  }

  protected holds(id: string): boolean {
    return this.#rowOf(id) !== undefined;
  }

  protected write(winners: readonly Stored<T>[]): Promise<void> {
    return this.#eachInTransaction(winners, (entry) => this.#insert(entry));
  }

  /** Gives each item a write of its own, so that the database can end a transaction between any two. */
  async #eachInTransaction<Item>(items: readonly Item[], work: (item: Item) => void): Promise<void> {
    await Promise.all(items.map((item) => this.#database.store.write(() => work(item))));
  }

  #insert({ id, precedence, record, encoded }: Stored<T>): void {
    const own = this.#rowOf(id);
    if (own !== undefined) this.#delete(own.row, this.#storedAt(own.row));
    const insert = this.#sql("INSERT INTO $ (id, first, second, due, encoded) VALUES (?, ?, ?, ?, ?)");
    insert.run(hexToBytes(id), ...precedence, this.kind.dueAt(record), encoded);
    this.kind.inserted?.(this.inserted, record, own !== undefined);
  }

  #delete(row: number, { record }: Stored<T>): void {
    this.#sql("DELETE FROM $ WHERE row = ?").run(row);
    this.kind.deleted?.(row, record);
  }

  /** The caller may pause between rows, so each row that is examined further is looked up again. */
  *#entriesOf(rows: readonly ListedRow[], now: number): Iterable<ListingEntry | undefined> {
    for (const { id, first, second, due } of rows) {
      const isOffered = (): boolean => {
        const own = this.#rowInForce(bytesToHex(id));
        return own !== undefined && (due > now || !this.kind.hasEnded(this.atRow(own.row), now));
      };
      const isPlain = due > now && this.kind.isRowInForce === undefined;
      yield isPlain || isOffered() ? { id, precedence: [first, second] } : undefined;
    }
  }

  #rowOf(id: string): PrecedenceRow | undefined {
    return this.#sql("SELECT row, first, second FROM $ WHERE id = ?").get(hexToBytes(id)) as PrecedenceRow | undefined;
  }

  #rowInForce(id: string): PrecedenceRow | undefined {
    const own = this.#rowOf(id);
    return own !== undefined && this.kind.isRowInForce?.(own.row) !== false ? own : undefined;
  }

  #storedAt(row: number): Stored<T> {
    const select = this.#sql("SELECT lower(hex(id)) AS id, encoded FROM $ WHERE row = ?");
    const { id, encoded } = select.get(row) as { id: string; encoded: Uint8Array };
    try {
      const entry = this.decode(encoded);
      if (entry.id === id) return entry;
    } catch {
      // The record was valid when it was stored.
    }
    throw this.#database.store.damaged(`row ${row} of ${this.kind.name} has invalid content`);
  }

  #positionOf(row: number): Uint8Array {
    const position = Buffer.concat([this.#run], ID_LENGTH);
    position.writeUIntBE(row, RUN_BYTES, ROW_BYTES);
    return position;
  }

  /** @param sql in which `$` stands for this kind's table */
  #sql(sql: string): SqliteStatement {
    return this.#database.store.statement(sql.replaceAll("$", this.#table));
  }
}

/** Returns the numbers of the first rows, until their records have the bytes of a slice. */
function firstSlice(rows: readonly unknown[]): number[] {
  const slice: number[] = [];
  let sum = 0;
  for (const { row, bytes } of rows as { row: number; bytes: number }[]) {
    slice.push(row);
    if ((sum += bytes) >= SLICE.bytes) break;
  }
  return slice;
}
