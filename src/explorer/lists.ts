/**
 * Lists in pages. All lists have the same parameters: search text, time range, account, fleet and order. Filters
 * without a database index are applied to a limited number of rows for each request, so that no request takes long; a
 * page may then have fewer items than its limit, or none, and `next` continues the search.
 */
import { cellsOf, contains, subjectsOf } from "./cells.js";
import type { Database } from "./database.js";
import { type Labels, labelled } from "./labels.js";
import type { Page } from "./lines.js";
import { type Query, badParameter, numberIn } from "./query.js";
import type { EventRow } from "./records.js";
import { rowNumber } from "./schema.js";
import type { Value } from "../base/runtime/sqlite.js";

/** Maximum number of rows that a request searches. */
const SEARCHED_ROWS = 2_000;
const ROWS_AT_ONCE = 200;
/** The maximum number of labels that a search term is expanded to. */
const LABELS = 50;

export interface ListRequest<R, T> {
  /** The SQL query, without ORDER BY. */
  readonly sql: string;
  readonly values?: readonly Value[];
  /** Column with a unique number, by which rows are ordered. */
  readonly key: string;
  /** Whether `key` is a row id or a block number. Set only if the key increases with the chain. */
  readonly counts?: "rows" | "blocks";
  /** Maximum number of rows to search, if items are expensive. */
  readonly searched?: number;
  item(row: R): T;
  /** An additional filter that runs in JavaScript on each row read. */
  matches?(row: R): boolean;
  /** Whether a row concerns the account or fleet, if the route defines these filters. */
  isOfAccount?(row: R, item: T, account: string): boolean;
  isOfFleet?(row: R, item: T, fleetId: number): boolean;
  /** Whether a row concerns the device; a search for a number then looks for a device. */
  isOfDevice?(row: R, index: number): boolean;
}

type Filter<R, T> = (row: R, item: T) => boolean;

/** Returns a page of a list, with the cursor of the next one if there is more. */
export function readPage<R extends object, T>(database: Database, query: Query, request: ListRequest<R, T>): Page<T> {
  const { sql, values = [], key } = request;
  const { limit, list } = query;
  const column = list.sorts?.[query.text("sort") ?? ""];
  const natural = list.isOldestFirst === true && column === undefined ? "asc" : "desc";
  const isDescending = (query.text("order") ?? natural) === "desc";
  const [sign, direction] = isDescending ? ["<", "DESC"] : [">", "ASC"];
  const joint = /\bWHERE\b/.test(sql) ? "AND" : "WHERE";
  const name = key.slice(key.indexOf(".") + 1);
  const numberOf = (row: R): number => (row as Record<string, number>)[name] ?? 0;
  /** The next rows after the one with this key. */
  const read = (at: number | undefined, size: number): R[] => {
    if (column === undefined)
      return database.all(
        `${sql} ${joint} ${key} ${sign} ? ORDER BY ${key} ${direction} LIMIT ?`,
        ...values,
        at ?? 0,
        size,
      );
    const order = `ORDER BY ${column} ${direction}, ${key} ${direction} LIMIT ?`;
    if (at === undefined) return database.all(`${sql} ${order}`, ...values, size);
    const last = database.get<{ value: Value }>(
      `SELECT ${column} AS value FROM (${sql}) WHERE ${name} = ?`,
      ...values,
      at,
    );
    if (last === undefined) throw badParameter("cursor", "`next` of a previous page", String(at));
    return database.all(`${sql} ${joint} (${column}, ${key}) ${sign} (?, ?) ${order}`, ...values, last.value, at, size);
  };
  const range = rangeOf(database, query, request.counts);
  const filters = filtersOf(query, request);
  const first = isDescending ? Math.min(Number.MAX_SAFE_INTEGER, range.end) : range.start - 1;
  const size = filters.length === 0 ? limit + 1 : Math.max(limit + 1, ROWS_AT_ONCE);
  const items: T[] = [];
  let at = query.cursor;
  if (column === undefined) at = isDescending ? Math.min(at ?? first, first) : Math.max(at ?? first, first);
  for (let searched = 0; searched < (request.searched ?? SEARCHED_ROWS);) {
    const rows = read(at, size);
    for (const row of rows) {
      const number = numberOf(row);
      const isInRange = number >= range.start && number < range.end;
      if (column === undefined && !isInRange) return { items };
      if (items.length === limit) return pageOf(items, at);
      if (isInRange) {
        const item = request.item(row);
        if (filters.every((filter) => filter(row, item))) items.push(item);
      }
      at = number;
    }
    if (rows.length < size) return { items };
    searched += rows.length;
  }
  return pageOf(items, at);
}

