/**
 * Finds the devices that a registrar already has. A later export of the former CA lists them again, and a second index
 * would let a device escape its revocation.
 */
import { join } from "node:path";

import { readIfPresent } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { FORMER_MARKS_FILE, openBatchFolder } from "../batch-folder.js";
import { openInventory } from "../inventory/inventory.js";
import { FORMER_NAME, comparable } from "../inventory/labels.js";
import { NumbersByValue, visitKeys } from "../inventory/packed.js";
import { DIGEST_LENGTH, type DeviceNames, marksOf, probesOf } from "./device-names.js";

/** Each method `by…` returns the name of a batch. */
export interface EarlierDevices {
  /** @param key as `lookupBytes` returns it */
  byKey(key: Uint8Array): string | undefined;
  byNames(names: DeviceNames): string | undefined;
  /** Searches only the batches that have moved in without storing their devices' marks. */
  byCommonName(commonName: string): string | undefined;
  /** Whether any device has moved in with this name. */
  hasCommonName(commonName: string): boolean;
}

/** @param path the registrar's data folder @param except the new batch */
export async function earlierDevices(path: string, except: string): Promise<EarlierDevices> {
  const inventory = await openInventory(path);
  const batches = inventory.batches.filter(({ name }) => name !== except);
  const known = new NumbersByValue();
  for (const [number, { name, columns, facts }] of batches.entries()) {
    const batch = await openBatchFolder(join(path, "batches", name));
    await visitKeys(batch, (key) => known.claim("key", key, number));
    const stored = await readIfPresent(batch.file(FORMER_MARKS_FILE), 3 * DIGEST_LENGTH * facts.count);
    const marks = Buffer.from(stored ?? []);
    for (let at = 0; at < marks.length; at += DIGEST_LENGTH)
      known.claim("mark", marks.toString("latin1", at, at + DIGEST_LENGTH), number);
    if (!columns.includes(FORMER_NAME)) continue;
    for await (const { serial, mac, columns: cells } of inventory.devices({ batch: name })) {
      // A device may have got its labels after it moved in.
      for (const mark of marksOf({ subject: "", whole: undefined, serial: comparable("serial", serial), mac }))
        known.claim("mark", mark, number);
      if (facts.replaces === undefined && cells[FORMER_NAME])
        known.claim(stored === undefined ? "name" : "marked name", cells[FORMER_NAME], number);
    }
  }
  const find = (kind: string, value: string | Uint8Array) => batches[known.get(kind, value) ?? -1]?.name;
  return {
    byKey: (key) => find("key", key),
    byNames: (names) =>
      probesOf(names)
        .map((probe) => find("mark", probe))
        .find(Boolean),
    byCommonName: (commonName) => find("name", commonName),
    hasCommonName: (commonName) => (find("name", commonName) ?? find("marked name", commonName)) !== undefined,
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
