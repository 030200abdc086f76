/**
 * The folder of `hardhat swarm`. Its mesh ends with the node in the same process, so the next start deletes it. Any other
 * mesh's folder is refused, or renamed if its node was at the same address.
 */
import { existsSync, readFileSync, readdirSync, realpathSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";

import * as v from "../../base/encoding/schema.js";
import { hasDataFolder, openDataFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError, hasCode } from "../../base/runtime/errors.js";
import { makeLinkedFolder } from "../../base/runtime/linked-folder.js";
import { isLockEntry } from "../../base/runtime/lock.js";
import { OWN_MESH } from "../../terminal/contexts.js";

/** The mark also keeps the folder's keys out of the project's repository. */
const MARK = {
  file: ".gitignore",
  text: "# The keys and logs of `hardhat swarm`, whose next start deletes this folder.\n*\n",
} as const;
/** The settings of src/local/workspace.ts, whose module takes too long to load a second time. */
const STATE_FILE = "start.json";
const ON_A_NODE = v.object({ rpc: v.anyObject });

/** Call it only for a folder whose mesh is on the task's own node. */
export function markAsDisposable(folder: string): void {
  writeFileSync(join(folder, MARK.file), MARK.text);
}

/**
 * Deletes a marked folder, and marks the new one before any key is in it. Leaves another mesh's folder as it is.
 * @throws SwarmkeepError `folder-locked`, `folder-role`, `folder-not-empty`
 */
export async function renewFolder(given: string): Promise<void> {
  // A link has no target if the previous start was killed during the deletion.
  await makeLinkedFolder(given);
  // Deleting a link would leave the keys at its target.
  const path = realpathSync(given);
  const isDataFolder = await hasDataFolder(path);
  if (isDataFolder && isMarked(path)) {
    // Rename it under its lock, so that neither a running mesh nor half of a folder is left at its path.
    const earlier = await (await openDataFolder(path, OWN_MESH)).setAside();
    await rm(earlier, { recursive: true });
  } else if (isDataFolder && existsSync(join(path, STATE_FILE))) return;
  else expectEmpty(path);
  const folder = await openDataFolder(path, OWN_MESH);
  markAsDisposable(path);
  await folder.close();
}

/** The mark does not count for a mesh with its own chain, which `up` may have founded after an interrupted start. */
function isMarked(folder: string): boolean {
  const read = (name: string): string | undefined =>
    existsSync(join(folder, name)) ? readFileSync(join(folder, name), "utf8") : undefined;
  const state = read(STATE_FILE);
  return read(MARK.file) === MARK.text && (state === undefined || v.tryJson(ON_A_NODE, state) !== undefined);
}

/** Replaces the error of `up` for a folder with another chain's mesh, whose advice names options that the task lacks. */
export function explainOtherMesh(folder: string, cause: unknown): unknown {
  if (!hasCode(cause, "mesh-differs")) return cause;
  return new SwarmkeepError(`${folder} has a mesh of another chain`, {
    kind: "usage",
    code: "mesh-differs",
    advice: "Move that folder away, or set swarmkeep.folder in hardhat.config.ts to a folder that does not exist yet.",
    details: { folder },
    cause,
  });
}

/** A folder with other files would become the mesh's, and be deleted with it. A failed `up` leaves a folder.json. */
function expectEmpty(folder: string): void {
  if (readdirSync(folder).every((name) => name === "folder.json" || isLockEntry(name))) return;
  throw new SwarmkeepError(`${folder} has other files than those of a mesh`, {
    kind: "usage",
    code: "folder-not-empty",
    advice: "Set swarmkeep.folder in hardhat.config.ts to a folder that does not exist yet.",
    details: { folder },
  });
}
