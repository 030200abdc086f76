/** Tests with third-party software, skipped with a message if it is not installed. */
import { execFile, spawnSync } from "node:child_process";

import { IS_LONG_RUN } from "./long-run.js";

/** @param probe if `--version` would ask a server */
export const hasTool = (command: string, probe = "--version"): boolean =>
  spawnSync(command, [probe]).error === undefined;

/** Runs `define` if `command` can be started. `what` names the tests. */
export function withTool(command: string, what: string, define: () => void, probe?: string): void {
  if (hasTool(command, probe)) define();
  else it.skip(`${what}: install ${command} to run these`);
}

/** Starts Python with the libraries of the example and of the tests. `.ci/run` installs this script. */
export const PYTHON = "swarmkeep-test-python";

export interface Ran {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * Runs a program to its end, without blocking the servers of this process. It is killed after `seconds`, or twice that
 * in the long run, whose real cryptography needs up to three times the processor time.
 */
export function run(
  command: string,
  args: readonly string[],
  input?: string | Uint8Array,
  seconds = 120,
): Promise<Ran> {
  return new Promise((resolve) => {
    const timeout = 1000 * seconds * (IS_LONG_RUN ? 2 : 1);
    const child = execFile(command, args, { encoding: "utf8", timeout }, (error, stdout, stderr) => {
      const code = error === null ? 0 : typeof error.code === "number" ? error.code : 1;
      resolve({ code, stdout, stderr });
    });
    child.stdin?.on("error", () => undefined);
    child.stdin?.end(input);
  });
}

/** Options of Node for a program in TypeScript below `test`, with which it uses the last build of `src`. */
export const BUILT_SOURCES = ["--no-warnings", "--import", new URL("built-sources.mjs", import.meta.url).href];

/** Options with which Node runs a program of the tests from its source, without a compiler. */
export const TYPESCRIPT = ["--import", new URL("../scripts/tooling/typescript.mjs", import.meta.url).href];