function pageOf<T>(items: readonly T[], next: number | undefined): Page<T> {
  return next === undefined ? { items } : { items, next };
}

/** Returns a page of the events with a name, newest first. */
export function eventsNamed<T>(
  database: Database,
  name: string,
  query: Query,
  request: Omit<ListRequest<EventRow, T>, "sql" | "values" | "key" | "counts">,
): Page<T> {
  const sql = "SELECT * FROM events WHERE name = ?";
  return readPage<EventRow, T>(database, query, { sql, values: [name], key: "id", counts: "rows", ...request });
}

type Mentioning = "events" | "transactions";

/** Whether an event or transaction mentions an entity. */
export function isMentioned(
  database: Database,
  { id, source }: { readonly id: number; readonly source: "event" | "transaction" },
  kind: string,
  key: string,
): boolean {
  const sql = "SELECT 1 FROM mentions WHERE kind = ? AND key = ? AND id = ? AND source = ?";
  return database.get(sql, kind, key, id, source) !== undefined;
}

/** The rows that a list of events or transactions reads. */
type Selection<R> = Pick<ListRequest<R, unknown>, "sql" | "key" | "counts" | "isOfAccount" | "isOfFleet"> & {
  /** The values of `sql`; none unless an account or fleet selects the rows. */
  readonly values: readonly Value[];
  matches?(row: R): boolean;
};

/**
 * Returns the query for a list of events or transactions, whose route defines `show`. If the request filters by account
 * or fleet, the table `mentions` selects the rows that refer to it.
 */
export function mentioning<R extends { readonly id: number; readonly isRoutine: number }>(
  database: Database,
  table: Mentioning,
  query: Query,
): Selection<R> {
  const source = table === "events" ? "event" : "transaction";
  const mentions = ({ id }: R, kind: string, key: string): boolean => isMentioned(database, { id, source }, kind, key);
  const isNotable = query.text("show") === "notable";
  const filters = {
    counts: "rows",
    isOfAccount: (row: R, _: unknown, account: string) => mentions(row, "address", account),
    isOfFleet: (row: R, _: unknown, fleetId: number) => mentions(row, "fleet", String(fleetId)),
    ...(isNotable ? { matches: (row: R) => row.isRoutine === 0 } : {}),
  } as const;
  const fleetId = query.optionalNumber("fleet");
  const subject =
    query.text("account") !== undefined
      ? ["address", query.hex("account")]
      : fleetId !== undefined
        ? ["fleet", String(fleetId)]
        : undefined;
  // With a custom sort order, filter rows while reading them: sorting all rows that mention the subject could be slow.
  if (query.text("sort") !== undefined) return { ...filters, sql: `SELECT * FROM ${table}`, values: [], key: "id" };
  if (subject === undefined)
    return { ...filters, sql: isNotable ? notableIn(table) : `SELECT * FROM ${table}`, values: [], key: "id" };
  const sql = `SELECT t.* FROM mentions m JOIN ${table} t ON t.id = m.id WHERE m.kind = ? AND m.key = ? AND m.source = ?`;
  return { ...filters, sql, values: [...subject, source], key: "m.id" };
}

