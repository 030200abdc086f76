/** Reads the rows of the file of join tokens, some at a time. */
import { isUtf8 } from "node:buffer";

import { type RowRating, cellOf, detectDialect, stepsOfCsv } from "../../fleet/inventory/csv-rows.js";
import { ListProblem, MAXIMUM_ROW_LENGTH, type Row, firstPiece, piecesOf } from "../../fleet/inventory/list-source.js";
import { ASSUMED_ENCODING, countOf, detectEncoding, textOf } from "../../fleet/inventory/list-text.js";
import { BYTE_ORDER_MARK } from "./listing.js";

export interface RowSource {
  /** Reads the file from its beginning. @throws ListProblem, file errors */
  pages(): AsyncIterable<readonly Row[]> | Iterable<readonly Row[]>;
  /** Yields the bytes after the byte order mark. Set only if further rows can follow them as they are. */
  readonly bytes?: () => AsyncIterable<Uint8Array>;
  /** Whether the file is not Unicode, so that its encoding was guessed. */
  readonly isGuessed: boolean;
}

export const NO_ROWS: RowSource = { pages: () => [], isGuessed: false };

/** Ends the reading of `writtenRows`. */
export class OtherForm extends Error {}

const MARK = Buffer.from(BYTE_ORDER_MARK);
const PIECE = 1 << 18;

/**
 * Reads the form that this program writes: UTF-8, commas, CRLF, and quotation marks around every value. The parser for
 * all dialects takes many times as long. Its `pages` throw `OtherForm` at any deviation.
 */
export function writtenRows(path: string): RowSource {
  async function* bytes(): AsyncGenerator<Uint8Array> {
    let isFirst = true;
    for await (const piece of piecesOf({ path }, PIECE)) {
      yield isFirst && MARK.equals(piece.subarray(0, MARK.length)) ? piece.subarray(MARK.length) : piece;
      isFirst = false;
    }
  }
  async function* pages(): AsyncGenerator<Row[]> {
    // The first form, which tokens have, needs no cleaning.
    const cell = /(?:"([\w.]+)"|"([^"\r]*(?:""[^"\r]*)*)")?(,|\r\n)/y;
    let [rest, line] = [Buffer.alloc(0), 1];
    for await (const piece of bytes()) {
      const all = Buffer.concat([rest, piece]);
      const last = all.lastIndexOf("\r\n");
      const lines = all.subarray(0, last === -1 ? 0 : last + 2);
      rest = all.subarray(lines.length);
      if (rest.length > 4 * MAXIMUM_ROW_LENGTH || !isUtf8(lines)) throw new OtherForm();
      const [text, rows] = [lines.toString(), [] as Row[]];
      let cells: string[] = [];
      for (cell.lastIndex = 0; cell.lastIndex < text.length;) {
        const [, plain, value = "", end] = cell.exec(text) ?? [];
        if (end === undefined) throw new OtherForm();
        cells.push(plain ?? cellOf(value.replaceAll('""', '"')));
        if (end === ",") continue;
        if (cells.some((one) => one !== "")) rows.push({ line, cells });
        line += cells.reduce((sum, one) => sum + countOf("\n", one), 1);
        cells = [];
      }
      yield rows;
    }
    if (rest.length > 0) throw new OtherForm();
  }
  return { pages, bytes, isGuessed: false };
}

/** Reads CSV in any dialect and encoding that a spreadsheet saves. @throws ListProblem, file errors */
export async function savedRows(path: string, rate: RowRating): Promise<RowSource> {
  if (Buffer.from(await firstPiece({ path })).toString("latin1", 0, 4) === "PK\x03\x04")
    throw new ListProblem("it is a workbook");
  const encoding = await detectEncoding({ path }, false);
  const texts = (): AsyncGenerator<string> => textOf({ path }, encoding, () => undefined);
  let head = "";
  for await (head of texts()) break;
  const dialect = await detectDialect(head, rate);
  async function* pages(): AsyncGenerator<Row[]> {
    const rows: Row[] = [];
    for await (const _ of stepsOfCsv(texts(), dialect, (row) => rows.push(row))) yield rows.splice(0);
  }
  return { pages, isGuessed: encoding === ASSUMED_ENCODING };
}
