/**
 * A table of fixed-length entries (used serials, certificates or refusals) in a member's database, sorted by device. It
 * is read and changed a few thousand rows at a time.
 */
import { Pace } from "../../../base/runtime/pace.js";
import type { SqliteStore } from "../../../base/runtime/sqlite-store.js";
import type { Value } from "../../../base/runtime/sqlite.js";
import {
  END_OF_INDEXES,
  ENTRY_BYTES,
  type Entry,
  type Table,
  bytesOf,
  deviceOf,
  digits,
  entriesIn,
} from "../../record/entries.js";
import { type DeviceRange, MAXIMUM_PAGE_BYTES, PAGE_BYTES, type RecordPage } from "../../record/pages.js";

/** Maximum number of rows that one query scans, which takes about 10 ms. */
const SCANNED = 32_768;
/** Maximum number of rows in one write. */
export const SLICE = 2_048;

export const ALL_DEVICES: DeviceRange = { from: 0, to: END_OF_INDEXES };

export type Slice = Pick<RecordPage, "entries" | "end">;

/** A condition in SQL on a row, with its values. */
export interface Filter {
  readonly where: string;
  readonly values: readonly Value[];
}

const ANY: Filter = { where: "1", values: [] };

export const keyOf = (value: number, bytes = 6): Uint8Array => bytesOf(digits(value, bytes));

/** Selects certificates and refusals by their time. */
export const timeFrom = (since: number): Filter => ({ where: "substr(entry, 7, 5) >= ?", values: [keyOf(since, 5)] });

export class EntryTable {
  readonly #store: SqliteStore;
  readonly #name: string;
  readonly #table: Table;
  readonly #optional: string;

