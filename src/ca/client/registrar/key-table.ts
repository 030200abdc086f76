/**
 * Reads a list or table (CSV) with one public key in each row. A row's position is its device's index, so every row is
 * read or refused by its line. Only empty rows, comments, the heading and the titles above it are no devices.
 */
import { p256 } from "@noble/curves/nist.js";
import { hexToBytes } from "@noble/hashes/utils.js";

import type { DeviceKey } from "../../../base/encoding/cose-key.js";
import { isEd25519Key } from "../../../base/crypto/points.js";
import { KEY_TYPE } from "../../../base/statements/cose.js";
import { CsvError, parse } from "./csv.js";

interface Row {
  /** The row's first line, from 1. */
  readonly line: number;
  readonly cells: readonly string[];
}

export interface KeyTableReader {
  /** Receives each key, in the order of the rows. */
  take(key: DeviceKey, line: number): void;
  /** Returns the error for a problem, which begins with its line. */
  refusal(problem: string): Error;
}

/** Also ends the search for a quotation mark that is never closed. */
const MAXIMUM_ROW_LENGTH = 65_536;
/** Rows above the first key. */
const MAXIMUM_TITLES = 1_000;

/** A key that a spreadsheet converted to a number. */
const ROUNDED = /^[0-9]+([.,][0-9]+)?E\+[0-9]+$/i;
const BASE64_KEY = /^[A-Za-z0-9+/_-]{43,}={0,2}$/;
const KEY_DIGITS = /[0-9a-f]{64}/i;
const NAMES_KEY = /key|pub|ed25519|p-?256|schl(ü|ue)ssel|clé|clave|chiave|chave|sleutel|\bcsr\b|\bpem\b|ключ|鍵|钥/iu;
/** A name that is no remark, so that its row is the heading even beside names with digits, such as `eui64`. */
const ONLY_NAMES_KEY = /^((device|identity|public|pub)[ _-]?){0,2}key([ _-]?hex)?$/i;
/** Stand-ins for a missing key: only punctuation, an error of a spreadsheet, or a remark such as `no key yet`. */
const STANDS_IN = /^[^\p{L}]*$|^#\S|\b(n\/?a|no|not|none|null|missing|unknown|pending|lost|later|todo|tb[ad]|kein)\b/iu;

export function readKeyTable(text: string, reader: KeyTableReader): void {
  const refuse = ({ line }: Row, problem: string): Error => reader.refusal(`line ${line} ${problem}`);
  const above: Row[] = [];
  let first: (Row & { readonly column: number }) | undefined;
  forEachRow(text, reader, (row) => {
    const { cells } = row;
    if (cells.some((cell) => /[\r\n]/.test(cell) && KEY_DIGITS.test(cell))) {
      throw refuse(row, "has a quotation mark that encloses keys of other lines");
    }
    if (/^#(\s|[0-9a-f]{64}|0x)/i.test(cells[0] ?? "") && cells.some((cell) => KEY_DIGITS.test(cell))) {
      throw refuse(row, "has a key in a comment: delete the line, or remove its # to include the device");
    }
    const found = cells.map(keyOf);
    const column = found.findIndex((key) => key !== undefined);
    if (column !== found.findLastIndex((key) => key !== undefined)) {
      throw refuse(row, "has several columns that could be the key");
    }
    if (column === -1) {
      if (first === undefined) {
        if (above.push(row) <= MAXIMUM_TITLES) return;
        const damaged = above.find(hasDamagedKey);
        throw damaged ? refuse(damaged, problemOf(damaged)) : refuse(row, "has no key, nor has any line above it");
      }
      if (isComment(row, first)) return;
      throw refuse(row, problemOf(row, first.column));
    }
    if (first === undefined) {
      first = { ...row, column };
      const device = deviceAbove(above, first);
      if (device !== undefined) throw refuse(device, `${problemOf(device, column)}${headingAdvice(device, above)}`);
    } else if (column !== first.column && cells.length - column !== first.cells.length - first.column) {
      // Another value of 32 bytes, such as a hash, in a row whose key is missing.
      throw refuse(row, `has a key in column ${column + 1}, but line ${first.line} in column ${first.column + 1}`);
    }
    reader.take(found[column] as DeviceKey, row.line);
  });
  const damaged = first === undefined ? above.find(hasDamagedKey) : undefined;
  if (damaged !== undefined) throw refuse(damaged, problemOf(damaged));
}

