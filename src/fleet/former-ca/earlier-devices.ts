/**
 * Finds the devices that a registrar already has. A later export of the former CA lists them again, and a second index
 * would let a device escape its revocation.
 */
import { join } from "node:path";

import { openBatchFolder } from "../batch-folder.js";
import type { ListedDevice } from "../inventory/device-table.js";
import { openInventory } from "../inventory/inventory.js";
import { FORMER_NAME } from "../inventory/labels.js";
import { NumbersByValue, visitKeys } from "../inventory/packed.js";
import { lookupBytes } from "../tls-only-keys.js";

/** Returns the name of the batch that has a device's key, or that has moved the device in with another key. */
export type FindEarlier = (device: ListedDevice, commonName: string) => string | undefined;

const labelOf = (serial: string | undefined, commonName = ""): string =>
  serial ? `serial ${serial}` : `name ${commonName}`;

/** @param path the registrar's data folder @param except the new batch */
export async function earlierDevices(path: string, except: string): Promise<FindEarlier> {
  const inventory = await openInventory(path);
  const batches = inventory.batches.filter(({ name }) => name !== except);
  const known = new NumbersByValue();
  for (const [number, { name, columns }] of batches.entries()) {
    await visitKeys(await openBatchFolder(join(path, "batches", name)), (key) => known.claim("key", key, number));
    if (!columns.includes(FORMER_NAME)) continue;
    for await (const { serial, columns: cells } of inventory.devices({ batch: name }))
      if (serial || cells[FORMER_NAME]) known.claim("label", labelOf(serial, cells[FORMER_NAME]), number);
  }
  return ({ found, row: [serial] }, commonName) => {
    const byKey = found && known.get("key", lookupBytes(found.key));
    return batches[byKey ?? known.get("label", labelOf(serial, commonName)) ?? -1]?.name;
  };
}
