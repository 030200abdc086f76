/**
 * The data folder of a long-running process. Only one process uses it at a time; `folder.json` has its role and format.
 * A folder is never deleted: it is renamed to make room for a new one.
 */
import { existsSync } from "node:fs";
import { access, chmod, rename, stat } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";

import * as v from "../encoding/schema.js";
import {
  PRIVATE_FOLDER,
  makeFolder,
  readIfPresent,
  sweepTemporaries,
  syncFolder,
  writeAtomically,
} from "./atomic-file.js";
import { SwarmkeepError, fileError, systemCode } from "./errors.js";
import { makeLinkedFolder } from "./linked-folder.js";
import { type Lock, takeLock } from "./lock.js";
import { completeResealed } from "./resealed.js";
import { isDeviceVolume } from "./volumes.js";

/** Increased when a newer program writes data that older ones cannot read. */
const FORMAT = 1;
const RESTORED_FILE = "restored.json";
/** The roles that can have a node of a consortium's ledger, and their subfolders that other processes lock and write. */
const NODE_ROLES = ["validator", "operator", "registrar"];
const OWN_LOCKS = ["chain", "invitations"];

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
 * @throws SwarmkeepError `folder-locked`, `folder-newer`, `folder-role`, `folder-damaged`, and file errors
 */
export async function openDataFolder(
  path: string,
  role: string,
  isLocked?: (names: readonly string[]) => boolean,
): Promise<DataFolder> {
  const root = resolve(path);
  await (role === "device" ? makeLinkedFolder(root) : makeFolder(root));
  const lock = await takeLock(root);
  try {
    await makePrivate(root, role);
    const hasOwnLock = ([name = ""]: readonly string[]): boolean =>
      NODE_ROLES.includes(role) && OWN_LOCKS.includes(name);
    // At the top of a volume, only root can read lost+found.
    await sweepTemporaries(
      root,
      (names) => names[0] !== "lost+found" && !hasOwnLock(names) && (isLocked?.(names) ?? true),
    );
    await checkVersion(root, role);
    await completeResealed(root);
  } catch (error) {
    await lock.release();
    throw fileError(root, error);
  }
  return folderAt(root, lock);
}

async function makePrivate(root: string, role: string): Promise<void> {
  const found = await stat(root);
  if (isDeviceVolume(role, found)) return;
  await chmod(root, PRIVATE_FOLDER).catch((cause: unknown) => {
    if (systemCode(cause) !== "EPERM" || found.uid === process.geteuid?.()) throw cause;
    throw new SwarmkeepError(`${root} belongs to user ${found.uid}, so this user cannot make it private`, {
      kind: "environment",
      code: "file-forbidden",
      advice: "Run the command as that user, or give --data a new folder, such as one inside it.",
      details: { root, uid: found.uid },
      cause,
    });
  });
}

/**
 * Opens an existing data folder without its lock, to read it, or to change parts that have locks of their own.
 * @throws SwarmkeepError `folder-newer`, `folder-role`, `folder-damaged`, and file errors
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
      await makeFolder(file(...names));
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

/**
 * Returns the role of an existing data folder.
 * @throws SwarmkeepError `no-data-folder`, `folder-newer`, `folder-damaged`
 */
export async function roleOfFolder(path: string): Promise<string> {
  const root = resolve(path);
  const content = await readIfPresent(join(root, "folder.json"), 4096);
  if (content !== undefined) return roleIn(root, content);
  throw new SwarmkeepError(`${root} is not a data folder: it has no folder.json`, {
    kind: "usage",
    code: "no-data-folder",
    advice: "Give --data the folder that `init` or `up` has created.",
    details: { root },
  });
}

/** Records that a folder is a restored backup. @param backedUpAt seconds since 1970 */
export function markAsRestored(path: string, backedUpAt: number): Promise<void> {
  const restoredAt = Math.floor(Date.now() / 1_000);
  return writeAtomically(join(path, RESTORED_FILE), `${JSON.stringify({ backedUpAt, restoredAt })}\n`);
}

/**
 * Returns when a folder was last restored from a backup, in seconds since 1970. Stored counters may miss activity
 * before that time.
 * @throws SwarmkeepError `folder-damaged`
 */
export async function restoredAt(path: string): Promise<number | undefined> {
  const content = await readIfPresent(join(path, RESTORED_FILE), 4096);
  if (content === undefined) return undefined;
  const time = /"restoredAt":\s*(\d+)/.exec(Buffer.from(content).toString("utf8"))?.[1];
  if (time === undefined) throw damaged(join(path, RESTORED_FILE));
  return Number(time);
}

/** Renames an unused folder to `<path>.<time>`, to free its path and keep its content. */
export async function setAside(path: string, now: Date = new Date()): Promise<string> {
  const root = resolve(path);
  const stamp = now.toISOString().replace(/[-:]/g, "").replace("T", "-").slice(0, 15);
  try {
    for (let attempt = 0; ; attempt++) {
      const target = attempt === 0 ? `${root}.${stamp}` : `${root}.${stamp}.${attempt}`;
      // Check first, because Windows reports an existing target as a permission error.
      if (existsSync(target)) continue;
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

async function checkVersion(root: string, role: string): Promise<void> {
  const path = join(root, "folder.json");
  const content = await readIfPresent(path, 4096);
  if (content === undefined) {
    await writeAtomically(path, `${JSON.stringify({ format: FORMAT, role })}\n`);
    return;
  }
  const found = roleIn(root, content);
  if (found !== role) {
    throw new SwarmkeepError(`${root} is a data folder for the role ${found}, not ${role}`, {
      kind: "usage",
      code: "folder-role",
      advice: "Choose another data folder.",
      details: { root, role: found, wanted: role },
    });
  }
}

function damaged(path: string): SwarmkeepError {
  return new SwarmkeepError(`${path} has invalid content`, {
    kind: "environment",
    code: "folder-damaged",
    advice: "Restore the file from a backup, or choose another data folder.",
    details: { path },
  });
}

/** Returns the role in the content of a `folder.json`. @throws SwarmkeepError `folder-newer`, `folder-damaged` */
export function roleIn(root: string, content: Uint8Array): string {
  const found = parse(content);
  if (found === undefined) throw damaged(join(root, "folder.json"));
  if (found.format > FORMAT) {
    throw new SwarmkeepError(`${root} has format ${found.format} but this program supports formats up to ${FORMAT}`, {
      kind: "environment",
      code: "folder-newer",
      advice: "Use the newer version of the program that created it.",
      details: { root, format: found.format },
    });
  }
  return found.role;
}

function parse(content: Uint8Array): { format: number; role: string } | undefined {
  return v.tryJson(v.object({ format: v.integer(Number.MAX_SAFE_INTEGER, 1), role: v.string() }), content);
}
