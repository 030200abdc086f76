// Runs a command whose output is collected, and which cannot keep its caller waiting for ever.
import { spawn } from "node:child_process";
import { getPriority, setPriority } from "node:os";

import { signalTree } from "./process-tree.mjs";

/** Time for the last output after an exit. A process that the command left behind can keep the pipes open. */
const DRAIN_MILLISECONDS = 5_000;

/**
 * Resolves with the output, and whether the command succeeded. It is killed after `silenceSeconds` without output.
 * `isShown` passes the output on as it arrives, and `env` replaces the environment. `onAlarm` gets what the command
 * writes to its file descriptor 3, as it arrives. `signal` ends the command with its descendants.
 */
export function runWatched(command, args, { silenceSeconds, niceness = 0, isShown = false, env, onAlarm, signal }) {
  const child = spawn(command, args, { stdio: ["ignore", "pipe", "pipe", ...(onAlarm ? ["pipe"] : [])], env });
  child.stdio[3]?.on("data", onAlarm);
  let killing;
  const stop = () => {
    signalTree(child.pid, "SIGTERM");
    killing = setTimeout(() => signalTree(child.pid, "SIGKILL"), DRAIN_MILLISECONDS);
  };
  signal?.addEventListener("abort", stop);
  // Only root may raise the priority that the child has inherited.
  if (child.pid !== undefined && niceness > Math.max(getPriority(), 0)) setPriority(child.pid, niceness);
  const printed = [];
  const print = (bytes, to) => {
    printed.push(bytes);
    if (isShown) to.write(bytes);
  };
  const silence = setTimeout(() => {
    print(Buffer.from(`\nerror: ${command} printed nothing for ${silenceSeconds} s and was killed\n`), process.stderr);
    child.kill("SIGKILL");
  }, silenceSeconds * 1_000);
  const read = (from, to) =>
    from.on("data", (bytes) => {
      silence.refresh();
      print(bytes, to);
    });
  read(child.stdout, process.stdout);
  read(child.stderr, process.stderr);
  child.once("exit", () => {
    signal?.removeEventListener("abort", stop);
    clearTimeout(killing);
    setTimeout(() => child.stdio.forEach((stream) => stream?.destroy()), DRAIN_MILLISECONDS).unref();
  });
  return new Promise((resolve, reject) => {
    child.once("error", reject);
    child.once("close", (code) => resolve({ ok: code === 0, text: Buffer.concat(printed).toString() }));
  }).finally(() => clearTimeout(silence));
}
