/** Rules of Windows for synchronising and renaming files. On other systems these functions change nothing. */
import { statSync } from "node:fs";

import { systemCode } from "./errors.js";
import { retry } from "./retry.js";

const IN_USE = { codes: ["EPERM", "EBUSY"], attempts: 40, delayMilliseconds: 50 };
const NOT_SYNCHRONISED = ["EPERM", "EACCES", "EISDIR", "EINVAL", "ENOTSUP"];

export const isWindows = (): boolean => process.platform === "win32";

/**
 * Returns the `open` flags for fsync. Windows needs write access, while other systems can open folders only for
 * reading.
 */
export const flagsForSync = (): string => (isWindows() ? "r+" : "r");

/**
 * Returns whether Windows declined to synchronise a folder, as it may for one that the user cannot write, such as
 * `C:\`.
 */
export function isFolderSyncDeclined(path: string, error: unknown): boolean {
  return isWindows() && NOT_SYNCHRONISED.includes(systemCode(error) ?? "") && statSync(path).isDirectory();
}

/**
 * Retries a rename for two seconds, because Windows cannot replace a file that a reader or a virus scanner has open.
 */
export function whileInUse(rename: () => Promise<void>): Promise<void> {
  const delayAfter = (error: unknown): number | undefined =>
    isWindows() && IN_USE.codes.includes(systemCode(error) ?? "") ? IN_USE.delayMilliseconds : undefined;
  return retry(rename, { attempts: IN_USE.attempts, delayAfter });
}
