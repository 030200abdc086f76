/**
 * Merged cells of a sheet (ECMA-376, part 1, section 18.3.1.55). The file stores their value only in the top left cell.
 */
import { ListProblem, MAXIMUM_COLUMNS, type Row } from "./list-source.js";
import type { WorkbookParts } from "./workbook-parts.js";

const MAXIMUM_RANGES = 1_000_000;

/** Rows count from 1, and columns from 0. Both ends are included. */
interface Range {
  readonly top: number;
  readonly bottom: number;
  readonly left: number;
  readonly right: number;
}

/** Returns the position, from 0, of a column such as `AB`. */
export const columnOfLetters = (letters: string): number =>
  [...letters].reduce((sum, one) => 26 * sum + one.charCodeAt(0) - 64, 0) - 1;

/** A sheet lists its merged ranges after its rows, so they take a pass of their own. */
async function readRanges(parts: WorkbookParts, path: string): Promise<Range[]> {
  const ranges: Range[] = [];
  await parts.read(path, {
    open(element, attribute) {
      if (element !== "mergeCell") return;
      const [, left, top, right, bottom] = /^([A-Z]{1,3})(\d+):([A-Z]{1,3})(\d+)$/.exec(attribute("ref") ?? "") ?? [];
      if (left === undefined || right === undefined || columnOfLetters(left) >= MAXIMUM_COLUMNS) return;
      const range = {
        top: Number(top),
        bottom: Number(bottom),
        left: columnOfLetters(left),
        right: columnOfLetters(right),
      };
      if (ranges.push(range) <= MAXIMUM_RANGES) return;
      throw new ListProblem(`it has more than ${MAXIMUM_RANGES} merged cells`, "Unmerge and fill them.");
    },
  });
  return ranges;
}

/**
 * Returns a function that takes the rows of a sheet in order, and repeats each merged value in the rows that it covers.
 * @param count receives the characters that a row gains, and throws above a limit
 */
export async function mergedCellFiller(
  parts: WorkbookParts,
  path: string,
  count: (characters: number, line: number) => void,
): Promise<(row: Row) => Row> {
  const waiting = (await readRanges(parts, path)).sort((one, other) => other.top - one.top);
  const open = new Map<number, Range & { readonly value: string }>();
  return (row) => {
    while ((waiting.at(-1)?.top ?? Infinity) <= row.line) {
      const range = waiting.pop() as Range;
      const value = range.top === row.line ? row.cells[range.left] : undefined;
      if (value) open.set(range.left, { ...range, value });
    }
    for (const [column, { bottom }] of open) if (bottom < row.line) open.delete(column);
    if (open.size === 0) return row;
    const cells = [...row.cells];
    for (const { left, value } of open.values()) {
      count(value.length, row.line);
      while (cells.length < left) cells.push("");
      cells[left] = value;
    }
    return { line: row.line, cells, spans: [...open.values()].filter(({ left, right }) => right > left) };
  };
}
