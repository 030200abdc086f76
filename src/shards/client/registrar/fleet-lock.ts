/**
 * Locks the generator's files of one fleet, so that daemons of several fleets and other commands share a registrar's
 * folder. The locks are in `shards/locks/FLEET`.
 */
import { dirname, join } from "node:path";

import { makeFolder, sweepTemporaries } from "../../../base/runtime/atomic-file.js";
import { lockHolder, waitForLock } from "../../../base/runtime/lock.js";
import { eraseAbandonedDraft } from "../../../base/runtime/resealed.js";
import { fleetOfFile } from "../../../fleet/registrar-folder.js";

/**
 * How long to wait for the lock. This outlasts a check that all holders still have their shards, but not generation for
 * a large fleet, which can take hours.
 */
const PATIENCE_MILLISECONDS = 60_000;

async function lockFolder(folder: string, fleetId: number): Promise<string> {
  const path = join(folder, "locks", String(fleetId));
  await makeFolder(path);
  return path;
}

/** Returns whether a process is changing the fleet's files. @param folder the registrar's folder `shards` */
export async function isFleetLocked(folder: string, fleetId: number): Promise<boolean> {
  return (await lockHolder(await lockFolder(folder, fleetId))) !== undefined;
}

/**
 * Runs `work` while no other process changes the fleet's files.
 * @param folder the registrar's folder `shards`
 * @throws SwarmkeepError `folder-locked` after a minute; the signal's abort reason
 */
export async function withFleetLock<T>(
  folder: string,
  fleetId: number,
  work: () => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  const path = await lockFolder(folder, fleetId);
  const lock = await waitForLock(path, PATIENCE_MILLISECONDS, signal);
  try {
    await sweepTemporaries(folder, ([name = ""]) => fleetOfFile(name) === fleetId);
    // A draft has copies of the keys that `work` may erase, and `shards run` does not lock the whole folder.
    await eraseAbandonedDraft(dirname(folder));
    return await work();
  } finally {
    await lock.release();
  }
}
