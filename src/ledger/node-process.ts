/**
 * Runs a local chain node as a child process that exits with its parent. An unexpected exit is explained from the
 * node's output.
 */
import { type ChildProcess, type SpawnOptions, spawn } from "node:child_process";
import { createInterface } from "node:readline";

import { killAtExit } from "../base/runtime/children.js";
import { LedgerError } from "./errors.js";

/** Number of output lines kept for error messages. */
const KEPT_LINES = 30;
/** How long to wait for remaining output after the node exits. */
const LAST_LINES_MILLISECONDS = 1_000;
/** Time for a node to exit after its signal is aborted. */
const EXIT_MILLISECONDS = 10_000;

export interface NodeProcessOptions extends Pick<SpawnOptions, "cwd" | "env"> {
  /** Name of the node in messages. */
  readonly kind: string;
  readonly program: string;
  readonly words: readonly string[];
  /** Matches the line that the node prints when it answers. */
  readonly ready: RegExp;
  /** Describes a failure that a line of output reports, such as "cannot listen". */
  readonly explain: (line: string) => string | undefined;
  /** Matches a line after which the node is killed, because it no longer works but does not exit. */
  readonly fatal?: RegExp;
  /** Receives each line of output. */
  readonly onLine?: ((line: string) => void) | undefined;
  /** Stops the node, also while it starts, and kills it if it hangs. */
  readonly signal?: AbortSignal;
}

export interface NodeProcess {
  readonly pid: number;
  /** The match of `NodeProcessOptions.ready`. */
  readonly ready: RegExpExecArray;
  /** Resolves when the process has exited: with undefined after `stop`, otherwise with the reason. Never rejects. */
  readonly ended: Promise<LedgerError | undefined>;
  /** Calls `prepare`, stops the process, and resolves when it has exited. */
  stop(prepare?: () => Promise<void>): Promise<void>;
}

/** @throws LedgerError `node-ended` if the node does not start, with the last lines of its output */
export async function startNodeProcess(options: NodeProcessOptions): Promise<NodeProcess> {
  const { kind, program, words, cwd, env } = options;
  options.signal?.throwIfAborted();
  // Use a separate process group, so that Ctrl-C does not reach the node and this program can shut it down cleanly.
  const child = spawn(program, words, { cwd, env, stdio: ["ignore", "pipe", "pipe"], detached: true });
  const lines: string[] = [];
  let stopping = false;
  const ended = new Promise<LedgerError | undefined>((resolve) => {
    const end = (how: string, cause?: unknown): void =>
      resolve(stopping ? undefined : new LedgerError("node-ended", `the local ${kind} node ${how}`, { lines }, cause));
    child.once("error", (cause) => end("cannot be started", cause));
    const reportExit = (code: number | null, signal: NodeJS.Signals | null): void => {
      const explained = lines.map(options.explain).find((how) => how !== undefined);
      const reason = lines.findLast((line) => /error|fatal/i.test(line)) ?? lines.at(-1) ?? "no output";
      if (explained !== undefined) end(explained);
      else if (code === 0) end("was stopped by another program");
      else end(signal === null ? `exited with code ${code}: ${reason}` : `was stopped by ${signal}`);
    };
    // The last lines can arrive after the exit, and a child process of the node can keep its output open.
    child.once("close", reportExit);
    child.once("exit", (code, signal) => void setTimeout(reportExit, LAST_LINES_MILLISECONDS, code, signal).unref());
  });
  killAtExit(child);
  const guard = stopAfterUs(child.pid);
  void ended.then(() => guard?.kill("SIGKILL"));
  const terminate = (): void => void (child.killed || child.kill("SIGTERM"));
  options.signal?.addEventListener("abort", () => {
    terminate();
    setTimeout(() => child.kill("SIGKILL"), EXIT_MILLISECONDS).unref();
  });

  // The output is read continuously, so that the node never blocks on it.
  const readiness = new Promise<RegExpExecArray>((resolve) => {
    for (const stream of [child.stdout, child.stderr]) {
      createInterface({ input: stream }).on("line", (line) => {
        const match = options.ready.exec(line);
        if (match !== null) resolve(match);
        options.onLine?.(line);
        if (options.fatal?.test(line) === true) child.kill("SIGKILL");
        if (line.trim() !== "") lines.push(line.trim().slice(0, 300));
        if (lines.length > KEPT_LINES) lines.shift();
      });
    }
  });
  const ready = await Promise.race([readiness, ended]);
  if (!Array.isArray(ready)) throw ready ?? new LedgerError("node-ended", `the local ${kind} node was stopped`);
  return {
    pid: child.pid ?? 0,
    ready,
    ended,
    stop: async (prepare) => {
      stopping = true;
      await prepare?.();
      terminate();
      await ended;
    },
  };
}

/**
 * Starts a shell that stops the node when this process dies: a node that outlives a killed process would keep its port
 * and write to its files.
 */
function stopAfterUs(pid: number | undefined): ChildProcess | undefined {
  if (pid === undefined) return undefined;
  const script = 'read -r _; kill "$0"; kill -CONT "$0"';
  const guard = spawn("/bin/sh", ["-c", script, String(pid)], { stdio: ["pipe", "ignore", "ignore"], detached: true });
  // Without such a shell, the node is started without this protection.
  return guard.on("error", () => undefined);
}
