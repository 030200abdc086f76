/**
 * Temporary files and folders outside data folders, where no lock shows that nobody writes. They are erased when this
 * process ends. Their names identify the writer, so that the next writer can erase what a killed process has left.
 */
import { createHash, randomBytes } from "node:crypto";
import fs from "node:fs";
import { lstat, mkdir, readdir, rm } from "node:fs/promises";
import { constants, hostname } from "node:os";
import { basename, dirname, join } from "node:path";

import { type ProcessIdentity, isRunning, ownIdentity } from "./process-identity.js";

/** What follows the prefix: place, process id and start of the writer, and a random part. */
const SUFFIX = /^(?:([0-9a-f]{8})-([1-9][0-9]{0,9})-([0-9]*)\.)?[0-9a-f]{12}\.tmp$/;
/** A writer on another machine or in another container cannot be examined, and counts as dead after this idle time. */
const IDLE_MILLISECONDS = 86_400_000;
/** SIGHUP arrives when the terminal closes. */
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;
const ZEROS_BYTES = 1 << 20;

const inUse = new Set<string>();
let ownsSignals = false;
let isWatching = false;

/** Lets this module handle the signals that would end the process. Only programs call it, never a library. */
export function eraseTemporariesOnSignals(): void {
  ownsSignals = true;
}

/** Returns a new path that begins with `prefix`. It is passed to `eraseAtEnd`. */
export async function temporaryPath(prefix: string): Promise<string> {
  const own = await ownIdentity();
  const path = `${prefix}${placeOf(own)}-${own.pid}-${own.started}.${randomBytes(6).toString("hex")}.tmp`;
  eraseAtEnd(path);
  return path;
}

/** Erases what is at `path` when the process ends, unless `forgetTemporary` is called before. */
export function eraseAtEnd(path: string): void {
  watchEnd();
  inUse.add(path);
}

export function forgetTemporary(path: string): void {
  inUse.delete(path);
}

/**
 * Creates a private folder like `mkdtemp`, after removing those of this prefix that killed processes have left. The
 * caller ends with `removeTemporaryFolder`, also after renaming it.
 */
export async function makeTemporaryFolder(prefix: string): Promise<string> {
  await eraseAbandoned(prefix);
  const path = await temporaryPath(prefix);
  await mkdir(path, { mode: 0o700 }).catch((error: unknown) => {
    forgetTemporary(path);
    throw error;
  });
  return path;
}

export async function removeTemporaryFolder(path: string): Promise<void> {
  await rm(path, { recursive: true, force: true });
  forgetTemporary(path);
}

/** Erases the temporaries of this prefix whose writer has ended, as far as this user may. */
export async function eraseAbandoned(prefix: string): Promise<void> {
  const [folder, start] = [dirname(prefix), basename(prefix)];
  for (const name of await readdir(folder).catch(() => [])) {
    const suffix = name.startsWith(start) ? SUFFIX.exec(name.slice(start.length)) : null;
    const path = join(folder, name);
    if (suffix !== null && (await isAbandoned(path, suffix).catch(() => false))) eraseNow(path);
  }
}

async function isAbandoned(path: string, [, place, pid, started = ""]: RegExpExecArray): Promise<boolean> {
  // Names without a writer are left by earlier versions.
  if (place === undefined) return (await lstat(path)).isFile();
  const own = await ownIdentity();
  if (place !== placeOf(own)) return Date.now() - (await lstat(path)).mtimeMs > IDLE_MILLISECONDS;
  return !(await isRunning({ ...own, pid: Number(pid), started }, own));
}

/** Names the processes that can examine each other. It includes the user, since /proc may hide those of others. */
function placeOf({ namespace }: ProcessIdentity): string {
  return createHash("sha256").update([hostname(), namespace, process.geteuid?.()].join()).digest("hex").slice(0, 8);
}

/**
 * Listens from the first temporary on, since a listener cannot interrupt blocking work. It stays, since Node drops a
 * signal whose listener is removed before it has run.
 */
function watchEnd(): void {
  if (isWatching) return;
  isWatching = true;
  const eraseAll = (): void => inUse.forEach(eraseNow);
  process.on("exit", eraseAll);
  for (const signal of ownsSignals ? SIGNALS : []) {
    // It runs first, while listeners of `once` still count.
    process.prependListener(signal, function end() {
      // Another listener stops the program in order, and its writes end by themselves.
      if (process.listenerCount(signal) > 1) return;
      eraseAll();
      process.off(signal, end);
      try {
        process.kill(process.pid, signal);
      } finally {
        // Windows cannot raise SIGHUP, and the first process of a container ignores signals without a listener.
        process.exit(128 + constants.signals[signal]);
      }
    });
  }
}

/** Overwrites and removes a file, or removes a folder. It blocks, since a process that ends cannot wait. */
function eraseNow(path: string): void {
  try {
    const file = fs.openSync(path, fs.constants.O_RDWR | fs.constants.O_NOFOLLOW | fs.constants.O_NONBLOCK);
    try {
      // Without its name, a write that is still under way cannot move the zeros into place.
      fs.unlinkSync(path);
      // Another link is the finished file.
      if (fs.fstatSync(file).nlink === 0) overwriteNow(file);
    } finally {
      fs.closeSync(file);
    }
  } catch {
    // What cannot be overwritten, as on a full disk, is still removed.
  }
  try {
    fs.rmSync(path, { recursive: true, force: true, maxRetries: 3 });
  } catch {
    // The next writer tries again.
  }
}

/** Overwrites an open file with zeros. */
export function overwriteNow(file: number): void {
  const { size } = fs.fstatSync(file);
  const zeros = new Uint8Array(Math.min(size, ZEROS_BYTES));
  for (let at = 0; at < size;) at += fs.writeSync(file, zeros, 0, Math.min(zeros.length, size - at), at);
  fs.fsyncSync(file);
}