/** Returns the first line, from 1, of which a cell is a key. */
export function lineWithKey(text: string): number | undefined {
  const hasKey = (line: string): boolean => line.split(/[;\t,"]/).some((cell) => keyOf(cell.trim()) !== undefined);
  const position = text.split(/\r\n?|\n/).findIndex(hasKey);
  return position === -1 ? undefined : position + 1;
}

/** Calls `visit` for each row that has a value. */
function forEachRow(text: string, reader: KeyTableReader, visit: (row: Row) => void): void {
  let line = 1;
  try {
    parse(text.replace(/\r\n?/g, "\n"), {
      delimiter: delimiterOf(text),
      record_delimiter: "\n",
      relax_column_count: true,
      relax_quotes: true,
      max_record_size: MAXIMUM_ROW_LENGTH,
      on_record: (record: string[], { lines }) => {
        // Spreadsheets keep digits as text in the form ="0123".
        const cells = record.map((cell) => cell.trim().replace(/^=?"\s*(.*?)\s*"$/, "$1"));
        if (cells.some((cell) => cell !== "")) visit({ line, cells });
        line = lines + 1;
        return null;
      },
    });
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    const isLong = error.code === "CSV_MAX_RECORD_SIZE";
    const length = isLong ? `has more than ${MAXIMUM_ROW_LENGTH} characters, or ` : "";
    throw reader.refusal(`line ${line} ${length}has a quotation mark that is not closed`);
  }
}

/** Returns the separator beside the first key: names and titles may contain the others. */
function delimiterOf(text: string): string {
  const key = /[0-9a-f]{64,}/i.exec(text);
  if (key === null) return /[;\t,]/.exec(text)?.[0] ?? ",";
  const before = /([;\t,])[ ="]*(0x)?$/.exec(text.slice(Math.max(0, key.index - 16), key.index));
  const end = key.index + key[0].length;
  return (before ?? /^(?:\s*")?[ "]*([;\t,])/.exec(text.slice(end, end + 256)))?.[1] ?? ",";
}

/** Returns whether a row without a key is a comment. `#17` may be a serial number, and `#N/A` a spreadsheet's error. */
function isComment({ cells }: Row, device: Row): boolean {
  const [start = ""] = cells;
  if (device.cells.length === 1) return /^#(\s|#|$|\p{L}.*\p{Ll})/u.test(start);
  return /^#(\s|#|$)/.test(start) && filled(cells) < Math.max(2, filled(device.cells) - 1);
}

/** Returns the first of the rows above the first key that may be a device: any but the heading and titles above it. */
function deviceAbove(above: readonly Row[], first: Row & { readonly column: number }): Row | undefined {
  const { column } = first;
  const rows = above.filter((row) => !isComment(row, first) && row.cells[0]?.startsWith("sep=") !== true);
  const damaged = rows.find(hasDamagedKey);
  if (damaged !== undefined) return damaged;
  const isTitle = ({ cells }: Row): boolean => filled(cells) === 1 && cells[0] !== "";
  const isName = ({ cells }: Row): boolean => !STANDS_IN.test(cells[column] ?? "");
  // A serial number or address has digits, and the name of its column has none.
  const numbered = first.cells.flatMap((cell, i) => (i !== column && /\d/.test(cell) ? [i] : []));
  const namesNumbers = ({ cells }: Row): boolean => numbered.every((i) => !/\d/.test(cells[i] ?? ""));
  const isHeading = (row: Row): boolean => {
    const name = row.cells[column] ?? "";
    return ONLY_NAMES_KEY.test(name) || (isName(row) && NAMES_KEY.test(name) && namesNumbers(row));
  };
  const heading = rows.findIndex((row) => !isTitle(row) && isHeading(row));
  if (heading !== -1) return rows[heading + 1];
  const last = rows.at(-1);
  if (last === undefined || (isHeading(last) && (column === 0 || !isTitle(last)))) return undefined;
  // A heading in other words counts only if it cannot be a device, and nothing above it can be a heading.
  const isOtherHeading = isName(last) && numbered.length > 0 && namesNumbers(last) && rows.slice(0, -1).every(isTitle);
  return isOtherHeading ? undefined : last;
}

function headingAdvice(row: Row, above: readonly Row[]): string {
  return row === above[0] && !hasDamagedKey(row) ? '; if it is the heading, name the column "key"' : "";
}

function filled(cells: readonly string[]): number {
  return cells.filter((cell) => cell !== "").length;
}

function hasDamagedKey({ cells }: Row): boolean {
  return cells.some((cell) => /[0-9a-f]{24}/i.test(cell) || ROUNDED.test(cell) || BASE64_KEY.test(cell));
}

function keyOf(cell: string): DeviceKey | undefined {
  if (!/^(0x)?([0-9a-fA-F]{64}|[0-9a-fA-F]{66})$/.test(cell)) return undefined;
  const bytes = hexToBytes(cell.replace(/^0x/, ""));
  if (bytes.length === 32) return isEd25519Key(bytes) ? { type: KEY_TYPE.ed25519, bytes } : undefined;
  return p256.utils.isValidPublicKey(bytes) ? { type: KEY_TYPE.p256, bytes } : undefined;
}

/** @param column that of the key in other rows, if it is known */
function problemOf({ cells }: Row, column?: number): string {
  if (cells.some((cell) => ROUNDED.test(cell))) {
    return "has a key that a spreadsheet converted to a number: format that column as text";
  }
  const longest = cells.reduce((one, other) => (other.length > one.length ? other : one));
  const value = cells[column ?? -1] ?? longest;
  const digits = value.replace(/^0x/, "");
  if (value === "") return `has no key in column ${(column ?? 0) + 1}`;
  if (!/^[0-9a-fA-F]{24,}$/.test(digits)) {
    const isBase64 = BASE64_KEY.test(value) && !/[0-9a-f]{24}/i.test(value);
    return `has no key in hexadecimal digits, but ${isBase64 ? "base64: " : ""}${JSON.stringify(value.slice(0, 40))}`;
  }
  if (digits.length === 130 && digits.startsWith("04")) {
    return "has an uncompressed point (130 digits); a P-256 key is read in its compressed form (66) or as PEM";
  }
  if (digits.length !== 64 && digits.length !== 66) {
    return `has ${digits.length} digits; a key has 64 (Ed25519) or 66 (P-256)`;
  }
  return `has ${digits.length} digits that are not a point of ${digits.length === 64 ? "Ed25519" : "P-256"}`;
}
