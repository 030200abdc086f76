/** Reads a text of PEM blocks as rows of one cell. Other text is ignored, as RFC 7468 asks, unless it has keys. */
import { hasBinaryData, mixedEncodings, noCertificate } from "../../base/encoding/files/certificate-file.js";
import { type FileObject, objectsOfBlock } from "../../base/encoding/files/der-objects.js";
import { parsePem, pem } from "../../base/encoding/pem.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { isEmptyCrl, keyIn } from "./key-cell.js";
import { keyEvidenceOf } from "./key-evidence.js";
import { ListProblem, MAXIMUM_ROW_LENGTH, type Row } from "./list-source.js";
import { countOf } from "./list-text.js";

const END = /-----END [^\n]*?-----/g;
const HEXADECIMAL = /^(0x)?[0-9a-f]{64,}$/i;
/** Maximum number of characters between the ends of two consecutive PEM blocks. */
const MAXIMUM_STRETCH = 16 * MAXIMUM_ROW_LENGTH;
/** Number of hexadecimal values between blocks that show whether they are keys, or identifiers such as fingerprints. */
const STRAY_SAMPLE = 32;

/** Returns a cell for each object, except for CRLs that revoke nothing. */
export function cellsOf(objects: readonly FileObject[]): string[] {
  return objects
    .filter((one) => !isEmptyCrl(one))
    .map((one) => {
      if (one.kind === "distrusted certificate") throw noCertificate(one);
      return pem(one.kind.toUpperCase(), one.der).trim();
    });
}

export async function readPemRows(texts: AsyncIterable<string>, visit: (row: Row) => void): Promise<void> {
  let [held, lines, blocks] = ["", 0, 0];
  const strays: { readonly line: number; readonly cell: string }[] = [];
  /** Reads text with at most one block, at its end. */
  const read = (text: string): void => {
    let cells: string[];
    try {
      if (hasBinaryData(text)) throw mixedEncodings();
      const objects = parsePem(text).flatMap(objectsOfBlock);
      const isPlain = objects.length === 1 && objects[0]?.kind !== "CRL" && !objects[0]?.isPacked;
      cells = isPlain ? [text.slice(text.indexOf("-----BEGIN "))] : cellsOf(objects);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      const inFile = (_: string, unit: string, number: string): string =>
        `${unit} ${Number(number) + (unit === "line" ? lines : blocks)}`;
      throw new ListProblem(error.message.replace(/\b(line|block) (\d+)/g, inFile), error.advice);
    }
    const begin = text.includes("-----BEGIN ") ? text.indexOf("-----BEGIN ") : text.length;
    const outside = text.slice(0, begin).split("\n");
    for (const [at, line] of outside.entries()) {
      for (const cell of line.split(/[;\t,"]/).map((one) => one.trim()))
        if (strays.length < STRAY_SAMPLE && HEXADECIMAL.test(cell)) strays.push({ line: lines + at + 1, cell });
    }
    if (begin < text.length) blocks++;
    for (const cell of cells) visit({ line: lines + outside.length, cells: [cell] });
    lines += countOf("\n", text);
  };
  for await (const piece of texts) {
    const text = held + piece;
    let from = 0;
    for (const { 0: mark, index } of text.matchAll(END)) read(text.slice(from, (from = index + mark.length)));
    held = text.slice(from);
    if (held.length > MAXIMUM_STRETCH)
      throw new ListProblem(`line ${lines + 1} begins ${MAXIMUM_STRETCH} characters in which no block ends`);
  }
  read(held);
  const stray = strays.find(({ cell }) => keyIn(cell) !== undefined);
  if (stray === undefined || keyEvidenceOf(strays.map(({ cell }) => cell)) === "none") return;
  throw new ListProblem(
    `line ${stray.line} has a key in hexadecimal digits between PEM blocks: use a file for each form`,
  );
}
