/**
 * Atomic file operations. New content is written to a temporary file, synchronised, and renamed over the old file, so
 * that a crash leaves either the old or the new content. All errors are `SwarmkeepError`s with a code of `errors.ts`
 * (`file-missing`, `file-forbidden`, `disk-full`, ...).
 */
import { randomBytes } from "node:crypto";
import { closeSync, constants, existsSync, fsyncSync, openSync } from "node:fs";
import {
  type FileHandle,
  chmod,
  link,
  lstat,
  mkdir,
  open,
  readdir,
  rename,
  rm,
  stat,
  writeFile,
} from "node:fs/promises";
import { basename, dirname, join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { SwarmkeepError, fileError, systemCode } from "./errors.js";
import { failpoint } from "./failpoint.js";
import { readStream } from "./limited-stream.js";
import { eraseAbandoned, forgetTemporary, overwriteNow, temporaryPath } from "./temporaries.js";
import { nameFile, openUnnamed } from "./unnamed-file.js";
import { flagsForSync, isFolderSyncDeclined, isWindows, whileInUse } from "./windows-files.js";

/** Readable and writable by the owner only. */
export const PRIVATE_FILE = 0o600;
/** Readable by everybody, whatever the umask: for signed or public files. */
export const PUBLIC_FILE = 0o644;
export const PRIVATE_FOLDER = 0o700;
export const PUBLIC_FOLDER = 0o755;

/**
 * Creates a folder and its parents, like `mkdir -p`, so that they survive a power failure; an existing folder stays
 * unchanged. Node's recursive mkdir is not used because it never returns if a file system reports that the parent
 * exists but mkdir in it fails with ENOENT, as /proc does (Node 26.0).
 * @returns the outermost folder that was created, if any
 * @throws SwarmkeepError
 */
export async function makeFolder(path: string, mode = PRIVATE_FOLDER): Promise<string | undefined> {
  try {
    return await madeFolder(path, mode);
  } catch (error) {
    throw fileError(path, error);
  }
}

async function madeFolder(path: string, mode: number, hasParent = false): Promise<string | undefined> {
  try {
    await mkdir(path, { mode });
    await openToOthers(mode, () => chmod(path, mode));
  } catch (error) {
    const isFolder = (of: string): Promise<boolean> =>
      stat(of).then(
        (found) => found.isDirectory(),
        () => false,
      );
    if (systemCode(error) === "EEXIST") {
      if (await isFolder(path)) return undefined;
      throw new SwarmkeepError(`${path} is a file, not a folder`, {
        kind: "environment",
        code: "not-a-folder",
        advice: "Choose another path.",
        details: { path },
        cause: error,
      });
    }
    const parent = dirname(path);
    if (systemCode(error) !== "ENOENT" || parent === path || hasParent) throw error;
    // Retry even if this call did not create the parent: another caller may have created it meanwhile.
    const first = await madeFolder(parent, mode);
    return (await madeFolder(path, mode, true)) === undefined ? first : (first ?? path);
  }
  await syncFolder(dirname(path)).catch((error: unknown) => {
    // A user may be allowed to create folders in a parent that it cannot open.
    if (systemCode(error) !== "EACCES") throw error;
  });
  return path;
}

/**
 * Restores permissions for other users that the umask of a service or a hardened shell removed. File systems without
 * modes, such as those of memory cards, refuse; that is ignored.
 */
async function openToOthers(mode: number, change: () => Promise<void>): Promise<void> {
  if ((mode & 0o077) === 0) return;
  await change().catch((error: unknown) => {
    if (!["EPERM", "ENOTSUP", "ENOSYS"].includes(systemCode(error) ?? "")) throw error;
  });
}

export interface FileAccess {
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
}

/**
 * Sets a file's owner, group and mode as far as this user is permitted. If the group cannot be set, the file's actual
 * group gets only the permissions of other users.
 */
async function grant(handle: FileHandle, { mode, uid, gid }: FileAccess): Promise<void> {
  const unlessForbidden = (error: unknown): void => {
    if (!["EPERM", "EINVAL", "ENOTSUP", "ENOSYS"].includes(systemCode(error) ?? "")) throw error;
  };
  await handle.chown(-1, gid).catch(unlessForbidden);
  const groupAsOthers = (mode & 0o707) | ((mode & 0o007) << 3);
  await handle.chmod((await handle.stat()).gid === gid ? mode : groupAsOthers).catch(unlessForbidden);
  await handle.chown(uid, -1).catch(unlessForbidden);
}

const TEMPORARY = /^\..+\.[0-9a-f]{12}\.tmp$/;

function temporaryFor(path: string): string {
  return join(dirname(path), `.${basename(path)}.${bytesToHex(randomBytes(6))}.tmp`);
}

export type FileContent = Uint8Array | string | AsyncIterable<Uint8Array>;

/**
 * Atomically replaces the file at `path`, and flushes it to disk. Use `writeOutput` for user-supplied paths.
 * @throws SwarmkeepError
 */
export function writeAtomically(
  path: string,
  content: FileContent,
  mode: number | FileAccess = PRIVATE_FILE,
): Promise<void> {
  return writeAndMove(path, temporaryFor(path), content, mode, replacing(path));
}

type Move = (temporary: string) => Promise<void>;

const replacing =
  (path: string): Move =>
  (temporary) =>
    whileInUse(() => rename(temporary, path));

/**
 * Same as `writeAtomically`, outside a data folder, where nothing would remove a temporary file later. An interrupted
 * write leaves none (`unnamed-file.ts`, `temporaries.ts`).
 */
export function writeOutside(
  path: string,
  content: FileContent,
  mode: number | FileAccess = PRIVATE_FILE,
): Promise<void> {
  return writeUnseen(path, content, mode, replacing(path));
}

/** A name has at most 255 bytes, so the prefix takes only this many characters of three bytes. */
const PREFIX_CHARACTERS = 64;

/** Returns how the temporary files of `writeOutside` begin. */
export function temporaryPrefix(path: string): string {
  return join(dirname(path), `.${basename(path).slice(0, PREFIX_CHARACTERS).toWellFormed()}.`);
}

/** @param move as for `writeAndMove`; not called if the file could take a free name directly */
async function writeUnseen(path: string, content: FileContent, mode: number | FileAccess, move: Move): Promise<void> {
  await eraseAbandoned(temporaryPrefix(path));
  const temporary = await temporaryPath(temporaryPrefix(path));
  const unnamed = await openUnnamed(dirname(path), typeof mode === "number" ? mode : PRIVATE_FILE);
  let isNamed = false;
  try {
    if (unnamed === undefined) return await writeAndMove(path, temporary, content, mode, move);
    await fill(unnamed, content, mode);
    failpoint("atomic-file.before-rename");
    const name = (existsSync(path) ? [temporary] : [path, temporary]).find((one) => nameFile(unnamed, one));
    // A security module may forbid the link.
    if (name === undefined)
      return await writeAndMove(path, temporary, unnamed.createReadStream({ start: 0, autoClose: false }), mode, move);
    isNamed = true;
    // The link has changed the file's count of names, which only its own sync stores.
    await Promise.all([name === temporary && move(temporary), unnamed.sync()]);
    await syncMoved(path);
  } catch (error) {
    await eraseTemporary(temporary).catch(() => undefined);
    throw fileError(path, error);
  } finally {
    forgetTemporary(temporary);
    if (unnamed !== undefined) await closeUnnamed(unnamed, isNamed);
  }
}

async function closeUnnamed(handle: FileHandle, isNamed: boolean): Promise<void> {
  try {
    if (!isNamed) overwriteNow(handle.fd);
  } catch {
    // A file that cannot be overwritten, as on a full disk, is still freed.
  }
  await handle.close();
}

async function fill(handle: FileHandle, content: FileContent, mode: number | FileAccess): Promise<void> {
  await (typeof mode === "number" ? openToOthers(mode, () => handle.chmod(mode)) : grant(handle, mode));
  failpoint("atomic-file.before-write");
  await writeFile(handle, content);
  await handle.sync();
  failpoint("atomic-file.after-write");
}

async function syncMoved(path: string): Promise<void> {
  failpoint("atomic-file.after-rename");
  await syncFolder(dirname(path));
  failpoint("atomic-file.after-sync");
}

/** @param move gives the complete temporary file the name `path`, or removes it */
async function writeAndMove(
  path: string,
  temporary: string,
  content: FileContent,
  mode: number | FileAccess,
  move: Move,
): Promise<void> {
  let renamed = false;
  try {
    const handle = await open(temporary, "wx", typeof mode === "number" ? mode : PRIVATE_FILE);
    try {
      await fill(handle, content, mode);
    } finally {
      await handle.close();
    }
    failpoint("atomic-file.before-rename");
    await move(temporary);
    renamed = true;
    await syncMoved(path);
  } catch (error) {
    throw fileError(path, error);
  } finally {
    // The first error is reported; a remaining file is removed by `sweepTemporaries` or `eraseAbandoned`.
    if (!renamed) await eraseTemporary(temporary).catch(() => undefined);
  }
}

/**
 * Same as `writeOutside`, but never replaces a file, not even one that appears meanwhile. Returns whether it wrote.
 */
export async function writeIfAbsent(path: string, content: FileContent, mode = PRIVATE_FILE): Promise<boolean> {
  let isWritten = true;
  await writeUnseen(path, content, mode, async (temporary) => {
    try {
      await link(temporary, path);
    } catch {
      // Fall back to a rename on file systems without hard links, such as on memory cards.
      if ((await lstat(path).catch(() => undefined)) === undefined) return rename(temporary, path);
      isWritten = false;
    }
    await (isWritten ? rm(temporary) : eraseTemporary(temporary));
  });
  return isWritten;
}

/**
 * Same as `writeAtomically`, but then overwrites the previous content, for secrets that must disappear with their file.
 * The limits of `eraseFile` apply; after a crash in between, the old content remains in free blocks.
 */
export async function replaceErasing(path: string, content: Uint8Array): Promise<void> {
  if (isWindows()) return replaceErasingByLink(path, content);
  const old = await open(path, "r+").catch((error: unknown) => {
    if (systemCode(error) === "ENOENT") return undefined;
    throw fileError(path, error);
  });
  try {
    await writeAtomically(path, content);
    if (old !== undefined) await overwrite(old);
  } finally {
    await old?.close();
  }
}

/**
 * The Windows variant of `replaceErasing`. Windows cannot replace an open file, so a hard link keeps the old content
 * reachable. After a crash, the link remains until the data folder is next opened.
 */
async function replaceErasingByLink(path: string, content: Uint8Array): Promise<void> {
  const old = temporaryFor(path);
  await link(path, old).catch((error: unknown) => {
    if (systemCode(error) !== "ENOENT") throw fileError(path, error);
  });
  try {
    await writeAtomically(path, content);
  } catch (error) {
    // Remove the link without overwriting its content, which may still be the content of `path`.
    await rm(old, { force: true }).catch(() => undefined);
    throw error;
  }
  await eraseFile(old);
}

async function overwrite(handle: FileHandle): Promise<void> {
  const { size } = await handle.stat();
  const zeros = new Uint8Array(Math.min(size, 1 << 20));
  for (let at = 0; at < size;) at += (await handle.write(zeros, 0, Math.min(zeros.length, size - at), at)).bytesWritten;
  await handle.sync();
}

/** Reads a file, a pipe or a device. @throws SwarmkeepError, `file-too-large` if it exceeds `maximumBytes` */
export async function readLimited(path: string, maximumBytes = 1 << 20): Promise<Uint8Array> {
  const tooLarge = (size?: number): SwarmkeepError =>
    new SwarmkeepError(
      `${path} ${size === undefined ? "has more bytes than" : `has ${size} bytes, above`} the limit of ${maximumBytes}`,
      {
        kind: "environment",
        code: "file-too-large",
        advice: "Check that the path refers to the right file.",
        details: { path, size, maximumBytes },
      },
    );
  let handle: FileHandle | undefined;
  try {
    handle = await open(path, "r");
    const stats = await handle.stat();
    // Pipes, devices and the kernel's files report no size. `end` is inclusive, so one byte beyond the limit is read.
    if (!stats.isFile() || stats.size === 0)
      return await readStream(handle.createReadStream({ end: maximumBytes, autoClose: false }), maximumBytes, tooLarge);
    if (stats.size > maximumBytes) throw tooLarge(stats.size);
    return await handle.readFile();
  } catch (error) {
    throw fileError(path, error);
  } finally {
    await handle?.close();
  }
}

/** Same as `readLimited`, but returns `undefined` if the file does not exist. */
export async function readIfPresent(path: string, maximumBytes?: number): Promise<Uint8Array | undefined> {
  try {
    return await readLimited(path, maximumBytes);
  } catch (error) {
    if (error instanceof SwarmkeepError && error.code === "file-missing") return undefined;
    throw error;
  }
}

/**
 * Overwrites `path` with zeros and removes it; ignores a missing file. Copy-on-write file systems and the spare blocks
 * of flash may keep the old content, so secrets should be stored only in sealed files.
 */
export async function eraseFile(path: string): Promise<void> {
  try {
    const handle = await open(path, "r+");
    try {
      failpoint("atomic-file.before-erase");
      await overwrite(handle);
      failpoint("atomic-file.after-erase");
    } finally {
      await handle.close();
    }
    await rm(path);
    await syncFolder(dirname(path));
  } catch (error) {
    if (systemCode(error) !== "ENOENT") throw fileError(path, error);
  }
}

/** Erases a temporary file, which may contain a secret; ignores a missing file. */
export async function eraseTemporary(path: string): Promise<void> {
  const taken = temporaryFor(join(dirname(path), "erased"));
  try {
    // The new name prevents a writer that is still running from moving the zeros into place.
    await rename(path, taken);
    // Another process that writes this folder, such as a ledger node, may have put a symbolic link in the file's place.
    const handle = await open(taken, constants.O_RDWR | constants.O_NOFOLLOW);
    try {
      // A second link may be the file in use: `writeIfAbsent` and `replaceErasingByLink` make one for a moment.
      if ((await handle.stat()).nlink === 1) await overwrite(handle);
    } finally {
      await handle.close();
    }
  } catch {
    // A file that cannot be overwritten, as on a full disk, is still removed.
  }
  for (const name of [path, taken]) await rm(name, { force: true });
}

/** Makes renames and removals in `folder` survive a power failure. */
export const syncFolder = syncPath;

/** Makes the content of a file, or the names in a folder, survive a power failure. */
export async function syncPath(path: string): Promise<void> {
  let handle: FileHandle | undefined;
  try {
    handle = await open(path, flagsForSync());
    await handle.sync();
  } catch (error) {
    if (!isFolderSyncDeclined(path, error)) throw error;
  } finally {
    await handle?.close();
  }
}

/** Same as `syncPath`, for callers that cannot await. */
export function syncPathBlocking(path: string): void {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, flagsForSync());
    fsyncSync(descriptor);
  } catch (error) {
    if (!isFolderSyncDeclined(path, error)) throw error;
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

/**
 * Erases temporary files that killed processes left in `folder` and its subfolders.
 * @param isOwn selects files and subfolders by the names of their path in `folder`; running processes may write to others
 */
export async function sweepTemporaries(
  folder: string,
  isOwn: (names: readonly string[]) => boolean = () => true,
): Promise<void> {
  for (const entry of await readdir(folder, { withFileTypes: true })) {
    if (!isOwn([entry.name])) continue;
    const path = join(folder, entry.name);
    if (entry.isDirectory()) await sweepTemporaries(path, (names) => isOwn([entry.name, ...names]));
    else if (entry.isFile() && TEMPORARY.test(entry.name)) await eraseTemporary(path);
  }
}
