/**
 * Drops what a thief of the group keys can have told a device about its shards, once its owner confirms a recovery. A
 * false device root stays until a new master is approved, or the user pins the real one or restores the device's keys.
 */
import { existsSync } from "node:fs";

import { eraseFile, readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import type { DataFolder } from "../../base/runtime/data-folder.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { decodeShardMap } from "../../shards/core/shard-map.js";
import type { DatedData } from "../store.js";
import { forgetJointKey } from "./joint/files.js";
import { EXCLUSION_FILE, recordedExclusion } from "./shard-exclusion.js";

/** Name of the newest map's file in a device's folder. It exists if the device has ever used shards. */
export const MAP_FILE = "shard-map.cbor";

/**
 * Empties the stored map, whose version number could keep all real versions out, and lifts a recorded revocation. The
 * device then needs a new map, which members refuse if the revocation is real.
 */
export async function forgetShardMap(folder: DataFolder): Promise<void> {
  if (existsSync(folder.file(MAP_FILE))) await writeAtomically(folder.file(MAP_FILE), "");
  await forgetJointKey(folder);
  const exclusion = folder.file(EXCLUSION_FILE);
  if ((await recordedExclusion(exclusion)) === "revoked") await eraseFile(exclusion);
}

/** Returns the start of the stored map. Dropping the map keeps all keys and counters. */
export async function datedShardMap(folder: DataFolder): Promise<DatedData> {
  const path = folder.file(MAP_FILE);
  const drop = (): Promise<void> => writeAtomically(path, "");
  try {
    return { date: decodeShardMap((await readIfPresent(path)) ?? new Uint8Array()).validFrom, drop };
  } catch (error) {
    if (error instanceof Refusal) return { date: 0, drop };
    throw error;
  }
}
