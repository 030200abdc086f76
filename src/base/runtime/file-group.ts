/**
 * Many small files that are stored together. A file that is synchronised alone waits for the disk's journal; here all are
 * written first, and then synchronised together. The guarantee is the same: when a function returns, every file survives
 * a power failure, and none is ever visible with a part of its content.
 */
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { rename, statfs } from "node:fs/promises";
import { release } from "node:os";
import { dirname, join } from "node:path";
import { promisify } from "node:util";

import { bytesToHex } from "@noble/hashes/utils.js";

import { PRIVATE_FILE, PRIVATE_FOLDER, eraseTemporary, makeFolder, syncPath } from "./atomic-file.js";
import { fileError } from "./errors.js";
import { failpoint } from "./failpoint.js";
import { inParallel } from "./in-parallel.js";
import { whileInUse } from "./windows-files.js";

/** New content of some files in one folder, which is created if it does not exist. */
export interface FolderContent {
  readonly folder: string;
  readonly files: readonly { readonly name: string; readonly content: Uint8Array | string }[];
}

type Contents = Iterable<FolderContent> | AsyncIterable<FolderContent>;

/** Files that are synchronised or renamed at the same time; the number of Node's threads limits them further. */
const IN_PARALLEL = 64;
/**
 * From this many files on, the whole file system is synced in one call. For fewer files that is not worthwhile, because
 * it also flushes whatever other programs have written.
 */
const WORTH_ALL = 32;

/**
 * Writes new files into a folder that nobody reads yet: the caller renames it when this returns. Files that exist are an
 * error. @throws SwarmkeepError
 */
export async function writeTogether(contents: Contents): Promise<void> {
  const written = new Set<string>();
  for await (const { folder, files } of contents) {
    for (const changed of await ensureFolder(folder)) written.add(changed);
    for (const { name, content } of files) {
      const path = join(folder, name);
      writeNew(path, content);
      written.add(path);
    }
    failpoint("file-group.after-write");
  }
  await syncAll([...written]);
  failpoint("file-group.after-sync");
}

/**
 * Replaces each file atomically, like `writeAtomically`. A crash may leave some files with the old content and others
 * with the new one; the caller repeats the call then. @throws SwarmkeepError
 */
export async function replaceTogether(contents: Contents): Promise<void> {
  const folders = new Set<string>();
  const pending = new Map<string, string>();
  try {
    for await (const { folder, files } of contents) {
      for (const changed of await ensureFolder(folder)) folders.add(changed);
      for (const { name, content } of files) {
        const temporary = join(folder, `.${name}.${bytesToHex(randomBytes(6))}.tmp`);
        pending.set(temporary, join(folder, name));
        writeNew(temporary, content);
      }
    }
    await syncAll([...pending.keys()]);
    failpoint("file-group.before-rename");
    await inParallel([...pending], IN_PARALLEL, async ([temporary, path]) => {
      await whileInUse(() => rename(temporary, path)).catch((error: unknown) => {
        throw fileError(path, error);
      });
      pending.delete(temporary);
      failpoint("file-group.after-rename");
    });
    await syncAll([...folders]);
  } finally {
    // The first error is reported; remaining temporary files are removed when the data folder is next opened.
    await inParallel(pending.keys(), IN_PARALLEL, (path) => eraseTemporary(path).catch(() => undefined));
  }
}

/** @returns the folders to synchronise: this one, and its parent if it is new */
async function ensureFolder(path: string): Promise<readonly string[]> {
  if (existsSync(path)) return [path];
  try {
    mkdirSync(path, { mode: PRIVATE_FOLDER });
  } catch {
    await makeFolder(path);
  }
  return [path, dirname(path)];
}

/**
 * Synchronous like `ensureFolder`: asynchronous calls take twice the processor time for a small file, and each waits for
 * its turn twice on a busy machine.
 */
function writeNew(path: string, content: Uint8Array | string): void {
  try {
    writeFileSync(path, content, { flag: "wx", mode: PRIVATE_FILE });
  } catch (error) {
    throw fileError(path, error);
  }
}

/** Makes files and folders of one file system survive a power failure. */
export async function syncAll(paths: readonly string[]): Promise<void> {
  const [first] = paths;
  if (first !== undefined && paths.length >= WORTH_ALL && (await syncFileSystem(first))) return;
  await inParallel(paths, IN_PARALLEL, (path) =>
    syncPath(path).catch((error: unknown) => {
      throw fileError(path, error);
    }),
  );
}

/**
 * File systems for which Linux's syncfs(2) "provides the same guarantees as fsync() called on every file": ext4, XFS,
 * Btrfs, F2FS and tmpfs. Network file systems and FUSE do not forward it to their servers, and overlays do not report
 * failed writes of the file system below them.
 */
const SYNCED_AS_A_WHOLE: ReadonlySet<number> = new Set([0xef53, 0x58465342, 0x9123683e, 0xf2f52010, 0x01021994]);

/**
 * Synchronises the file system of `path` by `sync -f`, since Node has no call for it.
 * @returns false if that is not possible or failed. Files then have to be synchronised one by one, which also reports
 * the file that could not be written
 */
async function syncFileSystem(path: string): Promise<boolean> {
  if (process.platform !== "linux" || !reportsWriteErrors(release())) return false;
  try {
    if (!SYNCED_AS_A_WHOLE.has((await statfs(path)).type)) return false;
    // Require GNU `sync`. The BusyBox and uutils versions report success even if the system call fails.
    const { stdout } = await promisify(execFile)("sync", ["--version"]);
    if (!stdout.includes("GNU coreutils")) return false;
    await promisify(execFile)("sync", ["-f", path]);
    return true;
  } catch {
    return false;
  }
}

/** Whether syncfs(2) reports failed writes, which it does since Linux 5.8. */
function reportsWriteErrors(kernel: string): boolean {
  const [major = 0, minor = 0] = kernel.split(".").map((part) => Number.parseInt(part, 10));
  return major > 5 || (major === 5 && minor >= 8);
}
