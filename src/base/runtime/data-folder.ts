/**
 * The data folder of a long-running process. Only one process uses it at a time; `folder.json` has its role and format.
 * A folder is never deleted: it is renamed to make room for a new one.
 */
import { access, chmod, rename } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";

import {
  PRIVATE_FOLDER,
  makeFolder,
  readIfPresent,
  sweepTemporaries,
  syncFolder,
  writeAtomically,
} from "./atomic-file.js";
import { SwarmkeepError, fileError, systemCode } from "./errors.js";
import { type Lock, takeLock } from "./lock.js";

/** Increased when a newer program writes data that older ones cannot read. */
const FORMAT = 1;

export interface DataFolder {
  readonly path: string;
  /** Returns the path of a file or folder inside. */
  file(...names: string[]): string;
  /** Creates a folder inside, if it does not exist. */
  folder(...names: string[]): Promise<string>;
  /** Releases the folder for other processes. */
  close(): Promise<void>;
  /** Closes the folder, renames it to `<path>.<time>`, and returns the new path. */
  setAside(): Promise<string>;
}

/**
 * Opens a data folder; creates it if it does not exist.
 * @param role of the folder, such as `validator`; a folder of another role is refused
 * @param isLocked selects the paths that the folder's lock covers, as for `sweepTemporaries`; by default all
 * @throws SwarmkeepError `folder-locked`, `folder-newer`, `folder-role`, `folder-damaged`, and those of files
 */
export async function openDataFolder(
  path: string,
  role: string,
  isLocked?: (names: readonly string[]) => boolean,
): Promise<DataFolder> {
  const root = resolve(path);
  await makeLastingFolder(root);
  const lock = await takeLock(root);
  try {
    await chmod(root, PRIVATE_FOLDER);
    await sweepTemporaries(root, isLocked);
    await checkVersion(root, role);
  } catch (error) {
    await lock.release();
    throw fileError(root, error);
  }
  return folderAt(root, lock);
}

/**
 * Opens an existing data folder without its lock, to read it, or to change parts that have locks of their own.
 * @throws SwarmkeepError `folder-newer`, `folder-role`, `folder-damaged`, and those of files
 */
export async function openSharedFolder(path: string, role: string): Promise<DataFolder> {
  const root = resolve(path);
  await checkVersion(root, role);
  return folderAt(root, { release: async () => undefined });
}

function folderAt(root: string, lock: Lock): DataFolder {
  const file = (...names: string[]): string => join(root, ...names);
  return {
    path: root,
    file,
    async folder(...names) {
      await makeLastingFolder(file(...names));
      return file(...names);
    },
    close: () => lock.release(),
    async setAside() {
      await lock.release();
      return setAside(root);
    },
  };
}

/** Whether there is a data folder at `path`, in use or not. */
export async function hasDataFolder(path: string): Promise<boolean> {
  return access(join(path, "folder.json")).then(
    () => true,
    () => false,
  );
}

/** Renames an unused folder to `<path>.<time>`, to free its path and keep its content. */
export async function setAside(path: string, now: Date = new Date()): Promise<string> {
  const root = resolve(path);
  const stamp = now.toISOString().replace(/[-:]/g, "").replace("T", "-").slice(0, 15);
  try {
    for (let attempt = 0; ; attempt++) {
      const target = attempt === 0 ? `${root}.${stamp}` : `${root}.${stamp}.${attempt}`;
      try {
        // Fails if the target is a folder that is not empty, so nothing is overwritten.
        await rename(root, target);
        await syncFolder(dirname(root));
        return target;
      } catch (error) {
        if (!["ENOTEMPTY", "EEXIST", "ENOTDIR"].includes(systemCode(error) ?? "")) throw error;
      }
    }
  } catch (error) {
    throw fileError(root, error);
  }
}

/** Creates a folder that survives a power failure. */
async function makeLastingFolder(path: string): Promise<void> {
  const first = await makeFolder(path);
  if (first === undefined) return;
  await syncFolder(dirname(first)).catch((error: unknown) => {
    throw fileError(path, error);
  });
}

async function checkVersion(root: string, role: string): Promise<void> {
  const path = join(root, "folder.json");
  const content = await readIfPresent(path, 4096);
  if (content === undefined) {
    await writeAtomically(path, `${JSON.stringify({ format: FORMAT, role })}\n`);
    return;
  }
  const found = parse(content);
  if (found === undefined) {
    throw new SwarmkeepError(`${path} has invalid content`, {
      kind: "environment",
      code: "folder-damaged",
      advice: "Restore the file from a backup, or choose another data folder.",
      details: { path },
    });
  }
  if (found.format > FORMAT) {
    throw new SwarmkeepError(`${root} has format ${found.format} but this program supports formats up to ${FORMAT}`, {
      kind: "environment",
      code: "folder-newer",
      advice: "Use the newer version of the program that created it.",
      details: { root, format: found.format },
    });
  }
  if (found.role !== role) {
    throw new SwarmkeepError(`${root} is a data folder for the role ${found.role}, not ${role}`, {
      kind: "usage",
      code: "folder-role",
      advice: "Choose another data folder.",
      details: { root, role: found.role, wanted: role },
    });
  }
}

function parse(content: Uint8Array): { format: number; role: string } | undefined {
  try {
    const { format, role } = JSON.parse(Buffer.from(content).toString("utf8")) as Record<string, unknown>;
    return typeof format === "number" && format >= 1 && typeof role === "string" ? { format, role } : undefined;
  } catch {
    return undefined;
  }
}
