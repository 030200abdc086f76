/**
 * The file of join tokens that `fleet add` writes. It only gains rows and newer tokens. Users keep it in spreadsheets, so
 * it is read like a list of devices, and their further rows and columns stay.
 */
import { groupedBy } from "../../base/collections/maps.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { keyFileExists } from "../../base/runtime/key-material.js";
import { readReplaced, writeOutput } from "../../base/runtime/output.js";
import { quotedText } from "../../base/statements/text.js";
import { type JoinToken, decodeJoinToken } from "../../ca/client/provisioning/join-token.js";
import { certaintyOf } from "../../fleet/inventory/headings.js";
import { type Inventory, openInventory } from "../../fleet/inventory/inventory.js";
import { type RowReader, readRows } from "../../fleet/inventory/list-rows.js";
import { ListProblem, type Row } from "../../fleet/inventory/list-source.js";
import { serialKey } from "../../registrar/onboarding/plan.js";
import type { DeviceToken } from "../../registrar/operations/onboard-types.js";
import type { RegistrarSession } from "../../registrar/session.js";
import type { CommandContext } from "../../terminal/command.js";
import { BYTE_ORDER_MARK, csvCell, csvLine } from "./listing.js";
import { warn } from "./named-devices.js";

const MAXIMUM_BYTES = 1 << 28;
const NEW_HEADING = ["serial", "token"];
const isTokenHeading = (cell: string): boolean => /^(join[ _-]?)?tokens?$/i.test(cell);

interface Owner {
  readonly meshId: Uint8Array;
  /** Undefined for a fleet that does not exist yet. */
  readonly fleetId: number | undefined;
}

interface TokenRow {
  readonly cells: string[];
  /** Undefined for a note, or if the user has erased it. */
  token: (Pick<JoinToken, "serialNumber" | "issued"> & { readonly index: number }) | undefined;
}

interface TokenTable {
  /** The titles and the heading; empty for a new file. */
  readonly top: readonly (readonly string[])[];
  readonly columns: { readonly serial: number; readonly token: number };
  readonly rows: TokenRow[];
}

/** @throws SwarmkeepError `key-file-exists` if the file is not a table of this fleet's tokens */
export async function readTokenTable(path: string, owner: Owner): Promise<TokenTable> {
  const all = await rowsOf(path);
  if (all.length === 0) return { top: [], columns: { serial: 0, token: 1 }, rows: [] };
  const at = all.findIndex(isHeading);
  const heading = all[at]?.cells;
  if (heading === undefined) throw keyFileExists(path, 'no heading row with the columns "serial" and "token"');
  const certainties = heading.map((cell) => certaintyOf("serial", cell));
  const columns = { serial: certainties.indexOf(Math.max(...certainties)), token: heading.findIndex(isTokenHeading) };
  return {
    top: all.slice(0, at + 1).map(({ cells }) => cells),
    columns,
    rows: all.slice(at + 1).map(({ line, cells }) => {
      const cell = cells[columns.token] ?? "";
      return { cells: [...cells], token: cell === "" ? undefined : tokenIn(path, line, cell, owner) };
    }),
  };
}

const isHeading = ({ cells }: Row): boolean =>
  cells.some(isTokenHeading) && cells.some((cell) => certaintyOf("serial", cell) > 0);

async function rowsOf(path: string): Promise<Row[]> {
  const [content, rows] = [await readReplaced(path, MAXIMUM_BYTES), [] as Row[]];
  const reader: RowReader = {
    rate: (sample) => [Number(sample.some(isHeading))],
    isAscii: false,
    begin({ kind, description }) {
      if (kind !== "csv") throw keyFileExists(path, `the format ${description} instead of CSV`);
      return (row) => void rows.push(row);
    },
  };
  try {
    if (content?.length) await readRows({ path, content }, {}, reader);
    return rows;
  } catch (error) {
    throw error instanceof ListProblem
      ? keyFileExists(path, `content that is not CSV in UTF-8 (${error.message})`)
      : error;
  }
}

