/** Identifies a process despite the reuse of process ids. The additional fields are available only on Linux. */
import { readFile, readlink } from "node:fs/promises";

import { systemCode } from "./errors.js";

/** The string fields are empty if unknown. */
export interface ProcessIdentity {
  readonly pid: number;
  /** Clock ticks between the boot and the start of the process. */
  readonly started: string;
  readonly boot: string;
  /** The namespace in which `pid` is valid. */
  readonly namespace: string;
}

export async function ownIdentity(): Promise<ProcessIdentity> {
  const { pid } = process;
  if (process.platform !== "linux") return { pid, started: "", boot: "", namespace: "" };
  const [started = "", boot, namespace] = await Promise.all([
    startOf("self"),
    readFile("/proc/sys/kernel/random/boot_id", "utf8"),
    readlink("/proc/self/ns/pid").catch(() => ""),
  ]);
  return { pid, started, boot: boot.trim(), namespace };
}

/**
 * Whether `other` was started since the last boot in a different PID namespace, so that its id cannot be checked here.
 */
export function isInOtherContainer(other: ProcessIdentity, own: ProcessIdentity): boolean {
  return other.boot === own.boot && other.namespace !== "" && other.namespace !== own.namespace;
}

/** Whether the process runs in this namespace. */
export async function isRunning(other: ProcessIdentity, own: ProcessIdentity): Promise<boolean> {
  if (other.boot !== own.boot || isInOtherContainer(other, own)) return false;
  try {
    return process.platform === "linux" ? (await startOf(other.pid)) === other.started : process.kill(other.pid, 0);
  } catch (error) {
    // A process of another user cannot be signalled.
    return process.platform !== "linux" && systemCode(error) === "EPERM";
  }
}

/** Returns a process's start time, or undefined for a zombie. Rejects if the process no longer exists. */
async function startOf(pid: number | "self"): Promise<string | undefined> {
  const stat = await readFile(`/proc/${pid}/stat`, "utf8");
  // The name in parentheses may contain any character. After it come the state (field 3) and others; the start time is
  // field 22.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return fields[0] === "Z" || fields[0] === "X" ? undefined : fields[19];
}
