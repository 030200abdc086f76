/**
 * Suspends, throttles and ends processes. A shell sends the last signal when its input closes, which also happens if
 * this process is killed: a process that stayed behind would keep its lock and its ports from the next start.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import type { Socket } from "node:net";

import { pause } from "../base/runtime/clock.js";

/** Milliseconds for which a throttled process is suspended, and then runs. */
const THROTTLE = { suspended: 950, running: 50 } as const;

/** Runs a script with process ids as its arguments, in its own process group, so that ^C does not end it. */
function startShell(script: string, pids: readonly number[]) {
  const words = ["-c", script, "sh", ...pids.map(String)];
  return spawn("/bin/sh", words, { stdio: ["pipe", "pipe", "ignore"], detached: true });
}

/** Kills a child that has started, if it still runs when this process ends. */
export function endWithThisProcess(child: ChildProcess): void {
  const shell = startShell('read -r _; kill -s KILL "$@"', [child.pid as number]);
  for (const handle of [shell, shell.stdin as Socket, shell.stdout as Socket]) handle.unref();
  child.once("exit", () => shell.kill("SIGKILL"));
}

export async function whileSuspended<T>(pids: readonly number[], work: () => Promise<T>): Promise<T> {
  const shell = startShell('trap "" PIPE; kill -s STOP "$@"; echo; read -r _; kill -s CONT "$@"', pids);
  const ended = once(shell, "close");
  try {
    await Promise.race([once(shell.stdout, "data"), ended]);
    return await work();
  } finally {
    shell.stdin.destroy();
    await ended;
  }
}

/** Lets a process run only for a twentieth of the time, until `work` ends. */
export async function whileThrottled(pid: number, work: () => Promise<void>): Promise<void> {
  const end = new AbortController();
  const { signal } = end;
  let working: Promise<void> | undefined;
  const throttle = async (): Promise<void> => {
    await whileSuspended([pid], async () => {
      working ??= work().finally(() => end.abort());
      working.catch(() => undefined);
      await pause(THROTTLE.suspended, signal);
    });
    await pause(THROTTLE.running, signal);
  };
  while (!signal.aborted) await throttle();
  await working;
}
