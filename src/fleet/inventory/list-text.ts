/** Decodes a list that is text, in pieces. */
import { TextDecoder } from "node:util";

import { systemCode } from "../../base/runtime/errors.js";
import { encodingOf, quotedText } from "../../base/statements/text.js";
import { ListProblem, type ListSource, firstPiece, piecesOf } from "./list-source.js";

export const ASSUMED_ENCODING = "windows-1252";
const NAME_IT =
  "Save the file as UTF-8, or name its encoding with --encoding, such as windows-1250, windows-1251, gbk, shift_jis or euc-kr.";

/**
 * Bytes that are unlikely in a Western text in windows-1252: three above ASCII in a row, two that touch no Latin
 * letter, and those that are unassigned or rare there but begin characters in Shift JIS.
 */
const NOT_WESTERN =
  /[\x80-\xff]{3}|(?<![a-z])[\x80-\xff]{2}(?![a-z])|[\x81-\x83\x86-\x89\x8b\x8d\x8f\x90\x98\x9b\x9d]/i;

/**
 * Returns the encoding of a text: Unicode, or else windows-1252 if the text looks Western.
 * @param isAscii whether only its ASCII matters, so that any encoding with single bytes will do
 */
export async function detectEncoding(source: ListSource, isAscii: boolean): Promise<string> {
  const head = await firstPiece(source);
  if (head.length >= 4 && ((head[0] === 0 && head[1] === 0) || (head[2] === 0 && head[3] === 0))) {
    throw new ListProblem("it is in UTF-32, or is not text", "Save the list as CSV in UTF-8, or as xlsx.");
  }
  const unicode = encodingOf(head);
  if (unicode !== "utf-8" || (head[0] === 0xef && head[1] === 0xbb) || (await isUtf8(source))) return unicode;
  if (isAscii) return ASSUMED_ENCODING;
  let line = 1;
  for await (const piece of piecesOf(source)) {
    const bytes = Buffer.from(piece).toString("latin1");
    const found = NOT_WESTERN.exec(bytes);
    line += countOf("\n", bytes.slice(0, found?.index));
    if (found !== null) throw new ListProblem(`line ${line} is not UTF-8, and its encoding is ambiguous`, NAME_IT);
  }
  return ASSUMED_ENCODING;
}

async function isUtf8(source: ListSource): Promise<boolean> {
  const decoder = new TextDecoder("utf-8", { fatal: true });
  try {
    for await (const piece of piecesOf(source)) decoder.decode(piece, { stream: true });
    decoder.decode();
    return true;
  } catch (error) {
    if (systemCode(error) === "ERR_ENCODING_INVALID_ENCODED_DATA") return false;
    throw error;
  }
}

export function countOf(character: string, text: string): number {
  let count = 0;
  for (let at = text.indexOf(character); at !== -1; at = text.indexOf(character, at + 1)) count++;
  return count;
}

/**
 * Yields the text without a byte order mark, with LF for each kind of line end.
 * @param onRead receives the number of bytes read so far
 */
export async function* textOf(
  source: ListSource,
  encoding: string,
  onRead: (bytes: number) => void,
): AsyncGenerator<string> {
  const decoder = decoderOf(encoding);
  let [read, held] = [0, ""];
  for await (const piece of piecesOf(source)) {
    const text = held + decoder.decode(piece, { stream: true });
    held = text.endsWith("\r") ? "\r" : "";
    yield text.slice(0, text.length - held.length).replace(/\r\n?/g, "\n");
    onRead((read += piece.length));
  }
  yield (held && "\n") + decoder.decode();
}

function decoderOf(encoding: string): TextDecoder {
  try {
    return new TextDecoder(encoding);
  } catch {
    throw new ListProblem(`the encoding ${quotedText(encoding)} is unknown`, NAME_IT);
  }
}