/** Returns the query for the events or transactions that are not routine. */
export function notableIn(table: Mentioning): string {
  return `SELECT * FROM ${table} INDEXED BY ${table}Notable WHERE isRoutine = 0`;
}

interface Range {
  readonly start: number;
  readonly end: number;
}

const ALL: Range = { start: 0, end: Infinity };

function rangeOf(database: Database, query: Query, counts: "rows" | "blocks" | undefined): Range {
  const [from, to] = [query.time("from"), query.time("to")];
  if (counts === undefined || (from === undefined && to === undefined)) return ALL;
  const placeOf = (time: number): number => {
    const block = blockSince(database, time);
    return counts === "blocks" ? block : rowNumber(block, 0, "transaction");
  };
  return { start: from === undefined ? 0 : placeOf(from), end: to === undefined ? Infinity : placeOf(to) };
}

/**
 * Number of the first block that is not older than `time`; by bisection, since times grow with the numbers. For a block
 * that was deleted from the database, the next stored block's time is used.
 */
export function blockSince(database: Database, time: number): number {
  const end = (which: "min" | "max"): number | null | undefined =>
    database.get<{ number: number | null }>(`SELECT ${which}(number) AS number FROM blocks`)?.number;
  let [low, high] = [end("min") ?? 0, (end("max") ?? -1) + 1];
  while (low < high) {
    const middle = low + ((high - low) >> 1);
    const block = database.get<{ time: number }>(
      "SELECT time FROM blocks WHERE number >= ? ORDER BY number LIMIT 1",
      middle,
    );
    if ((block?.time ?? 0) < time) low = middle + 1;
    else high = middle;
  }
  return low;
}

function filtersOf<R, T>(query: Query, request: ListRequest<R, T>): Filter<R, T>[] {
  const { counts, matches, isOfAccount, isOfFleet, isOfDevice } = request;
  const filters: Filter<R, T>[] = matches === undefined ? [] : [matches];
  if (counts === undefined) {
    const [from = 0, to = Infinity] = [query.time("from"), query.time("to")];
    if (from > 0 || to < Infinity) filters.push((row) => isWithin((row as { time?: number }).time, from, to));
  }
  if (query.text("account") !== undefined && isOfAccount !== undefined) {
    const account = query.hex("account");
    filters.push((row, item) => isOfAccount(row, item, account));
  }
  const fleetId = query.optionalNumber("fleet");
  if (fleetId !== undefined && isOfFleet !== undefined) filters.push((row, item) => isOfFleet(row, item, fleetId));
  const text = query.text("q")?.trim();
  if (text !== undefined && text !== "") filters.push(textFilter(text, query.labels, isOfDevice));
  return filters;
}

function textFilter<R, T>(text: string, labels: Labels, isOfDevice: ListRequest<R, T>["isOfDevice"]): Filter<R, T> {
  // The whole text comes first, since a common word may use up the limit.
  const named = new Map([text, ...text.split(/\s+/)].flatMap((word) => labelled(labels, word, LABELS)));
  const devices = [...named.keys()].flatMap((subject) => numberIn(subject, "device", 13) ?? []);
  const index = numberIn(text, "device", 13);
  if (index !== undefined && isOfDevice !== undefined) {
    // A bare number may also be a serial number.
    const wanted = /^\d+$/.test(text) ? [index, ...devices] : [index];
    return (row) => wanted.some((one) => isOfDevice(row, one));
  }
  return (row, item) => {
    const subjects = named.size === 0 ? [] : subjectsOf(item);
    for (const device of devices) if (isOfDevice?.(row, device) === true) subjects.push(`device ${device}`);
    return contains(new Map([...cellsOf(item), ["subjects", subjects.join("\n")]]), text, named);
  };
}

function isWithin(time: number | undefined, from: number, to: number): boolean {
  return time !== undefined && time >= from && time < to;
}
