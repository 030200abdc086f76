/** Runs a long-running command as a separate process, with its log in a file. */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

import * as v from "../base/encoding/schema.js";
import { killAtExit } from "../base/runtime/children.js";
import { readLimited } from "../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { OWNED_ENVIRONMENT, type OwnerMessage, type ShareRequest } from "../base/runtime/owner.js";
import { shareCompiledCode } from "./compile-cache.js";
import { rotateLog } from "./log-rotation.js";

export interface DaemonOptions {
  readonly name: string;
  /** Node's options and the file to run; `swarmkeep` by default. */
  readonly program?: readonly string[];
  /** Arguments after the program. */
  readonly words: readonly string[];
  readonly logFile: string;
  /** Code of the error for an unexpected exit. */
  readonly endCode: string;
  /**
   * Stops the process if it is aborted before the process is ready: a validator without a ledger waits for it
   * indefinitely.
   */
  readonly signal: AbortSignal;
  /** An IPC message that the process receives before it starts working. */
  readonly firstMessage?: OwnerMessage;
  /** Gets the process's IPC messages, also before it is ready. */
  readonly onMessage?: ((message: ShareRequest) => void) | undefined;
}

export interface DaemonProcess {
  readonly name: string;
  readonly pid: number;
  /** The command-line arguments for restarting the process. */
  readonly words: readonly string[];
  /** The JSON output that the process printed on becoming ready. */
  readonly ready: Readonly<Record<string, unknown>>;
  /** Resolves when the process exits: with undefined after `stop`, otherwise with the reason. */
  readonly ended: Promise<SwarmkeepError | undefined>;
  /** Sends an IPC message to the process. Does nothing if it has exited. */
  send(message: OwnerMessage): void;
  /** Stops the process, and resolves after its exit. */
  stop(): Promise<void>;
}

export interface ExplorerProcess extends DaemonProcess {
  /** Address for a browser. */
  readonly url: string;
}

/** Milliseconds for an orderly shutdown before the process is killed. */
const PATIENCE_MILLISECONDS = 8_000;
/** Limits glibc to one malloc arena to save memory, like deploy/systemd/swarmkeep-validator.service. */
const ONE_ARENA = { MALLOC_ARENA_MAX: "1" } as const;
export const MAIN = fileURLToPath(new URL("../cli/main.js", import.meta.url));

/** Starts the process and resolves once it reports that it is ready. @throws SwarmkeepError with the code `endCode` */
export async function startDaemon(options: DaemonOptions): Promise<DaemonProcess> {
  const { name, program = [MAIN], words, logFile, signal } = options;
  const log = openSync(logFile, "a", 0o600);
  // Start the child in its own process group, so that ^C at a terminal reaches only this process, which then stops its
  // children in order. The child exits by itself if this process is killed.
  const child = spawn(process.execPath, [...program, ...words, "--json"], {
    stdio: ["ignore", "pipe", log, "ipc"],
    env: { ...ONE_ARENA, ...shareCompiledCode(), ...process.env, ...OWNED_ENVIRONMENT },
    detached: true,
  });
  closeSync(log);
  // Pass a callback, so that sending on a closed channel emits no `error` event. `ended` reports the exit.
  const send = (message: OwnerMessage): void => void child.send(message, () => undefined);
  if (options.firstMessage !== undefined && child.pid !== undefined) send(options.firstMessage);
  child.on("message", (message: ShareRequest) => options.onMessage?.(message));
  let stopping = false;
  const ended = new Promise<SwarmkeepError | undefined>((resolve) => {
    child.once("error", (cause) => resolve(endedError(options, "cannot be started", cause)));
    child.once("exit", (code, signal) => {
      if (stopping) return resolve(undefined);
      // Read no error from the log if a signal killed the process: it wrote none, and the log may end with an earlier
      // process's error.
      void (signal === null ? lastError(logFile) : Promise.resolve(undefined)).then((last) => {
        const said = last === undefined ? "" : `: ${last.message}`;
        resolve(endedError(options, `ended with ${signal ?? `exit code ${code}`}${said}`, last));
      });
    });
  });
  killAtExit(child);
  const exited = new AbortController();
  void rotateLog(logFile, exited.signal);
  void ended.then(() => exited.abort());

  const stop = async (): Promise<void> => {
    stopping = true;
    child.kill("SIGCONT");
    child.kill("SIGTERM");
    const timer = setTimeout(() => child.kill("SIGKILL"), PATIENCE_MILLISECONDS);
    await ended;
    clearTimeout(timer);
  };
  const stopEarly = (): void => void stop();
  signal.addEventListener("abort", stopEarly);
  if (signal.aborted) stopEarly();
  const ready = await Promise.race([readiness(child), ended]);
  signal.removeEventListener("abort", stopEarly);
  if (ready === undefined || ready instanceof SwarmkeepError) throw ready ?? endedError(options, "was stopped");
  return {
    name,
    pid: child.pid as number,
    words,
    ready,
    ended,
    send,
    stop,
  };
}

function readiness(child: ChildProcess): Promise<Readonly<Record<string, unknown>>> {
  return new Promise((resolve) => {
    if (child.stdout === null) return;
    createInterface({ input: child.stdout }).on("line", (line) => {
      const ready = line.includes('"ready":true') ? v.tryJson(v.anyObject, line) : undefined;
      if (ready !== undefined) resolve(ready);
    });
  });
}

function endedError({ name, logFile, endCode }: DaemonOptions, how: string, cause?: unknown): SwarmkeepError {
  return new SwarmkeepError(`${name} ${how}`, {
    kind: "environment",
    code: endCode,
    advice: `Its log is ${logFile}.`,
    details: { name, logFile },
    cause,
  });
}

/**
 * Returns the last error that the command wrote to its log file in `--json` format. Ordinary log lines begin
 * differently, and are skipped.
 */
async function lastError(logFile: string): Promise<{ readonly code: string; readonly message: string } | undefined> {
  const text = await readLimited(logFile, 1 << 26).then(
    (content) => Buffer.from(content).toString("utf8"),
    () => "",
  );
  const line = text.split("\n").findLast((candidate) => candidate.startsWith('{"error":{'));
  return v.tryJson(v.object({ error: v.object({ code: v.string(), message: v.string() }) }), line)?.error;
}
