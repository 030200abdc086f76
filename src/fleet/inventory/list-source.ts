/** A file with a list of devices, which is read in pieces, and the rows and problems that its readers report. */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";

import { type SwarmkeepError, fileError } from "../../base/runtime/errors.js";

/** Maximum size of a list in bytes, also after decompression: a million rows with a certificate each. */
export const MAXIMUM_LIST = 2 ** 31;
/** Maximum row length in characters. It also bounds the search for a missing closing quotation mark. */
export const MAXIMUM_ROW_LENGTH = 65_536;
export const MAXIMUM_COLUMNS = 1_000;
const PIECE = 65_536;

export interface ListSource {
  /** The file's path, or the name of `content` in messages. */
  readonly path: string;
  /** The buffered content, for input that cannot be read twice, such as a pipe. */
  readonly content?: Uint8Array;
}

export interface Row {
  /** The row's first line in a text file, or its row number in a sheet, starting at 1; 0 in a file without rows. */
  readonly line: number;
  readonly cells: readonly string[];
  /** First and last column, from 0, of each cell that is merged across columns. */
  readonly spans?: readonly { readonly left: number; readonly right: number }[];
}

/** The text of a cell whose formula has no stored result. */
export const NO_RESULT = "#NO RESULT!";

/** Replaces each run of digits by one zero, so that serial numbers of the same series compare equal. */
export const patternOf = (cell = ""): string => cell.replace(/\d+/g, "0");

/** An error in a list. The message begins with the location; the caller adds the file name and error code. */
export class ListProblem extends Error {
  readonly advice: string | undefined;
  readonly details: SwarmkeepError["details"];

  constructor(message: string, advice?: string, details: SwarmkeepError["details"] = {}) {
    super(message);
    this.advice = advice;
    this.details = details;
  }
}

/** Removes spaces and the padding of fixed-width exports, and composes accents. */
export function cleanCell(text: string): string {
  let end = text.length;
  while (end > 0 && (text[end - 1] === "\0" || text[end - 1] === " ")) end--;
  return text.slice(0, end).trim().normalize("NFC");
}

export async function sizeOf({ path, content }: ListSource): Promise<number> {
  const size = content?.length ?? (await sizeOfFile(path));
  if (size > MAXIMUM_LIST) throw new ListProblem(`it has ${size} bytes, above the limit of ${MAXIMUM_LIST}`, SPLIT);
  return size;
}

/** A list is read several times, which a pipe does not allow, and a device need not end. */
async function sizeOfFile(path: string): Promise<number> {
  const stats = await stat(path).catch((error: unknown) => Promise.reject(fileError(path, error)));
  if (stats.isFile() || stats.isDirectory()) return stats.size;
  throw new ListProblem("it is a pipe or a device", "Save the list in a file, or pass its bytes as `content`.");
}

export const SPLIT = "Split the list into several batches, or remove columns.";

export async function* piecesOf({ path, content }: ListSource, length = PIECE): AsyncGenerator<Uint8Array> {
  if (content !== undefined) {
    for (let at = 0; at < content.length; at += length) yield content.subarray(at, at + length);
    return;
  }
  try {
    yield* createReadStream(path, { highWaterMark: length });
  } catch (error) {
    throw fileError(path, error);
  }
}

export async function firstPiece(source: ListSource): Promise<Uint8Array> {
  for await (const piece of piecesOf(source)) return piece;
  return new Uint8Array();
}
