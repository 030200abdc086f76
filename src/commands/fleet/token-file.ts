/**
 * Reads and writes the file of join tokens. Users keep it in spreadsheets, so it is read like a list of devices, and
 * their further rows and columns stay (docs/protocol/device-lists.md, "The file of tokens").
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { keyFileExists } from "../../base/runtime/key-material.js";
import { readReplaced, writeOutput } from "../../base/runtime/output.js";
import { type JoinToken, decodeJoinToken } from "../../ca/client/provisioning/join-token.js";
import { certaintyOf } from "../../fleet/inventory/headings.js";
import { type RowReader, readRows } from "../../fleet/inventory/list-rows.js";
import { ListProblem, MAXIMUM_COLUMNS, type Row } from "../../fleet/inventory/list-source.js";
import { ASSUMED_ENCODING } from "../../fleet/inventory/list-text.js";
import { serialKey } from "../../registrar/onboarding/plan.js";
import { BYTE_ORDER_MARK, csvCell } from "./listing.js";

const MAXIMUM_BYTES = 1 << 28;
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

export interface TokenRow {
  readonly cells: string[];
  /** Undefined for a note, or if the user has erased it. */
  token: (Pick<JoinToken, "serialNumber" | "issued"> & { readonly index: number }) | undefined;
}

export interface TokenTable {
  /** The titles and the heading; empty for a new file. */
  readonly top: readonly (readonly string[])[];
  readonly columns: { readonly serial: number; readonly token: number };
  readonly rows: TokenRow[];
  /** Whether the file is not Unicode, so that its encoding was guessed. */
  readonly isGuessed: boolean;
}

/** @throws SwarmkeepError `key-file-exists` if the file is not a table of this fleet's tokens */
export async function readTokenTable(path: string, owner: Owner): Promise<TokenTable> {
  const { all, isGuessed } = await rowsOf(path);
  if (all.length === 0) return { top: [], columns: { serial: 0, token: 1 }, rows: [], isGuessed };
  const at = all.findIndex(isHeading);
  const heading = all[at]?.cells;
  if (heading === undefined) throw keyFileExists(path, 'no heading row with the columns "serial" and "token"');
  if (heading.length > MAXIMUM_COLUMNS) throw keyFileExists(path, `more than ${MAXIMUM_COLUMNS} columns`);
  const token = heading.findIndex(isTokenHeading);
  const rows = all.slice(at + 1).map(({ line, cells }) => {
    const cell = cells[token] ?? "";
    return { cells: [...cells], token: cell === "" ? undefined : tokenIn(path, line, cell, owner) };
  });
  const top = all.slice(0, at + 1).map(({ cells }) => cells);
  return { top, columns: { serial: serialColumn(heading, rows), token }, rows, isGuessed };
}

/** Users add columns of other serial numbers, so content decides first, and then the heading that this program wrote. */
function serialColumn(heading: readonly string[], rows: readonly TokenRow[]): number {
  const sample = rows.filter(({ token }) => token !== undefined).slice(0, SAMPLE_ROWS);
  const rated = heading.flatMap((cell, column) => {
    const certainty = cell.toLowerCase() === NEW_HEADING[0] ? 4 : certaintyOf("serial", cell);
    if (certainty === 0) return [];
    const matches = sample.filter(({ cells, token }) => showsSerial(cells[column] ?? "", token?.serialNumber ?? ""));
    return [{ column, matches: matches.length, certainty }];
  });
  return rated.sort((one, other) => other.matches - one.matches || other.certainty - one.certainty)[0]?.column ?? 0;
}

const isHeading = ({ cells }: Row): boolean =>
  cells.some(isTokenHeading) && cells.some((cell) => certaintyOf("serial", cell) > 0);

async function rowsOf(path: string): Promise<{ readonly all: Row[]; readonly isGuessed: boolean }> {
  const [content, rows] = [await readReplaced(path, MAXIMUM_BYTES), [] as Row[]];
  let isGuessed = false;
  const reader: RowReader = {
    rate: (sample) => [Number(sample.some(isHeading))],
    isAscii: false,
    begin({ kind, description }) {
      if (kind !== "csv") throw keyFileExists(path, `the format ${description} instead of CSV`);
      isGuessed = description.includes(ASSUMED_ENCODING);
      return (row) => void rows.push(row);
    },
  };
  try {
    if (content?.length) await readRows({ path, content }, {}, reader);
    return { all: rows, isGuessed };
  } catch (error) {
    throw error instanceof ListProblem
      ? keyFileExists(path, `content that is not CSV in UTF-8 (${error.message})`)
      : error;
  }
}

function tokenIn(path: string, line: number, cell: string, { meshId, fleetId }: Owner): TokenRow["token"] {
  // A newer token would replace the whole cell.
  if (/[^\w.]/.test(cell))
    throw keyFileExists(path, `other text than a join token in the token's cell of line ${line}`);
  let token: JoinToken;
  try {
    token = decodeJoinToken(cell);
  } catch (error) {
    throw error instanceof SwarmkeepError ? keyFileExists(path, `no valid join token in line ${line}`) : error;
  }
  const { serialNumber, issued, provisioning } = token;
  if (!equalBytes(provisioning.meshId, meshId) || provisioning.enrolment.fleetId !== fleetId)
    throw keyFileExists(path, "a join token of another fleet (check the fleet name for a typo)");
  return { serialNumber, issued, index: provisioning.index };
}

/** Whether a cell has a serial number, with or without the escapes of this program's CSV. */
export const showsSerial = (cell: string, serial: string): boolean =>
  serialKey(cell) === serialKey(serial) || serialKey(csvCell(cell)) === serialKey(csvCell(serial));

export async function writeTokenTable(path: string, { top, columns, rows }: TokenTable): Promise<void> {
  const titles = top.length > 0 ? top : [NEW_HEADING];
  const width = titles.at(-1)?.length ?? 0;
  const all = [...titles, ...rows.map(({ cells }) => cells)];
  // Only serial numbers come from elsewhere. The user's own cells get no escapes, which would change a note such as -5.
  const quoted = (cell: string, column: number): string =>
    column === columns.serial || cell === "" ? csvCell(cell) : `"${cell.replaceAll('"', '""')}"`;
  const lineOf = (cells: readonly string[]): string =>
    `${Array.from({ length: Math.max(width, cells.length) }, (_, at) => quoted(cells[at] ?? "", at)).join(",")}\r\n`;
  // Without the mark, Excel would garble such notes. Other files stay plain for other readers.
  const needsMark = all.some((cells) => cells.some((cell, at) => at !== columns.serial && /\P{ASCII}/u.test(cell)));
  async function* pages(): AsyncGenerator<Uint8Array> {
    if (needsMark) yield Buffer.from(BYTE_ORDER_MARK);
    for (let at = 0; at < all.length; at += PAGE_ROWS)
      yield Buffer.from(
        all
          .slice(at, at + PAGE_ROWS)
          .map(lineOf)
          .join(""),
      );
  }
  await writeOutput(path, pages());
}
