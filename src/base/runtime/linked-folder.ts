/** Creates a folder behind symbolic links, such as one from a read-only root to memory that each boot empties. */
import { lstat, readlink, stat } from "node:fs/promises";
import { dirname, isAbsolute, sep } from "node:path";

import { PRIVATE_FOLDER, makeFolder } from "./atomic-file.js";
import { SwarmkeepError, fileError, systemCode } from "./errors.js";

/** As in Linux. */
export const MOST_LINKS = 40;

/**
 * Same as `makeFolder`, but also creates the missing target of each link in the path. This is only for devices and
 * disposable meshes: a validator must not begin with an empty folder because a disk is not mounted.
 * @throws SwarmkeepError `file-forbidden` for another user's link, and those of `makeFolder`
 */
export async function makeLinkedFolder(path: string, mode = PRIVATE_FOLDER): Promise<void> {
  let links = 0;
  async function makeMissing(folder: string): Promise<void> {
    if (dirname(folder) === folder || !(await isMissing(folder))) return;
    await makeMissing(dirname(folder));
    const target = await missingTarget(folder);
    await (target === undefined || ++links > MOST_LINKS ? makeFolder(folder, mode) : makeMissing(target));
  }
  await makeMissing(path).catch((error: unknown) => Promise.reject(fileError(path, error)));
  // This refuses a file in the folder's place.
  await makeFolder(path, mode);
}

async function isMissing(path: string): Promise<boolean> {
  try {
    await stat(path);
    return false;
  } catch (error) {
    if (systemCode(error) === "ENOENT") return true;
    throw error;
  }
}

/** Returns the target of a link that leads nowhere. It is not normalised, since `..` after a link is not its parent. */
async function missingTarget(folder: string): Promise<string | undefined> {
  // With a slash at its end, a path names the target instead of the link.
  const path = folder.replace(/(?<=.)\/+$/, "");
  const link = await lstat(path).catch(() => undefined);
  if (link?.isSymbolicLink() !== true || !(await isMissing(path))) return undefined;
  if (link.uid !== 0 && link.uid !== process.geteuid?.()) {
    throw new SwarmkeepError(`${path} is a link of user ${link.uid} to a folder that does not exist`, {
      kind: "environment",
      code: "file-forbidden",
      advice: "If you trust the link, create its target, or give the link to the agent's account.",
      details: { path, uid: link.uid },
    });
  }
  const target = await readlink(path);
  return isAbsolute(target) ? target : dirname(path) + sep + target;
}
