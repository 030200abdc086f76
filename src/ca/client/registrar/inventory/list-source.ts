/** A file with a list of devices, which is read in pieces, and the rows and problems that its readers report. */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";

import { fileError } from "../../../../base/runtime/errors.js";

/** Bytes of a list, also after unpacking: a million rows with a certificate each. */
export const MAXIMUM_LIST = 2 ** 31;
/** Characters of a row. Also ends the search for a quotation mark that is never closed. */
export const MAXIMUM_ROW_LENGTH = 65_536;
export const MAXIMUM_COLUMNS = 1_000;
const PIECE = 65_536;

export interface ListSource {
  /** The file's path, or the name of `content` in messages. */
  readonly path: string;
  /** For input that cannot be read twice, such as a pipe. */
  readonly content?: Uint8Array;
}

export interface Row {
  /** Its first line in a text, or its number in a sheet, from 1. */
  readonly line: number;
  readonly cells: readonly string[];
}

/** A fault of a list. The message begins with its place; the caller adds the file's name and the error's code. */
export class ListProblem extends Error {
  readonly advice: string | undefined;

  constructor(message: string, advice?: string) {
    super(message);
    this.advice = advice;
  }
}

/** Removes spaces and the padding of fixed-width exports, and composes accents. */
export function cleanCell(text: string): string {
  let end = text.length;
  while (end > 0 && (text[end - 1] === "\0" || text[end - 1] === " ")) end--;
  return text.slice(0, end).trim().normalize("NFC");
}

export async function sizeOf({ path, content }: ListSource): Promise<number> {
  const size =
    content?.length ?? (await stat(path).catch((error: unknown) => Promise.reject(fileError(path, error)))).size;
  if (size > MAXIMUM_LIST) throw new ListProblem(`it has ${size} bytes, above the limit of ${MAXIMUM_LIST}`, SPLIT);
  return size;
}

export const SPLIT = "Split the list into several batches, or remove columns.";

export async function* piecesOf({ path, content }: ListSource): AsyncGenerator<Uint8Array> {
  if (content !== undefined) {
    for (let at = 0; at < content.length; at += PIECE) yield content.subarray(at, at + PIECE);
    return;
  }
  try {
    yield* createReadStream(path, { highWaterMark: PIECE });
  } catch (error) {
    throw fileError(path, error);
  }
}

export async function firstPiece(source: ListSource): Promise<Uint8Array> {
  for await (const piece of piecesOf(source)) return piece;
  return new Uint8Array();
}