  /**
   * @param name of a table without rowid whose primary key is the column `entry`
   * @param optional a condition in SQL for the rows that must never displace others from a page
   */
  constructor(store: SqliteStore, name: string, table: Table, optional = "0") {
    [this.#store, this.#name, this.#table, this.#optional] = [store, name, table, optional];
  }

  /**
   * Returns the matching entries of the first devices of a range: about `bytes` of them, and at least one whole device.
   */
  page({ from, to }: DeviceRange, filter = ANY, bytes = PAGE_BYTES): Slice {
    const length = ENTRY_BYTES[this.#table];
    const limit = Math.ceil(bytes / length);
    let far = filter === ANY || to === from + 1 ? to : this.#deviceAfter({ from, to }, 2 * limit);
    let entries = this.#select(from, far, filter, `LIMIT ${limit}`);
    // A handover waits before each page and wants about a seventh of the rows, so such pages have to be filled.
    if (far < to && 2 * entries.length < limit) {
      far = this.#deviceAfter({ from, to }, SCANNED);
      entries = this.#select(from, far, filter, `LIMIT ${limit}`);
    }
    const last = entries.at(-1);
    if (last === undefined || entries.length < limit) return { entries, end: far };
    const end = deviceOf(last);
    const complete = entries.findIndex((entry) => entry.startsWith(last.slice(0, 12)));
    if (complete > 0) return { entries: entries.slice(0, complete), end };
    // If one device has more entries than fit into a response, return its newest entries.
    const most = Math.floor((MAXIMUM_PAGE_BYTES - 256) / length);
    const newest = (where: string, count: number): Entry[] =>
      this.#select(end, end + 1, { ...filter, where: `${filter.where} AND ${where}` }, `DESC LIMIT ${count}`);
    const needed = newest(`NOT (${this.#optional})`, most);
    // Optional rows leave half of the response free, for the devices that a caller puts in front of this one.
    const room = Math.max(0, Math.floor(most / 2) - needed.length);
    return { entries: needed.concat(newest(`(${this.#optional})`, room)).sort(), end: end + 1 };
  }

  /** Yields all pages of a range, as background work. */
  async *pages({ from, to }: DeviceRange, filter = ANY): AsyncGenerator<Slice> {
    const pace = new Pace("background");
    for (let at = from; at < to;) {
      await pace.step();
      const page = this.page({ from: at, to }, filter);
      at = page.end;
      yield page;
    }
  }

  /** Returns up to `limit` matching entries that follow `entry`, which may be empty. */
  after(entry: Entry, limit: number, { where, values } = ANY): Entry[] {
    return this.#entries(`entry > ? AND ${where} ORDER BY entry LIMIT ${limit}`, [bytesOf(entry || "00"), ...values]);
  }

  has(entry: Entry): boolean {
    return this.#entries("entry = ?", [bytesOf(entry)]).length > 0;
  }

  hasAny({ from, to }: DeviceRange): boolean {
    return this.#select(from, to, ANY, "LIMIT 1").length > 0;
  }

  ofDevice(index: number, filter = ANY): Entry[] {
    return this.#select(index, index + 1, filter, "");
  }

  /** Inserts entries, ignoring duplicates. Like `remove`, it must be called within a database write. */
  add(entries: readonly Entry[]): void {
    runForEntries(
      this.#store,
      this.#table,
      entries,
      `INSERT OR IGNORE INTO ${this.#name} (entry) SELECT one FROM given`,
    );
  }

  remove(entries: readonly Entry[]): void {
    runForEntries(this.#store, this.#table, entries, `DELETE FROM ${this.#name} WHERE entry IN given`);
  }

  /** Deletes all matching rows, in short writes. */
  async removeAll({ where, values }: Filter = ANY): Promise<void> {
    const sql = `DELETE FROM ${this.#name} WHERE entry >= ? AND entry < ? AND ${where}`;
    const pace = new Pace("background");
    for (let from = 0; from < END_OF_INDEXES;) {
      await pace.step();
      const range = { from, to: this.#deviceAfter({ from, to: END_OF_INDEXES }, 4 * SLICE) };
      await this.#store.write(() => this.#store.statement(sql).run(keyOf(range.from), keyOf(range.to), ...values));
      from = range.to;
    }
  }

  /** Returns the device index about `rows` rows into a range, advancing by at least one device. */
  #deviceAfter({ from, to }: DeviceRange, rows: number): number {
    const sql = `SELECT hex(entry) AS entry FROM ${this.#name} AS t WHERE t.entry >= ? AND t.entry < ? ORDER BY t.entry LIMIT 1 OFFSET ?`;
    const row = this.#store.statement(sql).get(keyOf(from), keyOf(to), rows) as { entry: string } | undefined;
    return row === undefined ? to : Math.max(from + 1, deviceOf(row.entry));
  }

  #select(from: number, to: number, { where, values }: Filter, rest: string): Entry[] {
    const condition = `entry >= ? AND entry < ? AND ${where} ORDER BY entry ${rest}`;
    return this.#entries(condition, [keyOf(from), keyOf(to), ...values]);
  }

  /** Fetches the rows as one concatenated string, which is ten times faster than an object per row. */
  #entries(condition: string, values: readonly Value[]): Entry[] {
    const rows = `SELECT entry FROM ${this.#name} WHERE ${condition}`;
    const sql = `SELECT lower(group_concat(hex(entry), '')) AS digits FROM (${rows})`;
    const row = this.#store.statement(sql).get(...values) as { digits: string | null };
    return entriesIn(row.digits ?? "", this.#table);
  }
}

/**
 * Returns a page with the entries of the first of some devices, and of no others.
 * @param devices ascending, below `to`
 */
export function pageOfNamed(devices: readonly number[], to: number, read: (range: DeviceRange) => Slice): Slice {
  const found: (readonly Entry[])[] = [];
  let bytes = 0;
  for (const index of devices) {
    const { entries } = read({ from: index, to: index + 1 });
    bytes += (entries.length * (entries[0]?.length ?? 0)) / 2;
    if (bytes > PAGE_BYTES && found.length > 0) return { entries: found.flat(), end: index };
    found.push(entries);
  }
  return { entries: found.flat(), end: to };
}

/**
 * Runs one statement for all entries, which is cheaper than one each. The SQL finds them in column `one` of `given`.
 * @returns the number of changed rows
 */
export function runForEntries(store: SqliteStore, table: Table, entries: readonly Entry[], sql: string): number {
  if (entries.length === 0) return 0;
  const [length, bytes] = [ENTRY_BYTES[table], bytesOf(entries.join(""))];
  const given = `WITH RECURSIVE places(at) AS (SELECT 1 UNION ALL SELECT at + ${length} FROM places WHERE at + ${length} < ?),
    given(one) AS (SELECT substr(?, at, ${length}) FROM places)`;
  return (store.statement(`${given} ${sql}`).run(bytes.length, bytes) as { changes: number }).changes;
}

/** Stores any number of entries, in short writes. */
export async function inSlices(
  store: SqliteStore,
  entries: readonly Entry[],
  write: (slice: readonly Entry[]) => void,
): Promise<void> {
  for (let at = 0; at < entries.length; at += SLICE) await store.write(() => write(entries.slice(at, at + SLICE)));
}
