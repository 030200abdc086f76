/** The processes of this machine, on Linux only. */
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";

/** Returns the processes whose command line contains the folder: chain, validators, and the command itself. */
export function processesOf(folder: string): string[] {
  return readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name) && Number(name) !== process.pid)
    .filter((pid) => {
      try {
        return readFileSync(join("/proc", pid, "cmdline"), "utf8").includes(folder);
      } catch {
        return false;
      }
    });
}
