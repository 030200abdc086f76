/** Turns a list into the new inventory of a batch that exists. */
import { join } from "node:path";

import { hasCode } from "../../base/runtime/errors.js";
import { type BatchFolder, batchNames, openBatchFolder } from "../batch-folder.js";
import { storedSerials } from "../serial-file.js";
import { NONE } from "./columns.js";
import { type Differences, compareList } from "./comparison.js";
import { type ListOptions, labelHeadingsOf, readDeviceList } from "./device-list.js";
import { ROLES } from "./headings.js";
import { EXAMPLES, type ImportedList, badInventory } from "./import.js";
import { type InventoryRow, InventoryWriter } from "./inventory-file.js";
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
      batches: await batchesOfFleet(folder, batch, (path) => void damaged.add(path)),
      serials: registered ? (await storedSerials(folder, registered.fleetId)).serials : new Map(),
      target: batch,
      onDamage: ({ details }) => damaged.add(details["path"]),
    },
    { isApplied: true, allowsSimilar: options.allowsSimilar, trustsOrder: options.columns?.index === NONE },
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
  const differences = { changes, changedCells, changedDevices, warnings: [...unread, ...warnings] };
  return {
    reading,
    examples,
    matchedBy,
    inventory: writer.finish(reading.kept, labelHeadingsOf(reading)),
    ...differences,
  };
}

/** Unlike `openInventory`, this reads no inventory file. */
async function batchesOfFleet(
  folder: string,
  batch: BatchFolder,
  onDamage: (path: string) => void,
): Promise<BatchFolder[]> {
  const { base, registered } = batch.facts;
  const batches = [batch];
  for (const name of registered === undefined ? [] : await batchNames(join(folder, "batches"))) {
    const path = join(folder, "batches", name);
    const other = await openBatchFolder(path).catch((error: unknown) =>
      hasCode(error, "batch-damaged") ? onDamage(path) : Promise.reject(error),
    );
    if (other && other.facts.registered?.fleetId === registered?.fleetId && other.facts.base !== base)
      batches.push(other);
  }
  return batches.sort((one, other) => one.facts.base - other.facts.base);
}
