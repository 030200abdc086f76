/** Suspends processes of the mesh, to show an outage or an overloaded machine. */
import { spawn } from "node:child_process";
import { once } from "node:events";

import { pause } from "../base/runtime/clock.js";

/**
 * A shell sends both signals, the second when its input closes. That also happens if this process is killed, and a
 * validator that stayed suspended would keep its folder's lock and its ports.
 */
const SUSPEND = 'trap "" PIPE; kill -s STOP "$@"; echo; read -r _; kill -s CONT "$@"';
/** Milliseconds for which a throttled process is suspended, and then runs. */
const THROTTLE = { suspended: 950, running: 50 } as const;

export async function whileSuspended<T>(pids: readonly number[], work: () => Promise<T>): Promise<T> {
  // In its own process group, so that ^C does not end it.
  const shell = spawn("/bin/sh", ["-c", SUSPEND, "sh", ...pids.map(String)], {
    stdio: ["pipe", "pipe", "ignore"],
    detached: true,
  });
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
