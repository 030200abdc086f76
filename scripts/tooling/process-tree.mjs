// Finds the descendants of a process, and their processor time. Only Linux reports them; elsewhere there are none.
import { existsSync, readFileSync, readdirSync } from "node:fs";

/** USER_HZ, which is the same on all architectures of Linux that Node supports. */
const TICKS_PER_SECOND = 100;

/** Returns the parent of a process, and its seconds with those of its ended children (proc_pid_stat(5), fields 4 and 14 to 17). */
function statusOf(pid) {
  try {
    // The second field is a name that may contain spaces.
    const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1).split(" ").map(Number);
    return {
      pid,
      parent: fields[1],
      seconds: fields.slice(11, 15).reduce((sum, ticks) => sum + ticks) / TICKS_PER_SECOND,
    };
  } catch {
    return undefined; // The process has ended.
  }
}

function treeOf(root) {
  const pids = existsSync("/proc/self/stat") ? readdirSync("/proc").map(Number).filter(Number.isInteger) : [];
  const all = pids.flatMap((pid) => statusOf(pid) ?? []);
  const tree = all.filter(({ pid }) => pid === root);
  for (const { pid } of tree) tree.push(...all.filter(({ parent }) => parent === pid));
  return tree;
}

/** Returns the processor time of this process and its descendants, whether these have ended or still run. */
export function processorSeconds() {
  const { user, system } = process.cpuUsage();
  return Math.max(
    (user + system) / 1e6,
    treeOf(process.pid).reduce((sum, { seconds }) => sum + seconds, 0),
  );
}

export function signalTree(root, signal) {
  for (const pid of new Set([root, ...treeOf(root).map((one) => one.pid)])) {
    try {
      process.kill(pid, signal);
    } catch {
      // The process has ended.
    }
  }
}
