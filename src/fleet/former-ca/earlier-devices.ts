/**
 * Finds the devices that a registrar already has. A later export of the former CA lists them again, and a second index
 * would let a device escape its revocation.
 */
import { join } from "node:path";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { openBatchFolder } from "../batch-folder.js";
import type { ListedDevice } from "../inventory/device-table.js";
import { openInventory } from "../inventory/inventory.js";
import { FORMER_NAME, comparable } from "../inventory/labels.js";
import { NumbersByValue, visitKeys } from "../inventory/packed.js";
import { lookupBytes } from "../tls-only-keys.js";

/** Returns the batch that has a device's key, or that has moved the device in with another key. */
export type FindEarlier = (
  device: ListedDevice,
  commonName: string,
) => { readonly batch: string; readonly hasKey: boolean } | undefined;

/** Returns what all certificates of a device have in common; undefined if it has neither label. */
export function identityOf(serial: string | undefined, commonName: string | undefined): string | undefined {
  const number = comparable("serial", serial);
  return number !== undefined ? `serial ${number}` : commonName ? `name ${commonName}` : undefined;
}

/** @param path the registrar's data folder @param except the new batch */
export async function earlierDevices(path: string, except: string): Promise<FindEarlier> {
  const inventory = await openInventory(path);
  const batches = inventory.batches.filter(({ name }) => name !== except);
  const known = new NumbersByValue();
  for (const [number, { name, columns }] of batches.entries()) {
    await visitKeys(await openBatchFolder(join(path, "batches", name)), (key) => known.claim("key", key, number));
    if (!columns.includes(FORMER_NAME)) continue;
    for await (const { serial, columns: cells } of inventory.devices({ batch: name })) {
      // The name counts too, since a device may have got its serial number after it moved in.
      for (const identity of [identityOf(serial, undefined), identityOf(undefined, cells[FORMER_NAME])])
        if (identity !== undefined) known.claim("label", identity, number);
    }
  }
  return ({ found, row: [serial] }, commonName) => {
    const byKey = found && known.get("key", lookupBytes(found.key));
    const batch = batches[byKey ?? known.get("label", identityOf(serial, commonName) ?? "") ?? -1];
    return batch && { batch: batch.name, hasKey: byKey !== undefined };
  };
}

/**
 * A list is read before its turn on the folder, so another batch may move the same devices in meanwhile.
 * @returns the check to make in that turn, which throws SwarmkeepError `bad-inventory`
 */
export async function watchMovingIn(path: string, except: string): Promise<() => Promise<void>> {
  const moved = async (): Promise<string[]> =>
    (await openInventory(path)).batches
      .filter(
        ({ name, columns, facts }) => name !== except && columns.includes(FORMER_NAME) && facts.replaces === undefined,
      )
      .map(({ name }) => name);
  const before = new Set(await moved());
  return async () => {
    const batch = (await moved()).find((name) => !before.has(name));
    if (batch === undefined) return;
    throw new SwarmkeepError(`the batch ${batch} has moved in while this list was read, and may have its devices`, {
      kind: "usage",
      code: "bad-inventory",
      advice: "Nothing was stored. Run the command again, which leaves out the devices of that batch.",
      details: { batch },
    });
  };
}
