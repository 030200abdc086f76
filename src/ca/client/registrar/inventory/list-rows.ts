/** Opens a list of any format as rows: CSV, an xlsx workbook, or PEM. */
import { isPem } from "../../../../base/encoding/pem.js";
import { quotedText } from "../../../../base/statements/text.js";
import { type RowRating, detectDialect, readCsvRows } from "./csv-rows.js";
import { ListProblem, type ListSource, type Row, firstPiece, sizeOf } from "./list-source.js";
import { ASSUMED_ENCODING, detectEncoding, textOf } from "./list-text.js";
import { readPemRows } from "./pem-rows.js";
import type { Sheet } from "./workbook.js";

export interface RowOptions {
  /** A label of the WHATWG Encoding Standard; by default it is detected. */
  readonly encoding?: string | undefined;
  /** By default the only sheet with a list. */
  readonly sheet?: string | undefined;
  /** Receives the share of the list that was read, from 0 to 1. */
  readonly onProgress?: ((share: number) => void) | undefined;
}

export interface ListFormat {
  readonly kind: "csv" | "xlsx" | "pem";
  /** For people, such as `CSV with semicolons, in utf-8`. */
  readonly description: string;
}

export interface RowReader {
  /** Chooses among dialects and sheets. A sheet is a list if a number is above 0. */
  readonly rate: RowRating;
  /** Whether only ASCII matters. */
  readonly isAscii: boolean;
  /** Returns the receiver of the rows. */
  begin(format: ListFormat): (row: Row) => void;
}

const BLOCK_IN_CELL = /(\S[;\t,|] *|["'])-----BEGIN /;
const SEPARATORS: Readonly<Record<string, string>> = { ",": "commas", ";": "semicolons", "\t": "tabs" };
/** Rows of each sheet by which one is chosen. */
const SHEET_SAMPLE = 100;

/** Whether a text is PEM, and not a table with PEM in its cells. */
export const isPlainPem = (text: string): boolean => isPem(text) && !BLOCK_IN_CELL.test(text);

/** @throws ListProblem; SwarmkeepError those of files */
export async function readRows(source: ListSource, options: RowOptions, reader: RowReader): Promise<void> {
  const size = await sizeOf(source);
  const magic = Buffer.from((await firstPiece(source)).subarray(0, 4)).toString("latin1");
  if (magic === "PK\x03\x04") return readWorkbook(source, size, options, reader);
  if (magic === "\xd0\xcf\x11\xe0") {
    throw new ListProblem("it is an xls workbook, or has a password", "Save it as xlsx without a password, or as CSV.");
  }
  if (options.sheet !== undefined)
    throw new ListProblem("it is not a workbook, and has no sheets", "Leave out --sheet.");
  const encoding = options.encoding ?? (await detectEncoding(source, reader.isAscii));
  let head = "";
  for await (head of textOf(source, encoding, () => undefined)) break;
  const texts = textOf(source, encoding, (bytes) => options.onProgress?.(bytes / size));
  if (isPlainPem(head)) return readPemRows(texts, reader.begin({ kind: "pem", description: "PEM" }));
  const dialect = await detectDialect(head, reader.rate);
  const assumed =
    options.encoding === undefined && encoding === ASSUMED_ENCODING ? " (assumed; --encoding names another)" : "";
  const description = `CSV with ${SEPARATORS[dialect.delimiter] ?? quotedText(dialect.delimiter)}, in ${encoding}${assumed}`;
  return readCsvRows(texts, dialect, reader.begin({ kind: "csv", description }));
}

async function readWorkbook(source: ListSource, size: number, options: RowOptions, reader: RowReader): Promise<void> {
  const [{ openWorkbookParts }, { sheetsOf }] = await Promise.all([
    import("./workbook-parts.js"),
    import("./workbook.js"),
  ]);
  const parts = await openWorkbookParts(source, size);
  try {
    const sheet = await chosenSheet(await sheetsOf(parts), options.sheet, reader.rate);
    await sheet.rows(reader.begin({ kind: "xlsx", description: `xlsx, sheet ${quotedText(sheet.name)}` }), (share) => {
      options.onProgress?.(share);
      return false;
    });
  } finally {
    parts.close();
  }
}

async function chosenSheet(sheets: readonly Sheet[], name: string | undefined, rate: RowRating): Promise<Sheet> {
  const names = (some: readonly Sheet[]): string => some.map((sheet) => quotedText(sheet.name)).join(", ") || "none";
  const advice = "Choose one of its sheets with --sheet.";
  if (name !== undefined) {
    const named = sheets.find((sheet) => sheet.name.toLowerCase() === name.toLowerCase());
    if (named === undefined) throw new ListProblem(`it has no sheet ${quotedText(name)}, but ${names(sheets)}`, advice);
    return named;
  }
  const visible = sheets.filter(({ isHidden }) => !isHidden);
  if (visible.length === 1) return visible[0] as Sheet;
  const lists: Sheet[] = [];
  for (const sheet of visible) {
    const rows: Row[] = [];
    await sheet.rows(
      (row) => rows.length < SHEET_SAMPLE && rows.push(row),
      () => rows.length === SHEET_SAMPLE,
    );
    if (rate(rows).some((value) => value > 0)) lists.push(sheet);
  }
  if (lists.length === 1) return lists[0] as Sheet;
  throw new ListProblem(
    `it is ambiguous which sheet has the devices: ${names(lists.length > 0 ? lists : sheets)}`,
    advice,
  );
}
