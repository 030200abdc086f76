/** Whole lists as CSV or JSON files, read page by page so that other requests are answered meanwhile. */
import { setImmediate } from "node:timers/promises";

import { type Cells, cellsOf } from "./cells.js";
import type { Page } from "./lines.js";

export type DownloadFormat = "csv" | "json";

/** Maximum number of items in a file. */
export const MAXIMUM_ITEMS = 100_000;
/** The CSV columns are taken from this many initial items. Fields that appear only in later items are omitted. */
const SAMPLE = 1_000;

/** Returns the page after `cursor`. */
export type ReadPage = (cursor: number | undefined) => Promise<Page<unknown>>;

async function* itemsOf(read: ReadPage): AsyncGenerator<readonly unknown[]> {
  let cursor: number | undefined;
  for (let count = 0; count < MAXIMUM_ITEMS;) {
    const { items, next } = await read(cursor);
    yield items.slice(0, MAXIMUM_ITEMS - count);
    count += items.length;
    if (next === undefined) return;
    cursor = next;
    await setImmediate();
  }
}

export async function* fileOf(format: DownloadFormat, read: ReadPage): AsyncGenerator<string> {
  yield* format === "csv" ? csvOf(itemsOf(read)) : jsonOf(itemsOf(read));
}

async function* jsonOf(pages: AsyncGenerator<readonly unknown[]>): AsyncGenerator<string> {
  let separator = "[\n";
  for await (const items of pages) {
    for (const item of items) {
      yield `${separator}${JSON.stringify(item)}`;
      separator = ",\n";
    }
  }
  yield separator === "[\n" ? "[]\n" : "\n]\n";
}

async function* csvOf(pages: AsyncGenerator<readonly unknown[]>): AsyncGenerator<string> {
  let waiting: Cells[] = [];
  let columns: readonly string[] | undefined;
  const lines = (rows: readonly Cells[], names: readonly string[]): string =>
    rows.map((row) => lineOf(names.map((name) => row.get(name) ?? ""))).join("");
  const start = (): string => {
    columns = [...new Set(waiting.flatMap((row) => [...row.keys()]))];
    const text = columns.length === 0 ? "" : lineOf(columns) + lines(waiting, columns);
    waiting = [];
    return text;
  };
  for await (const items of pages) {
    const rows = items.map(cellsOf);
    if (columns !== undefined) yield lines(rows, columns);
    else if (waiting.push(...rows) >= SAMPLE) yield start();
  }
  if (columns === undefined) yield start();
}

function lineOf(cells: readonly string[]): string {
  return `${cells.map(csvCell).join(",")}\r\n`;
}

/** Spreadsheets evaluate cells that begin with these characters, also in full width. */
const FORMULA = /^[\s"']*[=+\-@\uff1d\uff0b\uff0d\uff20]/;
const NUMBER = /^-?\d+(\.\d+)?$/;

/** Formats a cell by RFC 4180. Texts that spreadsheets would evaluate as a formula begin with an apostrophe. */
export function csvCell(text: string): string {
  const safe = FORMULA.test(text) && !NUMBER.test(text) ? `'${text}` : text;
  return /[",\r\n;\t]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}
