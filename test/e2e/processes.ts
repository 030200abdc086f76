/** Processes of the built program. A guard kills the remaining ones at the end of the tests, however these end. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { closeSync, openSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

import { MAIN } from "../cli/command-line.js";
import { withConsent } from "../cli/permanent-commands.js";
import type { Host } from "./network/host.js";
import { PASSPHRASE } from "./waiting.js";

const GUARD = fileURLToPath(new URL("./guard.mjs", import.meta.url));

let guard: ChildProcess | undefined;

function told(line: string): void {
  if (guard === undefined) {
    guard = spawn(process.execPath, [GUARD], { stdio: ["pipe", "ignore", "ignore"], detached: true });
    guard.unref();
    (guard.stdin as unknown as { unref(): void }).unref();
  }
  guard.stdin?.write(`${line}\n`);
}

/** Registers a process that is killed at the end of the tests if it still runs. */
export function guarded(child: ChildProcess): void {
  watchPid(child.pid as number);
  child.once("exit", () => forgetPid(child.pid as number));
}

export function watchPid(pid: number): void {
  told(`+${pid}`);
}

export function forgetPid(pid: number): void {
  told(`-${pid}`);
}

/** Returns whether a process exists and is not a zombie. */
export function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}

export interface Ended {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** TEST_PROGRAM names a released program, and TEST_NODE another Node. */
function programFor({ TEST_PROGRAM = MAIN, TEST_NODE = process.execPath }: Record<string, string>): string[] {
  return [TEST_NODE, TEST_PROGRAM];
}

export interface Command {
  readonly child: ChildProcess;
  readonly ended: Promise<Ended>;
}

/** Keeps the contexts that `up` writes out of the home folder. */
export const OWN_CONTEXTS = { SWARMKEEP_CONTEXTS: join(tmpdir(), `swarmkeep-contexts-${randomUUID()}`) };
process.once("exit", () => rmSync(OWN_CONTEXTS.SWARMKEEP_CONTEXTS, { recursive: true, force: true }));

/** Starts the command `swarmkeep` like a user who confirms permanent changes, by default on this host. */
export function command(args: readonly string[], environment: Record<string, string> = {}, host?: Host): Command {
  // Released programs make these changes without a terminal, and some lack the option.
  const given = environment["TEST_PROGRAM"] === undefined ? withConsent(args) : args;
  const [file = "", ...words] = [...(host?.enter ?? []), ...programFor(environment), ...given];
  const child = spawn(file, words, {
    env: { ...process.env, ...OWN_CONTEXTS, SWARMKEEP_PASSPHRASE: PASSPHRASE, ...environment },
    stdio: ["ignore", "pipe", "pipe"],
  });
  guarded(child);
  let [stdout, stderr] = ["", ""];
  child.stdout?.setEncoding("utf8").on("data", (text: string) => (stdout += text));
  child.stderr?.setEncoding("utf8").on("data", (text: string) => (stderr += text));
  const ended = once(child, "close").then(([code, signal]) => ({
    code: code as number | null,
    signal: signal as NodeJS.Signals | null,
    stdout,
    stderr,
  }));
  return { child, ended };
}

/** Runs a command to its end. @throws Error with its output, unless its exit code is 0. */
export async function succeed(args: readonly string[], environment?: Record<string, string>): Promise<string> {
  const { code, stdout, stderr } = await command(args, environment).ended;
  // In this way every scenario also looks for options that a command ignores.
  if (code === 0 && !stderr.includes("option-unread")) return stdout.trim();
  throw new Error(`swarmkeep ${args.join(" ")} ended with ${code}: ${stderr}`);
}

/**
 * Runs a printed command in a shell and returns its output. @throws Error with the output, unless its exit code is 0.
 */
export async function pasted(line: string): Promise<string> {
  const { stdout } = await promisify(execFile)("/bin/sh", ["-c", line], { env: { ...process.env, ...OWN_CONTEXTS } });
  return stdout;
}

/**
 * Starts a process whose log is written to a file. `ready` resolves with its first line on standard output that reports
 * no step, or rejects at its end.
 */
export function daemon(
  args: readonly string[],
  logFile: string,
  environment: Record<string, string> = {},
  host?: Host,
): { readonly child: ChildProcess; readonly ready: Promise<string>; readonly ended: Promise<NodeJS.Signals | number> } {
  const log = openSync(logFile, "a");
  const [file = "", ...words] = [...(host?.enter ?? []), ...programFor(environment), ...args];
  const child = spawn(file, words, {
    env: { ...process.env, ...OWN_CONTEXTS, SWARMKEEP_PASSPHRASE: PASSPHRASE, ...environment },
    stdio: ["ignore", "pipe", log],
  });
  closeSync(log);
  guarded(child);
  const ended = once(child, "exit").then(([code, signal]) => (signal ?? code) as NodeJS.Signals | number);
  let lastLine = "";
  const line = new Promise<string>((resolve) => {
    if (child.stdout === null) return;
    createInterface({ input: child.stdout }).on(
      "line",
      (text) => (lastLine = text).startsWith('{"step":') || resolve(text),
    );
  });
  const ready = Promise.race([
    line,
    ended.then((how) => {
      // The test's folder is removed before anybody can read the log.
      const end = `${lastLine}\n${readFileSync(logFile, "utf8").slice(-2_000)}`;
      throw new Error(`swarmkeep ${args.join(" ")} ended with ${how} before it was ready: see ${logFile}\n${end}`);
    }),
  ]);
  ready.catch(() => undefined);
  return { child, ready, ended };
}
