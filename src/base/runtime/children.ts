/** Kills child processes when this one exits. With a listener for each, Node would warn of a leak from the eleventh on. */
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
  // A program that cannot be started is closed without an exit.
  child.once("exit", forget).once("close", forget);
}
