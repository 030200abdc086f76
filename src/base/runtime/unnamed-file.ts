/**
 * Files that have no name until they are complete, so that the kernel frees them if their writer is killed (O_TMPFILE of
 * Linux). Node's `link` cannot name one, since it lacks AT_SYMLINK_FOLLOW, so the system's `ln -L` does.
 */
import { execFileSync } from "node:child_process";
import { constants } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";

/** O_TMPFILE of Linux's fcntl.h, on every processor that Node supports. */
const UNNAMED = 0o20_000_000 | constants.O_DIRECTORY;

let canLink: boolean | undefined;

/** Opens a new file in `folder`; undefined if the system, its `ln` or the file system does not support that. */
export async function openUnnamed(folder: string, mode: number): Promise<FileHandle | undefined> {
  // The `ln` of BusyBox has neither option.
  canLink ??= process.platform === "linux" && ln(["--version"]);
  return canLink ? open(folder, UNNAMED | constants.O_RDWR, mode).catch(() => undefined) : undefined;
}

/** Gives such a file a name, and returns whether it has. It never replaces a file. */
export function nameFile({ fd }: FileHandle, path: string): boolean {
  return ln(["-T", "--", "/proc/self/fd/3", path], fd);
}

/** Blocks, so that no signal is handled while a name may still appear. */
function ln(words: readonly string[], ...descriptors: number[]): boolean {
  try {
    execFileSync("ln", ["-L", ...words], { stdio: ["ignore", "ignore", "ignore", ...descriptors] });
    return true;
  } catch {
    return false;
  }
}
