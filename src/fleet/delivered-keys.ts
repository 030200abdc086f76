/** Finds and erases the registrar's copies of the secrets that it has generated for devices. */
import { existsSync } from "node:fs";
import { join } from "node:path";

import { eraseTemporary, writeAtomically } from "../base/runtime/atomic-file.js";
import { fileError } from "../base/runtime/errors.js";
import { inParallel } from "../base/runtime/in-parallel.js";
import { IDENTITY_FILE, PRE_SHARED_KEY_FILE } from "../ca/client/provisioning/keystore.js";
import { type BatchFolder, deliveredPositions, deliveryPath, openBatchFolder } from "./batch-folder.js";

/** An empty file in a delivery whose secret was erased. Without it, the device would seem to have made its own key. */
export const ERASED_FILE = "key-erased";
const ERASED_AT_ONCE = 16;

export interface DeliveredKey {
  readonly index: number;
  /** The folder of the delivery. */
  readonly folder: string;
  /** Whether it is a pre-shared key, from which both the private key and the channel keys derive. */
  readonly isPreShared: boolean;
}

const fileOf = ({ folder, isPreShared }: DeliveredKey): string =>
  join(folder, isPreShared ? PRE_SHARED_KEY_FILE : IDENTITY_FILE);

/** Returns the secrets that a batch's folder still has. Needs no passphrase. */
export async function keptKeys(batch: BatchFolder): Promise<DeliveredKey[]> {
  return (await deliveredPositions(batch)).flatMap((position) => {
    const place = { index: batch.facts.base + position, folder: batch.file(...deliveryPath(position)) };
    return [false, true].map((isPreShared) => ({ ...place, isPreShared })).filter((key) => existsSync(fileOf(key)));
  });
}

/**
 * Overwrites and removes secrets, in a turn on the registrar's folder. Each first gets a temporary name, so that a
 * crash leaves no half-erased key for backups or `doctor` to report. The next folder turn erases such a file.
 */
export async function eraseKeys(keys: readonly DeliveredKey[]): Promise<void> {
  await inParallel(keys, ERASED_AT_ONCE, async (key) => {
    await writeAtomically(join(key.folder, ERASED_FILE), "");
    await eraseTemporary(fileOf(key)).catch((error: unknown) => {
      throw fileError(fileOf(key), error);
    });
  });
}

/**
 * Erases the private keys that a batch has only until its devices have them, in a folder turn. It spares the keys of a
 * batch without `erasesKeys`, and pre-shared keys.
 * @param served the indexes of the devices that need no delivery any more; by default all
 * @returns the number of erased keys
 */
export async function eraseHandedOver(path: string, served?: ReadonlySet<number>): Promise<number> {
  const batch = await openBatchFolder(path);
  const { erasesKeys, ...facts } = batch.facts;
  if (erasesKeys !== true) return 0;
  const keys = (await keptKeys(batch)).filter(({ isPreShared }) => !isPreShared);
  const due = keys.filter(({ index }) => served?.has(index) ?? true);
  await eraseKeys(due);
  if (due.length === keys.length) await batch.save(facts);
  return due.length;
}
