/**
 * Finds the first device row of a table. A row's position determines its device's index, so a device must never be
 * skipped as a title or heading. An ambiguous row is treated as a device, and rejected if it is invalid.
 */
import { ROLES, cellularColumn, certaintyOf, isSameHeading, mentionsKey, namesOther } from "./headings.js";
import { keyIn, looksDamaged, looksLikeKey } from "./key-cell.js";
import { keyEvidenceOf } from "./key-evidence.js";
import { macAddressOf } from "./labels.js";
import { ListProblem, type Row, patternOf } from "./list-source.js";

/** Stand-ins for a missing key: only punctuation, an error of a spreadsheet, or a remark such as `no key yet`. */
const STANDS_IN = /^[^\p{L}]*$|^#\S|\b(n\/?a|no|not|none|null|missing|unknown|pending|lost|later|todo|tb[ad]|kein)\b/iu;
/** Number of rows that are searched for known column headings. */
const MAXIMUM_TITLES = 50;

export interface TableStart {
  readonly heading: Row | undefined;
  /** Position of the first row after the titles and the heading. */
  readonly from: number;
}

export const hasDigit = (cell: string): boolean => /\d/.test(cell);

const isWords = ({ cells }: Row): boolean => !cells.some(hasDigit);

export const filled = (cells: readonly string[]): number => cells.filter((cell) => cell !== "").length;

/** Whether a cell is a MAC address with separators; twelve plain digits may be anything. */
export const looksLikeMac = (cell: string): boolean =>
  cell.length < 24 && /[:.-].*[:.-]/.test(cell) && /[:a-f]/i.test(cell) && macAddressOf(cell) !== undefined;

const looksLikeDevice = ({ cells }: Row): boolean => cells.some((cell) => looksLikeKey(cell) || looksLikeMac(cell));

/** Returns whether a row without a key is a comment. `#17` may be a serial number, and `#N/A` a spreadsheet's error. */
export function isComment({ cells }: Row, device: Row): boolean {
  const [start = ""] = cells;
  if (device.cells.length === 1) return /^#(\s|#|$|\p{L}.*\p{Ll})/u.test(start);
  return /^#(\s|#|$)/.test(start) && filled(cells) < Math.max(2, filled(device.cells) - 1);
}

/**
 * Returns the row above the first device that has the most recognised headings, such as "serial" or "public key".
 * @param given headings that the user has named
 */
function namedHeading(rows: readonly Row[], given: readonly string[]): { at: number; names: number } {
  let best = { at: -1, names: 0, width: 0 };
  for (const [at, row] of rows.slice(0, MAXIMUM_TITLES).entries()) {
    if (looksLikeDevice(row)) break;
    const { cells } = row;
    const roles =
      ROLES.filter((role) => cells.some((cell) => certaintyOf(role, cell) > 0))
        // Give "Name" half the weight, since titles and notes contain that word too.
        .reduce((sum, role) => sum + (role === "name" ? 0.5 : 1), 0) +
      given.filter((name) => cells.some((cell) => isSameHeading(cell, name))).length;
    const names = roles < 1 && cellularColumn(cells) !== undefined ? 1 : roles;
    const width = filled(cells);
    // On a tie, prefer the wider row: titles fill fewer cells than the heading.
    if (names > best.names || (names > 0 && names === best.names && width > best.width)) best = { at, names, width };
  }
  return best;
}

/** Rates rows as a list of devices: by the rows with a key or a MAC address, then by the names in the heading. */
export function rateAsDevices(rows: readonly Row[], given: readonly string[]): number[] {
  return [rows.filter(looksLikeDevice).length, Math.floor(namedHeading(rows, given).names)];
}

/**
 * @param rows the first rows of a table
 * @param numbered the column that the user has chosen for a label by its number
 * @param isCaExport whether denied requests may stand between the heading and the first certificate
 * @throws ListProblem if it is unclear whether the first row is a device
 */
export function findStart(
  rows: readonly Row[],
  given: readonly string[],
  numbered: number | undefined,
  place: (row: Row) => string,
  isCaExport = false,
): TableStart {
  const named = namedHeading(rows, given);
  const heading = rows[named.at];
  const { at, column } = firstKey(rows, heading);
  const first = rows[at];
  if (
    heading !== undefined &&
    (first === undefined || named.names > 1 || certaintyOf("key", heading.cells[column] ?? "") > 0)
  ) {
    return { heading, from: named.at + 1 };
  }
  if (first !== undefined) return startAbove(rows.slice(0, at), first, column, isCaExport);
  const device = rows.findIndex((row) => looksLikeDevice(row) || row.cells.some(looksDamaged));
  const above = rows[device - 1];
  if (device === 0) return { heading: undefined, from: 0 };
  if (device === 1 && above !== undefined && isWords(above) && filled(above.cells) >= filled(rows[1]?.cells ?? [])) {
    return { heading: above, from: 1 };
  }
  const start = device === -1 ? startOfLabels(rows, numbered) : undefined;
  if (start !== undefined) return start;
  throw noRoles(place(rows[0] as Row));
}

