/** Lists as a table, JSON or CSV. They are written as they are read, so that a million rows need no memory. */
import { once } from "node:events";

import { type Command, Option } from "commander";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { visibleText } from "../../base/statements/text.js";
import { type CommandContext, type Printable, alignColumns, toJson } from "../../terminal/command.js";

const FORMATS = ["table", "json", "csv", "excel"] as const;
export type Format = (typeof FORMATS)[number];

export interface FormatOptions {
  readonly format?: Format;
  readonly csv?: boolean;
}

export type Cell = string | number | null | undefined;

export interface Column<Row> {
  readonly heading: string;
  cell(row: Row): Cell;
  /** Left out of a table, which has to fit a screen. */
  readonly isDetail?: boolean;
}

export interface Listing<Row> {
  /** The field of the JSON object that has the rows. */
  readonly name: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: AsyncIterable<Row> | Iterable<Row>;
}

/** Rows that are aligned with each other, and written at once. */
const PAGE_ROWS = 5_000;
/** Maximum characters in a table cell. CSV and JSON output is not truncated. */
const CELL_WIDTH = 40;
/** Excel needs this mark to read CSV as UTF-8, but other readers mistake it for part of the first heading. */
export const BYTE_ORDER_MARK = "\ufeff";

export function isCsv(format: Format): boolean {
  return format === "csv" || format === "excel";
}

export function withFormats(command: Command): Command {
  return command
    .addOption(
      new Option(
        "--format <format>",
        "form of the output; by default a table; excel is CSV with a byte order mark",
      ).choices(FORMATS),
    )
    .addOption(new Option("--csv", "the same as --format csv").conflicts("format"));
}

/** @throws SwarmkeepError `option-conflict` */
export function formatOf({ globals }: CommandContext, { format, csv }: FormatOptions): Format {
  const asked = csv === true ? "csv" : format;
  if (globals.json !== true || asked === undefined || asked === "json")
    return asked ?? (globals.json ? "json" : "table");
  throw new SwarmkeepError(`--json and the format ${asked} exclude each other`, {
    kind: "usage",
    code: "option-conflict",
    advice: "Give one of them.",
  });
}

/** Returns JSON that is safe on a terminal: `JSON.stringify` leaves C1 controls and changes of direction as they are. */
export function safeJson(value: Printable): string {
  return visibleText(toJson(value));
}

/**
 * Matches the positions where a spreadsheet would start a formula (CSV injection), even after spaces. Spreadsheets that
 * expect semicolon separators ignore our quotes, and start a new cell after each semicolon or line break.
 */
const FORMULA = /(?<=^|[;\n])(?=(?:"|[^\S\n])*[=+\-@＝＋－＠])/gu;

/** Quotes a text as in RFC 4180, with an apostrophe before each formula. */
export function csvCell(cell: Cell): string {
  if (typeof cell !== "string" || cell === "") return String(cell ?? "");
  const lines = cell.split(/\r?\n/).map(visibleText);
  return `"${lines.join("\n").replace(FORMULA, "'").replaceAll('"', '""')}"`;
}

function tableCell(cell: Cell): string {
  const letters = [...visibleText(String(cell ?? ""))];
  return letters.length > CELL_WIDTH ? `${letters.slice(0, CELL_WIDTH - 1).join("")}…` : letters.join("") || "-";
}

/** Yields at least one page. */
async function* pagesOf<Row>(rows: Listing<Row>["rows"]): AsyncGenerator<readonly Row[]> {
  let page: Row[] = [];
  for await (const row of rows) {
    if (page.length === PAGE_ROWS) {
      yield page;
      page = [];
    }
    page.push(row);
  }
  yield page;
}

/**
 * Yields a list's text in chunks. Nothing is yielded until the first rows are read, so an early error is the only
 * output.
 */
export async function* listingText<Row extends Printable>(
  format: Format,
  { name, columns, rows }: Listing<Row>,
): AsyncGenerator<string> {
  const shown = format === "table" ? columns.filter(({ isDetail }) => isDetail !== true) : columns;
  let isFirst = true;
  for await (const page of pagesOf(rows)) {
    if (format === "json") yield `${isFirst ? `{"${name}":[` : ","}${page.map(safeJson).join(",")}`;
    else {
      const cells = page.map((row) => shown.map(({ cell }) => cell(row)));
      if (isFirst) cells.unshift(shown.map(({ heading }) => heading));
      if (isFirst && format === "excel") yield BYTE_ORDER_MARK;
      yield isCsv(format)
        ? cells.map((row) => `${row.map(csvCell).join(",")}\r\n`).join("")
        : `${alignColumns(cells.map((row) => row.map(tableCell))).join("\n")}\n`;
    }
    isFirst = false;
  }
  if (format === "json") yield "]}\n";
}

/** Writes to the standard output, at the pace of its reader. */
export async function writeAll(parts: AsyncIterable<string>): Promise<void> {
  for await (const part of parts) if (!process.stdout.write(part)) await once(process.stdout, "drain");
}
