/** Keeps a batch from getting an inventory that lacks a column of its fleet's settings. */
import { quotedText } from "../base/statements/text.js";
import type { BatchFolder } from "./batch-folder.js";
import { hasColumn, headingsIn } from "./device-columns.js";
import { type ListReading, labelHeadingsOf } from "./inventory/device-list.js";
import { isSameHeading } from "./inventory/headings.js";
import { INVENTORY_FILE, openInventoryFile } from "./inventory/inventory-file.js";
import { LABELS, type LabelHeadings } from "./inventory/labels.js";
import { storedSerials } from "./serial-file.js";
import { SETTINGS, TEMPLATED, columnsIn } from "./setting-kinds.js";

interface ListHeadings {
  /** Of the columns after the labels. */
  readonly headings: readonly string[];
  readonly labelHeadings: LabelHeadings;
}

/**
 * Checks a list that becomes a batch's whole inventory.
 * @param folder the registrar's
 * @throws SwarmkeepError `bad-profile-cell`, `bad-common-name`, `bad-host-name`
 */
export function expectNeededColumns(folder: string, fleetId: number, reading: ListReading): Promise<void> {
  return expectColumns(folder, fleetId, { headings: reading.kept, labelHeadings: labelHeadingsOf(reading) });
}

/**
 * Checks a list that updates a batch. It may leave columns out, but its MAC addresses and names replace the batch's,
 * so it needs the headings under which settings take those.
 * @throws as `expectNeededColumns`
 */
export async function expectSameColumns(
  folder: string,
  fleetId: number,
  batch: BatchFolder,
  list: ListHeadings,
): Promise<void> {
  const file = await openInventoryFile(batch.file(INVENTORY_FILE), batch.facts.count);
  await file?.close();
  // A label's own word, as in rows of the API, means that label under any heading.
  const isOtherColumn = (at: number): boolean => !["", LABELS[at]].includes(list.labelHeadings[at] ?? "");
  const replaced = (file?.labelHeadings ?? []).filter((_, at) => LABELS[at] !== "serial" && isOtherColumn(at));
  await expectColumns(folder, fleetId, list, (heading) => replaced.some((one) => isSameHeading(one, heading)));
}

async function expectColumns(
  folder: string,
  fleetId: number,
  { headings, labelHeadings }: ListHeadings,
  isNeeded: (heading: string) => boolean = () => true,
): Promise<void> {
  const columns = Object.fromEntries(headings.map((heading) => [heading, ""]));
  const row = { index: 0, serial: undefined, mac: undefined, name: undefined, columns, labelHeadings };
  for (const name of [...TEMPLATED, "profileCells"] as const) {
    const { pattern } = await storedSerials(folder, fleetId, SETTINGS[name].kind);
    const needed = (name === "profileCells" ? columnsIn : headingsIn)(pattern).filter(isNeeded);
    const missing = needed.find((one) => !hasColumn(row, one));
    if (missing !== undefined) throw SETTINGS[name].bad(`this list: it has no column ${quotedText(missing)}`);
  }
}
