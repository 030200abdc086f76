/** Brings the file of join tokens up to date. It only gains rows and newer tokens. */
import { groupedBy } from "../../base/collections/maps.js";
import { quotedText } from "../../base/statements/text.js";
import { decodeJoinToken } from "../../ca/client/provisioning/join-token.js";
import { openInventory } from "../../fleet/inventory/inventory.js";
import { ASSUMED_ENCODING } from "../../fleet/inventory/list-text.js";
import { serialKey } from "../../registrar/onboarding/plan.js";
import type { DeviceToken } from "../../registrar/operations/onboard-types.js";
import type { RegistrarSession } from "../../registrar/session.js";
import type { CommandContext } from "../../terminal/command.js";
import { warn } from "./named-devices.js";
import { type TokenRow, type TokenTable, readTokenTable, showsSerial, writeTokenTable } from "./token-file.js";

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
    const corrected = await restoreSerials(table, session.folder, fleetId);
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
    if (isWritten) await writeTokenTable(path, table);
    if (isWritten && table.isGuessed)
      warn(context, `${path} was read as ${ASSUMED_ENCODING}, and is now UTF-8; check your notes in it`);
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
async function restoreSerials({ columns, rows }: TokenTable, folder: string, fleetId: number): Promise<string[]> {
  // The inventory decides, since it may have corrected the serial number that is in a token.
  const serials = new Map(rows.flatMap(({ token }) => (token ? [[token.index, token.serialNumber]] : [])));
  if (serials.size === 0) return [];
  for await (const { index, serial } of (await openInventory(folder)).devices({ fleetId }))
    if (serial !== undefined && serials.has(index)) serials.set(index, serial);
  const corrected: string[] = [];
  for (const { cells, token } of rows) {
    const [cell = "", serial] = [cells[columns.serial], token && serials.get(token.index)];
    if (serial === undefined) continue;
    if (!showsSerial(cell, serial))
      corrected.push(`the row ${quotedText(cell)}, which has the token of ${quotedText(serial)}`);
    cells[columns.serial] = serial;
  }
  return corrected;
}
