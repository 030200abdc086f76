/** Copies of a key that may exist beside its file. */
import { readdir, realpath, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

import { fileError } from "../../../base/runtime/errors.js";

/** Whether `other` is named like a backup or an editor's swap file of `name`. */
function isCopyOf(name: string, other: string): boolean {
  if (other === name || !other.includes(name)) return false;
  const [before, after] = [other.slice(0, other.indexOf(name)), other.slice(other.indexOf(name) + name.length)];
  return (
    (before === "" && /^(~|\.(bak|old|orig|save|copy|tmp|[0-9]+)|\.~[0-9]+~)$/i.test(after)) ||
    (before === "." && /^\.(sw[a-p]|un~)$/.test(after)) ||
    (before === "#" && after === "#")
  );
}

export interface FoundCopies {
  /** Paths of files in the same folder that are named like backups of the key file. */
  readonly files: readonly string[];
  /** Number of other hard links to the file, which survive its removal. */
  readonly links: number;
}

/**
 * Looks for backup files and hard links of a key file.
 * @throws SwarmkeepError for file system errors
 */
export async function findCopies(file: string): Promise<FoundCopies> {
  try {
    const path = await realpath(file);
    const { nlink } = await stat(path);
    const names = await readdir(dirname(path));
    const found = names.filter((name) => isCopyOf(basename(path), name));
    return { files: found.toSorted().map((name) => join(dirname(path), name)), links: nlink - 1 };
  } catch (error) {
    throw fileError(file, error);
  }
}

/** Places where copies of the key may remain but cannot be detected. */
export const COPIES_ELSEWHERE: readonly string[] = [
  "backups and snapshots of the file, and copies on other machines",
  "SSH agents and other programs that have read it: `ssh-add -D` empties an agent",
  "free blocks of disks that write elsewhere instead of overwriting: SSDs, and file systems with a journal or copy-on-write",
];
