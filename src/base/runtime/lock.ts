/**
 * Locks a folder for one process of a machine, also between containers (docs/reference/platforms.md).
 *
 * Claims are numbered files (`lock.1`, `lock.2`, ...): the highest number is valid, and is never removed. A process takes
 * the lock by creating the next number, which only one process can do, and then checking that no higher one exists; so two
 * processes that find the same stale claim cannot both take it.
 *
 * A claim names a kernel lock, `lock.RANDOM.live`, and is stale once that is free. It also identifies its process: some
 * file systems have no kernel locks.
 */
import { randomBytes } from "node:crypto";
import { link, readFile, readdir, rm, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import * as v from "../encoding/schema.js";
import { PRIVATE_FILE, makeFolder, writeAtomically } from "./atomic-file.js";
import { SwarmkeepError, fileError, hasCode, isUnwritable, systemCode } from "./errors.js";
import { holdKernelLock, isKernelLockHeld } from "./kernel-lock.js";
import { type ProcessIdentity, isInOtherContainer, isRunning, ownIdentity } from "./process-identity.js";
import { retry } from "./retry.js";
import { serviceRole } from "./service-role.js";

const CLAIM = /^lock\.[1-9][0-9]{0,14}$/;
const KERNEL_LOCK = /^lock\.[0-9a-f]{12}\.live$/;

/**
 * Claims that this process failed to release, for example on a full disk. It ignores them, so that it can take the lock
 * again.
 */
const abandoned = new Set<string>();
const nameOf = (path: string, { pid, namespace, kernelLock }: Claim): string =>
  `${path} ${pid} ${namespace} ${kernelLock}`;

/** The content of a claim file. `pid` is set to 0 when the lock is released. */
interface Claim extends ProcessIdentity {
  readonly kernelLock: string | undefined;
}

export interface Lock {
  release(): Promise<void>;
}

export interface LockHolder {
  /** The process id, as seen inside the lock owner's container. */
  readonly pid: number;
  /** The claim number, which distinguishes successive lock owners that have the same process id. */
  readonly number: number;
  /** For messages: "process 7 of another container". */
  readonly description: string;
  /** False if nothing shows whether the process still runs. */
  readonly isCertain: boolean;
}

/** @throws SwarmkeepError `folder-locked`, with the holder's process id in `details.pid` */
export async function takeLock(folder: string): Promise<Lock> {
  try {
    const own = await ownIdentity();
    for (;;) {
      const newest = await newestClaim(folder);
      const holder = await holderOf(folder, newest, own);
      if (holder !== undefined) throw locked(folder, holder);
      const lock = await tryNumber(folder, newest + 1, own);
      if (lock !== undefined) return lock;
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

/**
 * Same as `waitForLock`, for work that neither a hung process nor a full disk may prevent. It creates the folder, returns
 * undefined in those cases, and its `release` never fails.
 */
export async function lockIfPossible(
  folder: string,
  milliseconds: number,
  signal?: AbortSignal,
): Promise<Lock | undefined> {
  try {
    await makeFolder(folder);
    const lock = await waitForLock(folder, milliseconds, signal);
    return { release: () => lock.release().catch(() => undefined) };
  } catch (error) {
    if (hasCode(error, "folder-locked") || isUnwritable(error)) return undefined;
    throw error;
  }
}

/** Repeats `open` as long as it fails with `folder-locked`. @throws the last error of `open`; the signal's reason */
export function whileLocked<T>(open: () => Promise<T>, milliseconds: number, signal?: AbortSignal): Promise<T> {
  const delayAfter = (error: unknown): number | undefined =>
    error instanceof SwarmkeepError && error.code === "folder-locked" ? RETRY_MILLISECONDS : undefined;
  return retry(open, { milliseconds, signal, delayAfter });
}

/** Returns the process that holds the lock of a folder, if one does. Changes nothing. */
export async function lockHolder(folder: string): Promise<LockHolder | undefined> {
  try {
    return await holderOf(folder, await newestClaim(folder), await ownIdentity());
  } catch (error) {
    throw fileError(folder, error);
  }
}

/** Whether a file name belongs to the folder lock. Such files may be sockets, and should not be copied. */
export function isLockEntry(name: string): boolean {
  return CLAIM.test(name) || KERNEL_LOCK.test(name);
}

/** Returns undefined if another process was faster. */
async function tryNumber(folder: string, number: number, own: ProcessIdentity): Promise<Lock | undefined> {
  const path = claimPath(folder, number);
  const name = `lock.${bytesToHex(randomBytes(6))}.live`;
  // Take the kernel lock first, because a claim without it would look stale.
  const free = await holdKernelLock(folder, name);
  const claim: Claim = { ...own, kernelLock: free && name };
  let isTaken = false;
  try {
    if (!(await create(folder, path, claim))) return undefined;
    abandoned.delete(nameOf(path, claim));
    if ((await newestClaim(folder)) !== number) {
      await rm(path, { force: true });
      return undefined;
    }
    await removeEarlier(folder, number, name);
    isTaken = true;
  } catch (error) {
    abandoned.add(nameOf(path, claim));
    throw error;
  } finally {
    if (!isTaken) await free?.();
  }
  let released: Promise<void> | undefined;
  async function release(): Promise<void> {
    try {
      await withdraw(path, claim);
    } catch (error) {
      abandoned.add(nameOf(path, claim));
      throw error;
    } finally {
      await free?.();
    }
  }
  return { release: () => (released ??= release()) };
}

/** Creates a claim and its content atomically. Returns false if the number is taken. */
async function create(folder: string, path: string, claim: Claim): Promise<boolean> {
  const temporary = join(folder, `.lock.${bytesToHex(randomBytes(6))}.tmp`);
  try {
    await writeFile(temporary, JSON.stringify(claim), { mode: PRIVATE_FILE, flag: "wx" });
    return await link(temporary, path).then(
      () => true,
      (error: unknown) => {
        // ENOENT also means a lost race: the winner may have cleaned up this temporary file.
        if (systemCode(error) === "EEXIST" || systemCode(error) === "ENOENT") return false;
        throw error;
      },
    );
  } finally {
    await rm(temporary, { force: true });
  }
}

/** Releases a claim, unless the folder was renamed or replaced and the path no longer contains that claim. */
async function withdraw(path: string, claim: Claim): Promise<void> {
  const found = await readClaim(path);
  if (found?.pid !== claim.pid || found.kernelLock !== claim.kernelLock) return;
  await writeAtomically(path, JSON.stringify({ ...claim, pid: 0 })).catch(async (error: unknown) => {
    if (!isUnwritable(error)) throw error;
    // An empty claim is released too, and needs no space.
    await truncate(path).catch(() => Promise.reject(error));
  });
}

/**
 * Removes older claims and all other kernel locks, which belong to earlier owners or to processes that lost the race.
 */
async function removeEarlier(folder: string, number: number, kernelLock: string): Promise<void> {
  for (const name of await readdir(folder)) {
    const isEarlier = CLAIM.test(name) ? numberOf(name) < number : KERNEL_LOCK.test(name) && name !== kernelLock;
    // Ignore a failure: Windows cannot remove a file that a competing process still has open.
    if (isEarlier) await rm(join(folder, name)).catch(() => undefined);
  }
}

async function holderOf(folder: string, number: number, own: ProcessIdentity): Promise<LockHolder | undefined> {
  const claim = await readClaim(claimPath(folder, number));
  if (claim === undefined || abandoned.has(nameOf(claimPath(folder, number), claim))) return undefined;
  const { pid, kernelLock } = claim;
  const isElsewhere = isInOtherContainer(claim, own);
  const holder = { pid, number, description: `process ${pid}${isElsewhere ? " of another container" : ""}` };
  if (kernelLock === undefined && isElsewhere) return { ...holder, isCertain: false };
  const isHeld = kernelLock === undefined ? undefined : await isKernelLockHeld(folder, kernelLock);
  return (isHeld ?? (await isRunning(claim, own))) ? { ...holder, isCertain: true } : undefined;
}

function locked(folder: string, { pid, number, description, isCertain }: LockHolder): SwarmkeepError {
  const doubt = isCertain
    ? ""
    : ` If it has ended, which this file system cannot show, remove ${claimPath(folder, number)}.`;
  const role = serviceRole();
  const unit =
    role === undefined || role === "operator"
      ? ""
      : ` For its unit, run \`systemctl stop swarmkeep-${role === "own-mesh" ? "up" : role}\`, and start it again afterwards.`;
  return new SwarmkeepError(`${folder} is in use by ${description}`, {
    kind: "environment",
    code: "folder-locked",
    advice: `Stop ${description} first, or choose another data folder.${unit}${doubt}`,
    details: { folder, pid },
  });
}

function claimPath(folder: string, number: number): string {
  return join(folder, `lock.${number}`);
}

function numberOf(claimName: string): number {
  return Number(claimName.slice("lock.".length));
}

async function newestClaim(folder: string): Promise<number> {
  return Math.max(0, ...(await readdir(folder)).filter((name) => CLAIM.test(name)).map(numberOf));
}

const CLAIM_FIELDS = v.object({
  pid: v.integer(Number.MAX_SAFE_INTEGER, 1),
  started: v.string(),
  boot: v.string(),
  namespace: v.fallback(v.string(), ""),
  kernelLock: v.fallback(v.optional(v.text("the name of a lock", KERNEL_LOCK)), undefined),
});

/** Returns undefined for a claim that was released or removed, or that lost its content in a power failure. */
async function readClaim(path: string): Promise<Claim | undefined> {
  const text = await readFile(path, "utf8").catch((error: unknown) => {
    if (systemCode(error) === "ENOENT") return "";
    throw fileError(path, error);
  });
  const claim = v.tryJson(CLAIM_FIELDS, text);
  return claim && { ...claim, kernelLock: claim.kernelLock };
}
