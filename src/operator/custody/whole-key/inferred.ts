/**
 * Subkeys of earlier releases that this client has recognised only by a recovery file. A thief of the previous client can pass off a key of
 * its own as one, so they open and verify what exists, and protect nothing new. In the client's folder:
 *
 * ```
 * inferred/<id>    empty
 * ```
 */
import { dirname, join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import type { KeyRecord } from "../../../custody/record.js";
import { roleOf } from "../../../custody/subkeys.js";
import { makeFolder, readIfPresent, writeAtomically } from "../../../runtime/atomic-file.js";
import type { KeyFolder } from "../key-folder.js";
import { slotName } from "./names.js";

/** To be called before the record is stored. */
export async function noteInferred(folder: KeyFolder, record: KeyRecord): Promise<void> {
  const path = noteOf(folder, record);
  await makeFolder(dirname(path));
  await writeAtomically(path, "");
}

export async function isInferred(folder: KeyFolder, record: KeyRecord | undefined): Promise<boolean> {
  if (record === undefined || roleOf(record.plan.keyId) !== "unmarked") return false;
  return (await readIfPresent(noteOf(folder, record))) !== undefined;
}

/** Whether the folder has an inferred key for a version or for its codes. */
export async function hasInferredKey(folder: KeyFolder, name: string, version: number): Promise<boolean> {
  for (const isMac of [false, true]) {
    if (await isInferred(folder, (await folder.find(slotName(name, { version, isMac })))?.record)) return true;
  }
  return false;
}

function noteOf(folder: KeyFolder, { plan }: KeyRecord): string {
  return join(folder.path, "inferred", bytesToHex(plan.keyId));
}
