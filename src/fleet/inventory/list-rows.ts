/** Opens a list of any format as rows: CSV, an xlsx workbook, PEM, DER or PKCS#7. */
import { isPem } from "../../base/encoding/pem.js";
import { quotedText } from "../../base/statements/text.js";
import { type BlockReader, bundledAuthorities } from "./bundled-authorities.js";
import { isContainer, readContainerRows } from "./container-rows.js";
import { type RowRating, detectDialect, readCsvRows } from "./csv-rows.js";
import { ListProblem, type ListSource, type Row, firstPiece, patternOf, sizeOf } from "./list-source.js";
import { ASSUMED_ENCODING, detectEncoding, textOf } from "./list-text.js";
import { readPemRows } from "./pem-rows.js";
import type { Sheet } from "./workbook.js";

export interface RowOptions {
  /** A label of the WHATWG Encoding Standard; by default it is detected. */
  readonly encoding?: string | undefined;
  /** The sheet to read. Defaults to the only sheet that contains a list. */
  readonly sheet?: string | undefined;
  /** Receives the fraction of the list that has been read, from 0 to 1. */
  readonly onProgress?: ((share: number) => void) | undefined;
}

export interface ListFormat {
  readonly kind: "csv" | "xlsx" | "pem";
  /** A description for the user, such as `CSV with semicolons, in utf-8`. */
  readonly description: string;
  /** Names of the other sheets of a workbook. */
  readonly unreadSheets?: readonly string[];
  /** Positions of the rows, from 0, that are CAs and not devices. */
  readonly authorities?: ReadonlySet<number>;
}

export interface RowReader {
  /** Scores CSV dialects and sheets. A sheet contains a list if any of its scores is above 0. */
  readonly rate: RowRating;
  /** Whether the reader uses only ASCII cells, so that the exact single-byte encoding is irrelevant. */
  readonly isAscii: boolean;
  /** Whether the reader needs `authorities`, for which a list of certificates is read twice. */
  readonly skipsAuthorities?: boolean;
  /** Returns the receiver of the rows. */
  begin(format: ListFormat): (row: Row) => void;
}

const BLOCK_IN_CELL = /(\S[;\t,|] *|["'])-----BEGIN /;
const SEPARATORS: Readonly<Record<string, string>> = { ",": "commas", ";": "semicolons", "\t": "tabs" };
/** Number of rows sampled from each sheet to choose among sheets. */
const SHEET_SAMPLE = 100;

/** Whether a text is PEM, and not a table with PEM in its cells. */
export const isPlainPem = (text: string): boolean => isPem(text) && !BLOCK_IN_CELL.test(text);

/** @throws ListProblem; SwarmkeepError if the file cannot be read */
export async function readRows(source: ListSource, options: RowOptions, reader: RowReader): Promise<void> {
  const size = await sizeOf(source);
  const first = await firstPiece(source);
  const magic = Buffer.from(first.subarray(0, 4)).toString("latin1");
  if (magic === "PK\x03\x04") return readWorkbook(source, size, options, reader);
  if (magic === "\xd0\xcf\x11\xe0") {
    throw new ListProblem("it is an xls workbook, or has a password", "Save it as xlsx without a password, or as CSV.");
  }
  if (options.sheet !== undefined)
    throw new ListProblem("it is not a workbook, and has no sheets", "Leave out --sheet.");
  if (isContainer(first)) {
    const read: BlockReader = (visit) => readContainerRows(source, size, visit);
    return read(await beginBlocks("DER or PKCS#7", read, reader));
  }
  const encoding = options.encoding ?? (await detectEncoding(source, reader.isAscii));
  let head = "";
  for await (head of textOf(source, encoding, () => undefined)) break;
  const texts = textOf(source, encoding, (bytes) => options.onProgress?.(bytes / size));
  if (isPlainPem(head)) {
    const withoutProgress = textOf(source, encoding, () => undefined);
    return readPemRows(texts, await beginBlocks("PEM", (visit) => readPemRows(withoutProgress, visit), reader));
  }
  const dialect = await detectDialect(head, reader.rate);
  const assumed =
    options.encoding === undefined && encoding === ASSUMED_ENCODING ? " (assumed; --encoding names another)" : "";
  const description = `CSV with ${SEPARATORS[dialect.delimiter] ?? quotedText(dialect.delimiter)}, in ${encoding}${assumed}`;
  return readCsvRows(texts, dialect, reader.begin({ kind: "csv", description }));
}

async function beginBlocks(form: string, read: BlockReader, reader: RowReader): Promise<(row: Row) => void> {
  const authorities = reader.skipsAuthorities ? await bundledAuthorities(read) : new Set<number>();
  const { size } = authorities;
  const rest = size === 0 ? "" : `, without ${size} ${size === 1 ? "certificate of a CA" : "certificates of CAs"}`;
  return reader.begin({ kind: "pem", description: form + rest, authorities });
}

async function readWorkbook(source: ListSource, size: number, options: RowOptions, reader: RowReader): Promise<void> {
  const [{ openWorkbookParts }, { sheetsOf }] = await Promise.all([
    import("./workbook-parts.js"),
    import("./workbook.js"),
  ]);
  const parts = await openWorkbookParts(source, size);
  try {
    const sheets = await sheetsOf(parts);
    const sheet = await chosenSheet(sheets, options.sheet, reader.rate);
    const unreadSheets = sheets.filter((other) => other !== sheet).map(({ name }) => name);
    const description = `xlsx, sheet ${quotedText(sheet.name)}`;
    await sheet.rows(reader.begin({ kind: "xlsx", description, unreadSheets }), options.onProgress);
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
  const samples = new Map<Sheet, Row[]>();
  for (const sheet of visible) samples.set(sheet, await sheet.firstRows(SHEET_SAMPLE));
  const rowsOf = (sheet: Sheet): Row[] => samples.get(sheet) ?? [];
  const used = visible.filter((sheet) => rowsOf(sheet).length > 0);
  const lists = used.length === 1 ? used : used.filter((sheet) => rate(rowsOf(sheet)).some((value) => value > 0));
  const [list] = lists;
  if (list === undefined || lists.length > 1) {
    throw new ListProblem(`it is ambiguous which sheet has the devices: ${names(list ? lists : sheets)}`, advice);
  }
  for (const other of used.filter((sheet) => sheet !== list)) {
    const row = rowsOf(other).find((one) => resembles(one, rowsOf(list).at(-1) as Row));
    if (row === undefined) continue;
    throw new ListProblem(
      `row ${row.line} of the sheet ${names([other])} seems to continue the sheet ${names([list])} without a heading`,
      "Move all devices to one sheet, or read only one sheet with --sheet.",
    );
  }
  return list;
}

/** Whether a row has a value of the same pattern or length in the first column in which a device has digits. */
function resembles({ cells }: Row, device: Row): boolean {
  const column = device.cells.findIndex((cell) => /\d/.test(cell));
  const [cell = "", model = ""] = [cells[column], device.cells[column]];
  return /\d/.test(cell) && (patternOf(cell) === patternOf(model) || cell.length === model.length);
}
