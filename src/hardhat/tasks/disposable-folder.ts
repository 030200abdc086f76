/**
 * The folder of `hardhat swarm`. Its mesh ends with the node in the same process, so the next start deletes it. Any other
 * mesh's folder is refused, or renamed if its node was at the same address.
 */
import { existsSync, readFileSync, readdirSync, realpathSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";

import { hasDataFolder, openDataFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError, hasCode } from "../../base/runtime/errors.js";
import { makeLinkedFolder } from "../../base/runtime/linked-folder.js";
import { isLockEntry } from "../../base/runtime/lock.js";
import { OWN_MESH } from "../../terminal/contexts.js";

/** Holds the folder's mark, and keeps its keys out of the project's repository. */
const MARK_FILE = ".gitignore";
const MARKS = {
  starting: "# The keys and logs of a local mesh.\n*\n",
  disposable: "# The keys and logs of `hardhat swarm`, whose next start deletes this folder.\n*\n",
} as const;
/** The settings of src/local/workspace.ts, whose module takes too long to load a second time. */
const STATE_FILE = "start.json";

/** Call it only for a folder whose mesh is on the task's own node. */
export function markAsDisposable(folder: string): void {
  writeFileSync(join(folder, MARK_FILE), MARKS.disposable);
}

/**
 * Deletes a disposable folder, and marks the new one before any key is in it. Leaves another mesh's folder as it is.
 * @throws SwarmkeepError `folder-locked`, `folder-role`, `folder-not-empty`
 */
export async function renewFolder(given: string): Promise<void> {
  // A link has no target if the previous start was killed during the deletion.
  await makeLinkedFolder(given);
  // Deleting a link would leave the keys at its target.
  const path = realpathSync(given);
  const isDataFolder = await hasDataFolder(path);
  if (isDataFolder && isDisposable(path)) {
    // Opening fails while a mesh runs in it. Rename it first, so that a kill leaves no half of a folder at its path.
    const earlier = await (await openDataFolder(path, OWN_MESH)).setAside();
    await rm(earlier, { recursive: true });
  } else if (isDataFolder && existsSync(join(path, STATE_FILE))) return;
  else expectEmpty(path);
  const folder = await openDataFolder(path, OWN_MESH);
  writeFileSync(join(path, MARK_FILE), MARKS.starting);
  await folder.close();
}

/** The first mark counts only without a mesh, since `up` may have founded one there after an interrupted start. */
function isDisposable(folder: string): boolean {
  const file = join(folder, MARK_FILE);
  const mark = existsSync(file) ? readFileSync(file, "utf8") : undefined;
  return mark === MARKS.disposable || (mark === MARKS.starting && !existsSync(join(folder, STATE_FILE)));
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
