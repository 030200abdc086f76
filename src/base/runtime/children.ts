/**
 * Kills child processes when this process exits. They share one listener, because Node warns of a leak above ten
 * listeners.
 */
import type { ChildProcess } from "node:child_process";

const children = new Set<ChildProcess>();

function killAll(): void {
  for (const child of children) child.kill("SIGKILL");
}

export function killAtExit(child: ChildProcess): void {
  if (children.size === 0) process.once("exit", killAll);
  children.add(child);
  const forget = (): void => {
    if (children.delete(child) && children.size === 0) process.off("exit", killAll);
  };
  // A child that fails to spawn emits `close` but not `exit`.
  child.once("exit", forget).once("close", forget);
}
