/**
 * Subkeys that this client has taken over from a previous one, or has recognised only by a recovery file. A thief of the previous client can
 * pass off a key of its own as one, so they open and verify what exists, and protect nothing new. In the client's folder:
 *
 * ```
 * inferred/<id>    empty
 * ```
 */
import { dirname, join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import type { KeyRecord } from "../../core/record.js";
import { makeFolder, readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { type KeyFolder, MAXIMUM_NAME_LENGTH } from "../key-folder.js";
import { slotName } from "./names.js";

/** To be called before the record is stored, or the subkey is taken over. */
export async function noteInferred(folder: KeyFolder, record: KeyRecord): Promise<void> {
  const path = noteOf(folder, record);
  await makeFolder(dirname(path));
  await writeAtomically(path, "");
}

export async function isInferred(folder: KeyFolder, record: KeyRecord | undefined): Promise<boolean> {
  if (record === undefined) return false;
  return (await readIfPresent(noteOf(folder, record))) !== undefined;
}

/** For everything that encrypts to a key by its name. @throws SwarmkeepError `version-inherited` */
export async function expectNotInferred(folder: KeyFolder, name: string, record: KeyRecord): Promise<void> {
  if (!(await isInferred(folder, record))) return;
  throw new SwarmkeepError(`${name} is from a previous client, whose thief may know its secret`, {
    kind: "refused",
    code: "version-inherited",
    advice: "Encrypt to the first version, or to one that was added after the handover.",
    details: { name },
  });
}

/** Whether the folder has an inferred key for a version or for its codes. */
export async function hasInferredKey(folder: KeyFolder, name: string, version: number): Promise<boolean> {
  for (const isMac of [false, true]) {
    const slot = slotName(name, { version, isMac });
    if (slot.length <= MAXIMUM_NAME_LENGTH && (await isInferred(folder, (await folder.find(slot))?.record)))
      return true;
  }
  return false;
}

function noteOf(folder: KeyFolder, { plan }: KeyRecord): string {
  return join(folder.path, "inferred", bytesToHex(plan.keyId));
}
