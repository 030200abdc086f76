/**
 * Marks "inferred" subkeys: transit key versions and MAC keys that this client took over from a previous client, or
 * recognised only through a recovery file. A thief of the previous client could have planted one, so they may decrypt
 * and verify existing data but must not protect new data. In the client's folder:
 *
 * ```
 * inferred/<id>    an empty marker file
 * ```
 */
import { dirname, join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import type { KeyRecord } from "../../core/record.js";
import { makeFolder, readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { type KeyFolder, MAXIMUM_NAME_LENGTH } from "../key-folder.js";
import { slotName } from "./names.js";

/** Marks a subkey as inferred. Call this before storing its record or taking it over. */
export async function noteInferred(folder: KeyFolder, record: KeyRecord): Promise<void> {
  const path = noteOf(folder, record);
  await makeFolder(dirname(path));
  await writeAtomically(path, "");
}

export async function isInferred(folder: KeyFolder, record: KeyRecord | undefined): Promise<boolean> {
  if (record === undefined) return false;
  return (await readIfPresent(noteOf(folder, record))) !== undefined;
}

/** Must be called before encrypting to a key by name. @throws SwarmkeepError `version-inherited` */
export async function expectNotInferred(folder: KeyFolder, name: string, record: KeyRecord): Promise<void> {
  if (!(await isInferred(folder, record))) return;
  throw new SwarmkeepError(`${name} is from a previous client, and anyone who stole that client may know its secret`, {
    kind: "refused",
    code: "version-inherited",
    advice: "Encrypt to the first version, or to one that was added after the key handover.",
    details: { name },
  });
}

/** Whether a version or its MAC key is marked as inferred. */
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