export function noRoles(place: string): ListProblem {
  return new ListProblem(
    `${place} has no key, and no heading names a column of keys, serial numbers, MAC addresses or names`,
    "Begin the list with a heading such as `serial,mac,name,key`, or name its headings: --column serial=HEADING. Without a heading, give the number: --column serial=1.",
  );
}

/** Finds the first key, outside the columns of identifiers that are valid keys by chance. Both are -1 without one. */
function firstKey(rows: readonly Row[], heading: Row | undefined): { at: number; column: number } {
  const ofIdentifiers = new Set<number>();
  for (const [at, { cells }] of rows.entries()) {
    for (const [column, cell] of cells.entries()) {
      if (ofIdentifiers.has(column) || keyIn(cell) === undefined) continue;
      const isNamedOtherwise = rows
        .slice(0, at)
        .some(
          (row) =>
            (row === heading || (row === rows[at - 1] && isWords(row))) && namesOther("key", row.cells[column] ?? ""),
        );
      if (!isNamedOtherwise && keyEvidenceOf(rows.map((row) => row.cells[column] ?? "")) !== "none")
        return { at, column };
      ofIdentifiers.add(column);
    }
  }
  return { at: -1, column: -1 };
}

/**
 * Finds the first device in a table without keys or known headings: a bare list of serial numbers, or a table in which
 * the user has chosen a column by number.
 */
function startOfLabels(rows: readonly Row[], numbered: number | undefined): TableStart | undefined {
  const listed = rows.filter((row) => !isComment(row, rows.at(-1) as Row));
  const values = listed.map(({ cells }) =>
    numbered === undefined ? cells.filter((cell) => cell !== "").join() : (cells[numbered] ?? ""),
  );
  const [first = "", ...others] = values;
  if (numbered === undefined && !values.every((value) => /^[\p{L}\p{N}._/#:-]+$/u.test(value))) return undefined;
  if (hasDigit(first)) {
    // Above a uniform series, a value such as `Column1` may be a heading.
    const series = new Set(others.map((value) => patternOf(value)));
    const lengths = new Set(others.map(({ length }) => length));
    const isUniform = series.size === 1 || (lengths.size === 1 && !lengths.has(first.length));
    const standsOut = others.length > 1 && isUniform && !series.has(patternOf(first));
    return standsOut ? undefined : { heading: undefined, from: 0 };
  }
  const isHeading = numbered !== undefined && looksLikeHeading(listed, numbered);
  return isHeading ? { heading: listed[0], from: rows.indexOf(listed[0] as Row) + 1 } : undefined;
}

/** Whether the first row has only words, while all later rows have digits in the column that identifies devices. */
export function looksLikeHeading([first, ...others]: readonly Row[], column: number): boolean {
  if (first === undefined || others.length === 0 || first.cells.some(hasDigit)) return false;
  // A random serial number can lack digits by chance.
  const own = first.cells[column] ?? "";
  const fitsSeries = /^([A-Z]+|[a-f]+)$/.test(own) && others.every(({ cells }) => cells[column]?.length === own.length);
  return !fitsSeries && others.every(({ cells }) => hasDigit(cells[column] ?? ""));
}

/** Finds the first device from the rows above the first key, for tables whose headings are not recognised. */
function startAbove(above: readonly Row[], first: Row, column: number, isCaExport: boolean): TableStart {
  const rows = above.filter((row) => !isComment(row, first));
  const start = (heading: Row | undefined, device: Row | undefined): TableStart => ({
    heading,
    from: device === undefined ? above.length : above.indexOf(device),
  });
  const isTitle = ({ cells }: Row): boolean => filled(cells) === 1 && cells[0] !== "";
  const isName = ({ cells }: Row): boolean => !STANDS_IN.test(cells[column] ?? "");
  // A serial number or address has digits, and the name of its column has none.
  const numbered = first.cells.flatMap((cell, i) => (i !== column && /\d/.test(cell) ? [i] : []));
  const namesNumbers = ({ cells }: Row): boolean => numbered.every((i) => !/\d/.test(cells[i] ?? ""));
  const namesKey = (cell: string): boolean => mentionsKey(cell) || (isCaExport && /[cz]ert/i.test(cell));
  const isHeading = (row: Row): boolean => isName(row) && namesKey(row.cells[column] ?? "") && namesNumbers(row);
  const damaged = rows.findIndex(({ cells }) => cells.some(looksDamaged));
  const heading = rows.findIndex((row) => !isTitle(row) && isHeading(row));
  if (heading !== -1 && (damaged === -1 || heading < damaged)) return start(rows[heading], rows[heading + 1]);
  const last = damaged === -1 ? rows.at(-1) : rows[damaged - 1];
  const next = rows[damaged];
  if (last === undefined || (isHeading(last) && (column === 0 || !isTitle(last)))) return start(last, next);
  // Accept an unrecognised heading only if the row cannot be a device, and no row above it can be a heading.
  const isAlone = rows.slice(0, rows.indexOf(last)).every(isTitle);
  return isName(last) && numbered.length > 0 && namesNumbers(last) && isAlone
    ? start(last, next)
    : start(undefined, last);
}
