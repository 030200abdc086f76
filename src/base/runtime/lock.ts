/**
 * Locks a folder for one process. The lock file identifies its holder by process id, start time and boot, so that the
 * lock of a killed process is known to be stale even if its process id was reused.
 *
 * Files are numbered (`lock.1`, `lock.2`, ...): the highest number is valid, and is never removed. A process takes the
 * lock by creating the next number, which only one process can do, and then checking that no higher one exists; so two
 * processes that find the same stale lock cannot both take it. The folder must not be shared between machines.
 */
import { randomBytes } from "node:crypto";
import { link, readFile, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { PRIVATE_FILE, writeAtomically } from "./atomic-file.js";
import { SwarmkeepError, fileError, systemCode } from "./errors.js";
import { retry } from "./retry.js";

interface Holder {
  /** 0 after the release. */
  readonly pid: number;
  /** Clock ticks between boot and the start of the process, and the boot's identifier; empty if unknown. */
  readonly started: string;
  readonly boot: string;
}

export interface Lock {
  release(): Promise<void>;
}

/** @throws SwarmkeepError `folder-locked`, with the holder's process id in `details.pid` */
export async function takeLock(folder: string): Promise<Lock> {
  try {
    const holder = await describe(process.pid);
    for (;;) {
      const newest = await newestLock(folder);
      if (newest !== 0) await expectFree(folder, newest);
      const own = newest + 1;
      if (!(await claim(folder, own, holder))) continue;
      if ((await newestLock(folder)) !== own) {
        await rm(lockPath(folder, own), { force: true });
        continue;
      }
      await removeBelow(folder, own);
      return { release: () => writeAtomically(lockPath(folder, own), JSON.stringify({ ...holder, pid: 0 })) };
    }
  } catch (error) {
    throw fileError(folder, error);
  }
}

const RETRY_MILLISECONDS = 25;

/** Same as `takeLock`, but waits for a lock that is in use. @throws also if `signal` is aborted while it waits */
export function waitForLock(folder: string, milliseconds: number, signal?: AbortSignal): Promise<Lock> {
  return whileLocked(() => takeLock(folder), milliseconds, signal);
}

/** Repeats `open` as long as it fails with `folder-locked`. @throws the last error of `open`; the signal's reason */
export function whileLocked<T>(open: () => Promise<T>, milliseconds: number, signal?: AbortSignal): Promise<T> {
  const delayAfter = (error: unknown): number | undefined =>
    error instanceof SwarmkeepError && error.code === "folder-locked" ? RETRY_MILLISECONDS : undefined;
  return retry(open, { milliseconds, signal, delayAfter });
}

function lockPath(folder: string, number: number): string {
  return join(folder, `lock.${number}`);
}

async function lockNumbers(folder: string): Promise<number[]> {
  const names = await readdir(folder);
  return names.filter((name) => /^lock\.[1-9][0-9]{0,14}$/.test(name)).map((name) => Number(name.slice(5)));
}

async function newestLock(folder: string): Promise<number> {
  return Math.max(0, ...(await lockNumbers(folder)));
}

async function removeBelow(folder: string, number: number): Promise<void> {
  for (const old of await lockNumbers(folder)) {
    if (old < number) await rm(lockPath(folder, old), { force: true });
  }
}

/** Creates a lock file and its content atomically. Returns false if the number is taken. */
async function claim(folder: string, number: number, holder: Holder): Promise<boolean> {
  const temporary = join(folder, `.lock.${bytesToHex(randomBytes(6))}.tmp`);
  await writeFile(temporary, JSON.stringify(holder), { mode: PRIVATE_FILE, flag: "wx" });
  try {
    await link(temporary, lockPath(folder, number));
    return true;
  } catch (error) {
    if (systemCode(error) === "EEXIST") return false;
    throw error;
  } finally {
    await rm(temporary, { force: true });
  }
}

/** Returns the id of the process that holds the lock of a folder, if one does. Changes nothing. */
export async function lockHolder(folder: string): Promise<number | undefined> {
  try {
    return await holderOf(folder, await newestLock(folder));
  } catch (error) {
    throw fileError(folder, error);
  }
}

async function holderOf(folder: string, number: number): Promise<number | undefined> {
  let text: string;
  try {
    text = await readFile(lockPath(folder, number), "utf8");
  } catch (error) {
    // Another process has just taken over: the next iteration finds its number.
    if (systemCode(error) === "ENOENT") return undefined;
    throw error;
  }
  const holder = parse(text);
  if (holder === undefined || holder.pid === 0) return undefined;
  const alive = await describe(holder.pid).catch(() => undefined);
  return alive?.started === holder.started && alive.boot === holder.boot ? holder.pid : undefined;
}

async function expectFree(folder: string, number: number): Promise<void> {
  const pid = await holderOf(folder, number);
  if (pid === undefined) return;
  throw new SwarmkeepError(`${folder} is in use by process ${pid}`, {
    kind: "environment",
    code: "folder-locked",
    advice: `Stop process ${pid} first, or choose another data folder.`,
    details: { folder, pid },
  });
}

/** Returns undefined for a lock file that lost its content in a power failure; it has no holder. */
function parse(text: string): Holder | undefined {
  try {
    const { pid, started, boot } = JSON.parse(text) as Record<string, unknown>;
    if (!Number.isSafeInteger(pid) || typeof started !== "string" || typeof boot !== "string") return undefined;
    return { pid: pid as number, started, boot };
  } catch {
    return undefined;
  }
}

/** Rejects if the process does not exist. */
async function describe(pid: number): Promise<Holder> {
  if (process.platform !== "linux") {
    process.kill(pid, 0);
    return { pid, started: "", boot: "" };
  }
  const [stat, boot] = await Promise.all([
    readFile(`/proc/${pid}/stat`, "utf8"),
    readFile("/proc/sys/kernel/random/boot_id", "utf8"),
  ]);
  // The name in parentheses may contain any character. After it come the state (field 3) and others; the start time is
  // field 22.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  if (fields[0] === "Z" || fields[0] === "X") throw new Error(`process ${pid} has ended`);
  return { pid, started: fields[19] ?? "", boot: boot.trim() };
}
