/** Reads a text of PEM blocks as rows of one cell. Other text is ignored, as RFC 7468 asks, unless it has a key. */
import { parsePem } from "../../base/encoding/pem.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { keyIn } from "./key-cell.js";
import { ListProblem, MAXIMUM_ROW_LENGTH, type Row } from "./list-source.js";
import { countOf } from "./list-text.js";

const END = /-----END [^\n]*?-----/g;
/** Maximum number of characters between the ends of two consecutive PEM blocks. */
const MAXIMUM_STRETCH = 16 * MAXIMUM_ROW_LENGTH;

export async function readPemRows(texts: AsyncIterable<string>, visit: (row: Row) => void): Promise<void> {
  let [held, lines, blocks] = ["", 0, 0];
  /** Reads text with at most one block, at its end. */
  const read = (text: string): void => {
    try {
      parsePem(text);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      const inFile = (_: string, unit: string, number: string): string =>
        `${unit} ${Number(number) + (unit === "line" ? lines : blocks)}`;
      throw new ListProblem(error.message.replace(/\b(line|block) (\d+)/g, inFile), error.advice);
    }
    const begin = text.includes("-----BEGIN ") ? text.indexOf("-----BEGIN ") : text.length;
    const outside = text.slice(0, begin).split("\n");
    const stray = outside.findIndex((line) => line.split(/[;\t,"]/).some(isHexadecimalKey));
    if (stray !== -1) {
      throw new ListProblem(
        `line ${lines + stray + 1} has a key in hexadecimal digits between PEM blocks: use a file for each form`,
      );
    }
    if (begin < text.length) {
      blocks++;
      visit({ line: lines + outside.length, cells: [text.slice(begin)] });
    }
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
}

function isHexadecimalKey(cell: string): boolean {
  return /^(0x)?[0-9a-f]{64,}$/i.test(cell.trim()) && keyIn(cell.trim()) !== undefined;
}