function tokenIn(path: string, line: number, cell: string, { meshId, fleetId }: Owner): TokenRow["token"] {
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

/** Adds tokens to the file, in the folder's turn. Returns whether it has changed, and its number of tokens. */
export function updateTokenTable(
  context: CommandContext,
  session: RegistrarSession,
  path: string,
  fleetId: number,
  tokens: readonly DeviceToken[],
): Promise<{ readonly isWritten: boolean; readonly count: number }> {
  return session.inTurn(async () => {
    const table = await readTokenTable(path, { meshId: session.registrar.mesh.meshId, fleetId });
    const { top, columns, rows } = table;
    const corrected = await restoreSerials(table, tokens, await openInventory(session.folder, [fleetId]));
    const bySerial = groupedBy(rows, ({ cells }) => serialKey(cells[columns.serial]));
    let isWritten = top.length === 0 || corrected.length > 0;
    for (const { serialNumber, index, token, isNew } of tokens) {
      const own = bySerial.get(serialKey(serialNumber)) ?? [
        rows[rows.push({ cells: [], token: undefined }) - 1] as TokenRow,
      ];
      for (const row of own.filter(({ cells }) => cells[columns.token] !== token)) {
        const { issued } = decodeJoinToken(token);
        // A restored folder may have an older token than the file.
        if (!isNew && row.token !== undefined && row.token.issued > issued) continue;
        [row.cells[columns.serial], row.cells[columns.token]] = [serialNumber, token];
        [row.token, isWritten] = [{ serialNumber, issued, index }, true];
      }
    }
    if (isWritten)
      await writeOutput(
        path,
        csvOf([...(top.length > 0 ? top : [NEW_HEADING]), ...rows.map(({ cells }) => cells)], columns),
      );
    const more = corrected.length > 1 ? `, and ${corrected.length - 1} further rows` : "";
    if (corrected.length > 0)
      warn(context, `${path}: corrected ${corrected[0]}${more}; check which tokens you have handed out`);
    return { isWritten, count: rows.filter(({ token }) => token !== undefined).length };
  });
}

/**
 * Gives each row the serial number of its token's device. A spreadsheet may have dropped zeros, or sorted one column
 * alone, and a device that gets another's row takes that one's identity.
 * @returns a description of each row that had another one
 */
async function restoreSerials(
  { columns, rows }: TokenTable,
  tokens: readonly DeviceToken[],
  inventory: Inventory,
): Promise<string[]> {
  const given = new Map(tokens.map(({ index, serialNumber }) => [index, serialNumber]));
  const corrected: string[] = [];
  for (const { cells, token } of rows) {
    if (token === undefined) continue;
    const [cell = "", { index, serialNumber: issued }] = [cells[columns.serial], token];
    // The inventory may have corrected the serial number that is in the token.
    const serial =
      given.get(index) ?? (shows(cell, issued) ? issued : ((await inventory.device(index))?.serial ?? issued));
    if (!shows(cell, serial))
      corrected.push(`the row ${quotedText(cell)}, which has the token of ${quotedText(serial)}`);
    cells[columns.serial] = serial;
  }
  return corrected;
}

/** Whether a cell has a serial number, with or without the escapes of this program's CSV. */
const shows = (cell: string, serial: string): boolean =>
  serialKey(cell) === serialKey(serial) || serialKey(csvCell(cell)) === serialKey(csvCell(serial));

async function* csvOf(
  rows: readonly (readonly string[])[],
  { serial }: TokenTable["columns"],
): AsyncGenerator<Uint8Array> {
  // Without the mark, Excel would garble the user's notes. Files without such notes stay plain for other readers.
  if (rows.some((cells) => cells.some((cell, at) => at !== serial && /\P{ASCII}/u.test(cell))))
    yield Buffer.from(BYTE_ORDER_MARK);
  const width = rows.reduce((widest, { length }) => Math.max(widest, length), 0);
  yield Buffer.from(rows.map((cells) => csvLine(Array.from({ length: width }, (_, at) => cells[at]))).join(""));
}
