/**
 * Chooses the latest version of a transit key. In the upper half of the version numbers, subkeys that follow a large
 * gap do not count. Otherwise a thief with a copy of the client could create the highest possible version, and so
 * prevent all further rotations.
 */
import type { Slot } from "../../core/subkeys.js";
import type { KeyFolder } from "../key-folder.js";
import { isInferred } from "./inferred.js";
import { type Subkey, subkeysIn } from "./names.js";

/** Largest accepted number of missing versions in a row. */
const MAXIMUM_GAP = 8;
/** Versions up to this number count after any gap, since deleting old versions leaves gaps too. */
const ALWAYS_COUNTED = 16_384;

/**
 * Returns the highest version number that counts, of a version or a MAC key. A subkey in the folder counts after any
 * gap, unless it is marked as inferred.
 * @param found subkeys that custodians report and the folder lacks
 */
export async function lastCounted(
  folder: KeyFolder,
  known: readonly Subkey[],
  found: readonly Slot[] = [],
): Promise<number> {
  let last = 1;
  for (const { version, record } of known.toReversed()) {
    if (await isInferred(folder, record)) continue;
    last = version;
    break;
  }
  for (const { version } of [...known, ...found].toSorted((a, b) => a.version - b.version)) {
    if (version > last && version <= Math.max(ALWAYS_COUNTED, last + 1 + MAXIMUM_GAP)) last = version;
  }
  return last;
}

/** Returns the subkey of the latest version in the folder; undefined for version 1. */
export async function latestSubkey(folder: KeyFolder, name: string): Promise<Subkey | undefined> {
  const known = await subkeysIn(folder, name);
  const last = await lastCounted(folder, known);
  return known.findLast(({ version, isMac }) => !isMac && version <= last);
}
