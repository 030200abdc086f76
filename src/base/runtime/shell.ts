/** Runs a user's shell command, such as a hook, which may leave programs running in the background. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import type { Readable } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { isatty } from "node:tty";

import { pause, untilAborted } from "./clock.js";
import { type ProgramOptions, programEnvironment } from "./programs.js";

/** Bytes kept from the end of the standard error. */
const KEPT_BYTES = 65_536;
/** A stream that is open for this long after the shell's exit belongs to a background program. */
const DRAIN_MILLISECONDS = 100;
/** Time between SIGTERM and SIGKILL. */
const GRACE_MILLISECONDS = 2_000;
const IS_WINDOWS = process.platform === "win32";
const READER = IS_WINDOWS ? 'findstr "^"' : "exec cat";

/**
 * Runs a command of /bin/sh or cmd.exe until the shell exits. The time limit and the signal stop it. Rejects with an
 * error for `failureOf`.
 */
export async function runShell(command: string, options: Omit<ProgramOptions, "input">): Promise<void> {
  const { timeout, env, cwd, signal } = options;
  signal?.throwIfAborted();
  // Node creates a process group only with a new session, in which sudo could not ask at the terminal.
  const hasGroup = !IS_WINDOWS && !isatty(0) && !isatty(2);
  const shell = spawn(command, {
    shell: true,
    cwd,
    env: programEnvironment(env),
    detached: hasGroup,
    stdio: ["ignore", "ignore", "pipe"],
  });
  await once(shell, "spawn");
  let stderr = Buffer.alloc(0);
  shell.stderr.on("data", (chunk: Buffer) => (stderr = Buffer.concat([stderr, chunk]).subarray(-KEPT_BYTES)));
  const [exited, closed] = [new AbortController(), new AbortController()];
  shell.once("exit", () => exited.abort()).once("close", () => closed.abort());

  await untilAborted(pause(timeout, exited.signal), signal).catch(() => undefined);
  const isStopped = !exited.signal.aborted;
  const limit = isStopped && signal?.aborted !== true ? ` at its time limit of ${timeout / 1000} s` : "";
  if (isStopped) {
    kill(shell, hasGroup, "SIGTERM");
    await pause(GRACE_MILLISECONDS, closed.signal);
    kill(shell, hasGroup, "SIGKILL");
    await pause(GRACE_MILLISECONDS, exited.signal);
  }
  await pause(DRAIN_MILLISECONDS, closed.signal);
  // In a busy process the timer can fire before the pipe is read.
  await setImmediate();
  if (shell.stderr.readable) discard(shell.stderr);
  if (!isStopped && shell.exitCode === 0) return;
  const code = isStopped ? `${shell.signalCode ?? "SIGTERM"}${limit}` : shell.exitCode;
  throw Object.assign(new Error("the command failed"), { code, signal: shell.signalCode, stderr });
}

function kill(shell: ChildProcess, hasGroup: boolean, signal: NodeJS.Signals): void {
  try {
    if (hasGroup) process.kill(-(shell.pid as number), signal);
    else shell.kill(signal);
  } catch {
    // The processes have exited, or belong to another user.
  }
}

/**
 * Hands a pipe to a process that discards its content, and exits with its last writer. Without a reader that outlives
 * this process, a background program would get SIGPIPE. Passing on this process's standard error instead would block
 * a caller that reads it to its end, such as ssh or cron.
 */
function discard(stream: Readable): void {
  spawn(READER, {
    shell: true,
    env: programEnvironment(),
    detached: true,
    windowsHide: true,
    stdio: [stream, "ignore", "ignore"],
  })
    .on("error", () => undefined)
    .unref();
  stream.destroy();
}
