/**
 * Checks and writes the file of join tokens. Users keep it in spreadsheets, so it is read like a list of devices, and
 * their further rows and columns stay (docs/protocol/device-lists.md, "The file of tokens"). Only its serial numbers
 * stay in memory.
 */
import { stat } from "node:fs/promises";

import { SwarmkeepError, fileError } from "../../base/runtime/errors.js";
import { keyFileExists } from "../../base/runtime/key-material.js";
import { outputFile, writeOutput } from "../../base/runtime/output.js";
import { type TokenOutline, ofMesh, outlineOfToken } from "../../ca/client/provisioning/token-outline.js";
import { certaintyOf } from "../../fleet/inventory/headings.js";
import { stampOf } from "../../fleet/inventory/known-batches.js";
import { ListProblem, MAXIMUM_COLUMNS, type Row } from "../../fleet/inventory/list-source.js";
import { serialKey } from "../../registrar/onboarding/plan.js";
import { BYTE_ORDER_MARK, csvCell } from "./listing.js";
import { NO_ROWS, OtherForm, type RowSource, savedRows, writtenRows } from "./token-rows.js";

/** A file above one of these gets no further rows. */
export const TOKEN_FILE_LIMITS = { rows: 4_000_000, bytes: 2 ** 33 } as const;
/** Rows that are written at once. */
const PAGE_ROWS = 1_000;
const SAMPLE_ROWS = 100;
const NEW_HEADING = ["serial", "token"];
const isTokenHeading = (cell: string): boolean => /^(join[ _-]?)?tokens?$/i.test(cell);

interface Owner {
  readonly meshId: Uint8Array;
  /** Undefined for a fleet that does not exist yet. */
  readonly fleetId: number | undefined;
}

interface Layout {
  /** The number of titles and headings; 0 for a new file. */
  readonly top: number;
  /** The number of cells in the heading. */
  readonly width: number;
  readonly columns: { readonly serial: number; readonly token: number };
}

/** The result of checking every row of a file. */
export interface TokenFile extends Layout {
  readonly path: string;
  readonly owner: Owner;
  /** Identifies the version that was checked; undefined if there is no file to read. */
  readonly stamp: string | undefined;
  readonly source: RowSource;
  /** The number of rows with a token. */
  readonly count: number;
  /** The serial number in each token, by the device's index. */
  readonly serials: Map<number, string>;
  /** By `serialKey`: the rows without a token, which are notes, or whose token the user has erased. */
  readonly withoutToken: ReadonlySet<string>;
  /** Whether a row shows another serial number than its token. */
  readonly hasMismatch: boolean;
  /** Whether a note needs a byte order mark, without which Excel would garble it. Other files stay plain for other readers. */
  readonly needsMark: boolean;
}

/** Changes the cells of a row below the heading. */
export type RowEdit = (cells: string[], token: TokenOutline | undefined) => void;

/**
 * @param earlier is returned if the file has not changed since
 * @throws SwarmkeepError `key-file-exists` if the file is not a table of this fleet's tokens; `file-too-large`
 */
export async function checkTokenFile(path: string, owner: Owner, earlier?: TokenFile): Promise<TokenFile> {
  const stamp = (await outputFile(path)) === undefined ? undefined : stampOf(path);
  if (earlier !== undefined && earlier.stamp === stamp) return { ...earlier, owner };
  const check = async (source: RowSource): Promise<TokenFile> => {
    const layout = await layoutOf(path, owner, source);
    return { path, owner, stamp, source, ...layout, ...(await checkRows(path, owner, source, layout)) };
  };
  if (stamp === undefined) return check(NO_ROWS);
  const { size } = await stat(path).catch((error: unknown) => Promise.reject(fileError(path, error)));
  if (size > TOKEN_FILE_LIMITS.bytes) throw full(path, `${TOKEN_FILE_LIMITS.bytes} bytes`);
  try {
    return await check(writtenRows(path)).catch(async (error: unknown) => {
      if (!(error instanceof OtherForm)) throw error;
      return check(await savedRows(path, (sample) => [Number(sample.some(isHeading))]));
    });
  } catch (error) {
    throw error instanceof ListProblem
      ? keyFileExists(path, `content that is not CSV in UTF-8 (${error.message})`)
      : error;
  }
}

function full(path: string, limit: string): SwarmkeepError {
  return new SwarmkeepError(`${path} has more than ${limit}, which is the limit for a file of tokens`, {
    kind: "environment",
    code: "file-too-large",
    advice: "Give a new file with --out. A fleet's tokens can be in several files.",
    details: { path },
  });
}

const isHeading = ({ cells }: Row): boolean =>
  cells.some(isTokenHeading) && cells.some((cell) => certaintyOf("serial", cell) > 0);

type Sample = { readonly cells: readonly string[]; readonly serial: string }[];

/** Reads up to the heading and the first tokens. */
async function layoutOf(path: string, owner: Owner, source: RowSource): Promise<Layout> {
  const [tokenIn, sample] = [tokenReader(path, owner), [] as Sample];
  let [top, column] = [0, -1];
  let heading: readonly string[] | undefined;
  for await (const rows of source.pages()) {
    for (const row of rows) {
      if (heading !== undefined) {
        const token = sample.length < SAMPLE_ROWS ? tokenIn(row, column) : undefined;
        if (token !== undefined) sample.push({ cells: row.cells, serial: token.serialNumber });
        continue;
      }
      top++;
      if (isHeading(row)) [heading, column] = [row.cells, row.cells.findIndex(isTokenHeading)];
    }
    if (sample.length === SAMPLE_ROWS) break;
  }
  if (top === 0) return { top, width: NEW_HEADING.length, columns: { serial: 0, token: 1 } };
  if (heading === undefined) throw keyFileExists(path, 'no heading row with the columns "serial" and "token"');
  if (heading.length > MAXIMUM_COLUMNS) throw keyFileExists(path, `more than ${MAXIMUM_COLUMNS} columns`);
  return { top, width: heading.length, columns: { serial: serialColumn(heading, sample), token: column } };
}

