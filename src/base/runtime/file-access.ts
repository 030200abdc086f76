/** Reads the owner, group and mode that a user has given a file, so that its replacement can have them too. */
import { lstat, stat } from "node:fs/promises";
import { dirname } from "node:path";

import type { FileAccess } from "./atomic-file.js";

const WRITABLE_BY_ALL = 0o002;
const WRITABLE_BY_GROUP = 0o020;
const READABLE_BY_ALL = 0o004;

/**
 * Returns a file's owner, group and mode. Returns undefined for a missing file, a link, or a file that another user
 * could have planted.
 * @param onUnsafe pass this if the replacement contains a key. It is called if the permissions would expose the key
 */
export async function accessOf(path: string, onUnsafe?: () => void): Promise<FileAccess | undefined> {
  const file = await lstat(path).catch(() => undefined);
  // Windows has no such owners: its files inherit the access list of their folder.
  if (file?.isFile() !== true || process.geteuid === undefined) return undefined;
  const folder = await stat(dirname(path));
  const isKey = onUnsafe !== undefined;
  const writers = WRITABLE_BY_ALL | (isKey && folder.gid !== process.getegid?.() ? WRITABLE_BY_GROUP : 0);
  const isShared = (folder.mode & writers) !== 0;
  const isPlanted = isShared && file.uid !== process.geteuid() && file.uid !== folder.uid;
  // Do not let a key inherit world-readable permissions from an empty placeholder, or in a shared folder, where another
  // user could rename one of the agent's public files to the key's name.
  const isExposed = isKey && (file.mode & READABLE_BY_ALL) !== 0 && (isShared || file.size === 0);
  if (!isPlanted && !isExposed) return { mode: file.mode & 0o777, uid: file.uid, gid: file.gid };
  onUnsafe?.();
  return undefined;
}

/** Returns whether a file has this owner and group. */
export async function isKept(path: string, { uid, gid }: FileAccess): Promise<boolean> {
  const file = await lstat(path);
  return file.uid === uid && file.gid === gid;
}
