/** Turns a list into the new inventory of a batch that exists. */
import { join } from "node:path";

import { quotedText } from "../../base/statements/text.js";
import { type BatchFolder, batchNames, openBatchFolder } from "../batch-folder.js";
import { storedSerials } from "../serial-file.js";
import { type Differences, compareList } from "./comparison.js";
import { type ListOptions, readDeviceList } from "./device-list.js";
import { ROLES } from "./headings.js";
import { EXAMPLES, type ImportedList, badInventory } from "./import.js";
import { type InventoryRow, InventoryWriter } from "./inventory-file.js";
import { LABEL_NAMES } from "./labels.js";
import type { ListSource } from "./list-source.js";
import { ReturningList } from "./returning-list.js";
import type { Match } from "./row-matching.js";

export interface MatchedList extends ImportedList, Differences {
  readonly matchedBy: Match;
}

/**
 * Reads a list for an existing batch. Devices that it lacks get an empty row.
 * @param folder the registrar's
 * @throws SwarmkeepError `bad-inventory`, `repeated-public-key`, `similar-serial`, `label-moved`, `batch-damaged`
 */
export async function matchInventory(
  folder: string,
  batch: BatchFolder,
  source: ListSource,
  options: ListOptions & { readonly allowsSimilar?: boolean | undefined } = {},
): Promise<MatchedList> {
  const list = new ReturningList(source.path);
  const reading = await readDeviceList(source, ROLES, { ...options, passesRounded: true }, (device, place) =>
    list.addDevice(device, place),
  ).catch((error: unknown) => Promise.reject(badInventory(source, error)));
  list.finish(reading, reading.kept);
  const { base, count, registered } = batch.facts;
  // This import is the remedy for a damaged inventory, so none may stop it.
  const damaged = new Set<unknown>();
  const { rowOf, matchedBy, changes, changedCells, changedDevices, warnings } = await compareList(
    list,
    {
      batches: await batchesOfFleet(folder, batch),
      serials: registered ? (await storedSerials(folder, registered.fleetId)).serials : new Map(),
      replaced: batch,
      onDamage: ({ details }) => damaged.add(details["path"]),
    },
    { isApplied: true, allowsSimilar: options.allowsSimilar },
  );
  const [writer, examples] = [new InventoryWriter(), [] as InventoryRow[]];
  for (let index = base; index < base + count; index++) {
    const position = rowOf(index);
    const row = position === undefined ? [] : list.row(position).cells.map((cell) => cell ?? "");
    if (examples.length < EXAMPLES && row.length > 0) examples.push(row);
    writer.add(row);
  }
  const unread = [...damaged].map(
    (path) => `${String(path)} is damaged, so the list was not compared with all its rows`,
  );
  // A key or an index proves the device. Without one, the row may as well be that of other hardware.
  const renamed = changes.find(({ column, from, to }) => column === LABEL_NAMES.serial && from !== "" && to !== "");
  const doubts =
    renamed === undefined || matchedBy === "key" || matchedBy === "index"
      ? []
      : [
          `device ${renamed.index} is no longer ${quotedText(renamed.from)}, but ${quotedText(renamed.to)}; if that is other hardware, import the previous list again, and add it as a new device`,
        ];
  const differences = { changes, changedCells, changedDevices, warnings: [...unread, ...doubts, ...warnings] };
  return { reading, examples, matchedBy, inventory: writer.finish(reading.kept), ...differences };
}

/** Unlike `openInventory`, this reads no inventory file. */
async function batchesOfFleet(folder: string, batch: BatchFolder): Promise<BatchFolder[]> {
  const { base, registered } = batch.facts;
  const batches = [batch];
  for (const name of registered === undefined ? [] : await batchNames(join(folder, "batches"))) {
    const other = await openBatchFolder(join(folder, "batches", name));
    if (other.facts.registered?.fleetId === registered?.fleetId && other.facts.base !== base) batches.push(other);
  }
  return batches.sort((one, other) => one.facts.base - other.facts.base);
}
