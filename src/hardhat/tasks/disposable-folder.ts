/**
 * The folder of `hardhat swarm`. Its mesh ends with the node in the same process, so the next start deletes it. Any other
 * mesh's folder is refused, or renamed if its node was at the same address.
 */
import { existsSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";

import { hasDataFolder, openDataFolder } from "../../base/runtime/data-folder.js";
import { SwarmkeepError, hasCode } from "../../base/runtime/errors.js";
import { isLockEntry } from "../../base/runtime/lock.js";
import { OWN_MESH } from "../../terminal/contexts.js";

/** The mark also keeps the folder's keys out of the project's repository. */
const MARK = {
  file: ".gitignore",
  text: "# The keys and logs of `hardhat swarm`, whose next start deletes this folder.\n*\n",
} as const;

/** Call it when the mesh has started. The logs of a start that failed are then kept. */
export function markAsDisposable(folder: string): void {
  writeFileSync(join(folder, MARK.file), MARK.text);
}

/** Deletes a marked folder. @throws SwarmkeepError `folder-locked`, `folder-role`, `folder-not-empty` */
export async function clearFolder(folder: string): Promise<void> {
  if (!existsSync(folder)) return;
  if (!(await hasDataFolder(folder))) return expectEmpty(folder);
  const mark = join(folder, MARK.file);
  if (!existsSync(mark) || readFileSync(mark, "utf8") !== MARK.text) return;
  // Rename it under its lock, so that neither a running mesh nor half of a folder is left at its path.
  const earlier = await (await openDataFolder(folder, OWN_MESH)).setAside();
  await rm(earlier, { recursive: true });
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

/** A folder with other files would become the mesh's, and be deleted with it. */
function expectEmpty(folder: string): void {
  if (readdirSync(folder).every(isLockEntry)) return;
  throw new SwarmkeepError(`${folder} has other files than those of a mesh`, {
    kind: "usage",
    code: "folder-not-empty",
    advice: "Set swarmkeep.folder in hardhat.config.ts to a folder that does not exist yet.",
    details: { folder },
  });
}
