/** Brings the file of join tokens up to date. It only gains rows and newer tokens. */
import { quotedText } from "../../base/statements/text.js";
import { outlineOfToken } from "../../ca/client/provisioning/token-outline.js";
import { openInventory } from "../../fleet/inventory/inventory.js";
import { ASSUMED_ENCODING } from "../../fleet/inventory/list-text.js";
import { serialKey } from "../../registrar/onboarding/plan.js";
import type { DeviceToken } from "../../registrar/operations/onboard-types.js";
import type { RegistrarSession } from "../../registrar/session.js";
import type { CommandContext } from "../../terminal/command.js";
import { warn } from "../shared/warning.js";
import { type RowEdit, type TokenFile, checkTokenFile, editedRows, showsSerial, writeTokenFile } from "./token-file.js";

type TokensBySerial = ReadonlyMap<string, DeviceToken>;

/**
 * Adds tokens to the file, in the folder turn. Returns whether it has changed, and its number of tokens.
 * @param checked the file before the tokens were issued
 */
export function updateTokenTable(
  context: CommandContext,
  session: RegistrarSession,
  checked: TokenFile,
  fleetId: number,
  tokens: readonly DeviceToken[],
): Promise<{ readonly isWritten: boolean; readonly count: number }> {
  return session.inTurn(async () => {
    const { path, owner } = checked;
    const file = await checkTokenFile(path, { ...owner, fleetId }, checked);
    const isCorrected = await followInventory(file.serials, session.folder, fleetId);
    const bySerial: TokensBySerial = new Map(tokens.map((one) => [serialKey(one.serialNumber), one]));
    const lacking = new Map(bySerial);
    for (const key of file.withoutToken) lacking.delete(key);
    for (const serial of file.serials.values()) lacking.delete(serialKey(serial));
    const mayChange = isCorrected || file.hasMismatch || lacking.size < bySerial.size;
    const isWritten = file.top === 0 || lacking.size > 0 || (mayChange && (await changesAnyRow(file, bySerial)));
    if (!isWritten) return { isWritten, count: file.count };
    const { edit, done } = editing(file, bySerial);
    await writeTokenFile(file, [...lacking.values()], mayChange ? edit : undefined);
    if (file.source.isGuessed)
      warn(context, `${path} was read as ${ASSUMED_ENCODING}, and is now UTF-8; check your notes in it`);
    const more = done.corrected > 1 ? `, and ${done.corrected - 1} further rows` : "";
    if (done.corrected > 0)
      warn(context, `${path}: corrected ${done.firstCorrected}${more}; check which tokens you have handed out`);
    return { isWritten, count: file.count + done.filled + lacking.size };
  });
}

/** The inventory decides, since it may have corrected the serial number that is in a token. Returns whether it has. */
async function followInventory(serials: Map<number, string>, folder: string, fleetId: number): Promise<boolean> {
  if (serials.size === 0) return false;
  let isCorrected = false;
  await (
    await openInventory(folder)
  ).visitSerials({ fleetId }, (index, serial) => {
    if ((serials.get(index) ?? serial) === serial) return;
    serials.set(index, serial);
    isCorrected = true;
  });
  return isCorrected;
}

async function changesAnyRow(file: TokenFile, tokens: TokensBySerial): Promise<boolean> {
  const { edit, done } = editing(file, tokens);
  for await (const _ of editedRows(file, edit)) if (done.corrected + done.filled + done.replaced > 0) return true;
  return false;
}

/**
 * Gives each row the serial number of its token's device, and then that device's newest token. A spreadsheet may have
 * dropped zeros, or sorted one column alone, and a device that gets another's row takes that one's identity.
 */
function editing({ columns, serials }: TokenFile, tokens: TokensBySerial) {
  const done = { corrected: 0, firstCorrected: "", filled: 0, replaced: 0 };
  const edit: RowEdit = (cells, present) => {
    const [cell = "", serial] = [cells[columns.serial], present && serials.get(present.index)];
    if (serial !== undefined) {
      if (!showsSerial(cell, serial) && done.corrected++ === 0)
        done.firstCorrected = `the row ${quotedText(cell)}, which has the token of ${quotedText(serial)}`;
      cells[columns.serial] = serial;
    }
    const newest = tokens.get(serialKey(serial ?? cell));
    if (newest === undefined || newest.token === cells[columns.token]) return;
    // A restored folder may have an older token than the file.
    if (!newest.isNew && present !== undefined && present.issued > (outlineOfToken(newest.token)?.issued ?? 0)) return;
    [cells[columns.serial], cells[columns.token]] = [newest.serialNumber, newest.token];
    done[present === undefined ? "filled" : "replaced"]++;
  };
  return { edit, done };
}
