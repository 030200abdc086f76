/** Keeps a batch from getting an inventory that lacks a column of its fleet's settings. */
import { quotedText } from "../base/statements/text.js";
import { hasColumn, headingsIn } from "./device-columns.js";
import { type ListReading, labelHeadingsOf } from "./inventory/device-list.js";
import { storedSerials } from "./serial-file.js";
import { SETTINGS, TEMPLATED, columnsIn } from "./setting-kinds.js";

/**
 * @param folder the registrar's
 * @throws SwarmkeepError `bad-profile-cell`, `bad-common-name`, `bad-host-name`
 */
export async function expectNeededColumns(folder: string, fleetId: number, reading: ListReading): Promise<void> {
  const columns = Object.fromEntries(reading.kept.map((heading) => [heading, ""]));
  const row = { index: 0, serial: "", mac: "", name: "", columns, labelHeadings: labelHeadingsOf(reading) };
  for (const name of [...TEMPLATED, "profileCells"] as const) {
    const { pattern } = await storedSerials(folder, fleetId, SETTINGS[name].kind);
    const missing = (name === "profileCells" ? columnsIn : headingsIn)(pattern).find((one) => !hasColumn(row, one));
    if (missing !== undefined) throw SETTINGS[name].bad(`this list: it has no column ${quotedText(missing)}`);
  }
}
