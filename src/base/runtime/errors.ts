/** Errors of the operating system, and exit codes. */
import { constants } from "node:os";

import { type ErrorKind, SwarmkeepError } from "../statements/errors.js";
import { isService } from "./service.js";

export { SwarmkeepError } from "../statements/errors.js";

/** 1 is also Node's exit code for an uncaught error; 0 is success. */
const EXIT_CODES: Readonly<Record<ErrorKind, number>> = {
  internal: 1,
  usage: 2,
  environment: 3,
  refused: 4,
  network: 5,
};

/** Codes of a secret that only a person can correct. */
const REFUSED_SECRETS: ReadonlySet<string> = new Set([
  "wrong-passphrase",
  "wrong-pin",
  "pin-locked",
  "pin-final-try",
  "pin-refused-before",
]);

/**
 * Returns the exit code for `error`: 1 internal, 2 usage, 3 environment, 4 refused, 5 network. A service reports a
 * refused secret with 4 instead of 3, since the units of all versions restart after 3.
 */
export function exitCode(error: unknown): number {
  if (!(error instanceof SwarmkeepError)) return EXIT_CODES.internal;
  return EXIT_CODES[isService() && REFUSED_SECRETS.has(error.code) ? "refused" : error.kind];
}

/** Whether `error` is a typed error with this code. */
export function hasCode(error: unknown, code: string): error is SwarmkeepError {
  return error instanceof SwarmkeepError && error.code === code;
}

/** Returns the `code` of a Node error (`ENOENT`, `ECONNREFUSED`, ...), if it has one. */
export function systemCode(error: unknown): string | undefined {
  if (!(error instanceof Error) || !("code" in error)) return undefined;
  // libuv has no name for this error.
  if ("errno" in error && error.errno === -constants.errno.EDQUOT) return "EDQUOT";
  return typeof error.code === "string" ? error.code : undefined;
}

/** Whether a write has failed for lack of blocks, inodes or quota, at a limit of size, or on a read-only file system. */
export function isUnwritable(error: unknown): boolean {
  const code = error instanceof SwarmkeepError ? error.details["system"] : systemCode(error);
  return code === "ENOSPC" || code === "EDQUOT" || code === "EFBIG" || code === "EROFS";
}

const FILE_ERRORS: ReadonlyMap<string, { code: string; problem: string; advice: string }> = new Map([
  ["ENOENT", { code: "file-missing", problem: "does not exist", advice: "Check the path, or restore the file." }],
  [
    "EACCES",
    {
      code: "file-forbidden",
      problem: "may not be accessed by this user",
      advice:
        "Run as the user that owns the file, or give that user access. Under swarmkeep-as, let the shell open the file: `- < FILE` to read it, `--out - > FILE` to write it.",
    },
  ],
  [
    "EPERM",
    {
      code: "file-forbidden",
      problem: "may not be changed by this user",
      advice: "Run as the user that owns the file, or lift its immutable flag.",
    },
  ],
  [
    "EROFS",
    {
      code: "file-forbidden",
      problem: "is on a read-only file system",
      advice: "Remount the file system for writing, or choose another folder.",
    },
  ],
  [
    "ENOSPC",
    {
      code: "disk-full",
      problem: "cannot be written: the disk is full",
      advice: "Free some space; data stored earlier is not affected.",
    },
  ],
  [
    "EDQUOT",
    {
      code: "disk-full",
      problem: "cannot be written: the user's disk quota is used up",
      advice: "Free some space or raise the quota; data stored earlier is not affected.",
    },
  ],
  ["EISDIR", { code: "not-a-file", problem: "is a folder, not a file", advice: "Give a file in this folder." }],
  [
    "ENOTDIR",
    {
      code: "not-a-folder",
      problem: "has a file where a folder is expected",
      advice: "Check the path.",
    },
  ],
  [
    "EMFILE",
    {
      code: "too-many-files",
      problem: "cannot be opened: this process has too many files open",
      advice: "Raise the limit of open files (ulimit -n).",
    },
  ],
]);

/** Converts the failure of a file operation to a typed error; typed errors are returned unchanged. */
export function fileError(path: string, cause: unknown): SwarmkeepError {
  if (cause instanceof SwarmkeepError) return cause;
  const known = FILE_ERRORS.get(systemCode(cause) ?? "");
  const problem = known?.problem ?? `cannot be used (${cause instanceof Error ? cause.message : String(cause)})`;
  return new SwarmkeepError(`${path} ${problem}`, {
    kind: "environment",
    code: known?.code ?? "file-error",
    advice: known?.advice ?? "Check the disk and the system log.",
    details: { path, system: systemCode(cause) },
    cause,
  });
}