/** Users add columns of other serial numbers, so content decides first, and then the heading that this program wrote. */
function serialColumn(heading: readonly string[], sample: Sample): number {
  const rated = heading.flatMap((cell, column) => {
    const certainty = cell.toLowerCase() === NEW_HEADING[0] ? 4 : certaintyOf("serial", cell);
    if (certainty === 0) return [];
    const matches = sample.filter(({ cells, serial }) => showsSerial(cells[column] ?? "", serial));
    return [{ column, matches: matches.length, certainty }];
  });
  return rated.sort((one, other) => other.matches - one.matches || other.certainty - one.certainty)[0]?.column ?? 0;
}

async function checkRows(path: string, owner: Owner, source: RowSource, { top, columns }: Layout) {
  const [tokenIn, serials, withoutToken] = [tokenReader(path, owner), new Map<number, string>(), new Set<string>()];
  let [read, count, hasMismatch, needsMark] = [0, 0, false, false];
  for await (const rows of source.pages()) {
    for (const row of rows) {
      const isBelow = ++read > top;
      if (read - top > TOKEN_FILE_LIMITS.rows) throw full(path, `${TOKEN_FILE_LIMITS.rows} rows`);
      const [token, cell = ""] = [isBelow ? tokenIn(row, columns.token) : undefined, row.cells[columns.serial]];
      needsMark ||= row.cells.some(
        (one, at) => at !== columns.serial && !(token && at === columns.token) && /\P{ASCII}/u.test(one),
      );
      if (token === undefined) {
        // Copied, since a part of a string keeps the whole in memory.
        if (isBelow) withoutToken.add(Buffer.from(serialKey(cell)).toString());
        continue;
      }
      const { index, serialNumber } = token;
      hasMismatch ||= !showsSerial(cell, serialNumber) || (serials.get(index) ?? serialNumber) !== serialNumber;
      serials.set(index, serialNumber);
      count++;
    }
  }
  return { count, serials, withoutToken, hasMismatch, needsMark };
}

/** Returns a function that checks the token of a row, if the row has one. */
function tokenReader(path: string, { meshId, fleetId }: Owner) {
  const isOfMesh = ofMesh(meshId);
  return ({ line, cells }: Row, column: number): TokenOutline | undefined => {
    const cell = cells[column] ?? "";
    if (cell === "") return undefined;
    const token = outlineOfToken(cell);
    if (token === undefined) {
      // A newer token would replace the whole cell.
      if (/[^\w.]/.test(cell))
        throw keyFileExists(path, `other text than a join token in the token's cell of line ${line}`);
      throw keyFileExists(path, `no valid join token in line ${line}`);
    }
    if (!isOfMesh(cell) || token.fleetId !== fleetId)
      throw keyFileExists(
        path,
        "a join token of another fleet (check the fleet name for a typo; a fleet that is founded again needs a new file)",
      );
    return token;
  };
}

/** Whether a cell has a serial number, with or without the escapes of this program's CSV. */
export const showsSerial = (cell: string, serial: string): boolean =>
  cell === serial || serialKey(cell) === serialKey(serial) || serialKey(csvCell(cell)) === serialKey(csvCell(serial));

/** Yields the cells of all rows, after `edit`. */
export async function* editedRows(file: TokenFile, edit: RowEdit): AsyncGenerator<string[][]> {
  const { path, owner, source, top, columns } = file;
  const tokenIn = tokenReader(path, owner);
  let read = 0;
  for await (const rows of source.pages()) {
    yield rows.map((row) => {
      const cells = [...row.cells];
      if (++read > top) edit(cells, tokenIn(row, columns.token));
      return cells;
    });
  }
}

/**
 * Replaces the file as a whole.
 * @param added serial number and token of each row to append
 * @param edit undefined if the present rows stay as they are
 */
export async function writeTokenFile(
  file: TokenFile,
  added: readonly { readonly serialNumber: string; readonly token: string }[],
  edit: RowEdit | undefined,
): Promise<void> {
  const { path, source, top, width, columns, needsMark } = file;
  // Only serial numbers come from elsewhere. The user's own cells get no escapes, which would change a note such as -5.
  const quoted = (cell: string, column: number): string =>
    column === columns.serial || cell === "" ? csvCell(cell) : `"${cell.replaceAll('"', '""')}"`;
  const lineOf = (cells: readonly string[]): string =>
    `${Array.from({ length: Math.max(width, cells.length) }, (_, at) => quoted(cells[at] ?? "", at)).join(",")}\r\n`;
  const bytesOf = (rows: readonly (readonly string[])[]): Uint8Array => Buffer.from(rows.map(lineOf).join(""));
  const rowOf = ({ serialNumber, token }: (typeof added)[number]): string[] =>
    Object.assign([], { [columns.serial]: serialNumber, [columns.token]: token });
  async function* pieces(): AsyncGenerator<Uint8Array> {
    if (needsMark) yield Buffer.from(BYTE_ORDER_MARK);
    if (top === 0) yield bytesOf([NEW_HEADING]);
    else if (edit === undefined && source.bytes !== undefined) yield* source.bytes();
    else for await (const rows of editedRows(file, edit ?? (() => undefined))) yield bytesOf(rows);
    for (let at = 0; at < added.length; at += PAGE_ROWS) yield bytesOf(added.slice(at, at + PAGE_ROWS).map(rowOf));
  }
  await writeOutput(path, pieces());
}
