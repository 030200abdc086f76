/** A reader's bash, which keeps its variables, functions and jobs from one command to the next. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";

import { shellWord } from "../../../src/base/statements/shell.js";
import { RECIPIENT } from "../../backup-key.js";
import { forgetPid, watchPid } from "../../e2e/processes.js";

export interface Typed {
  /** The last exit code other than 0 of any command in the text, also within a loop or a pipe. */
  readonly code: number;
  /** Returns both outputs so far; those of a job in the background grow. */
  output(): string;
}

export class Terminal {
  readonly #shell: ChildProcess;
  readonly #codes: AsyncIterator<string>;
  readonly #folder = mkdtempSync(join(tmpdir(), "swarmkeep-terminal-"));
  #count = 0;

  /** Inherits no setting of the program, of npm or of a proxy. */
  constructor(cwd: string, variables: Readonly<Record<string, string>>) {
    const inherited = Object.entries(process.env).filter(
      ([name]) => !/^(npm_|NODE|SWARMKEEP_|XDG_)|_proxy$/i.test(name),
    );
    const env = { ...Object.fromEntries(inherited), RECIPIENT, ...variables };
    // In its own group of processes, which the guard can kill with all jobs.
    this.#shell = spawn("bash", ["--norc", "-o", "pipefail"], {
      cwd,
      env,
      stdio: ["pipe", "pipe", "ignore"],
      detached: true,
    });
    watchPid(-(this.#shell.pid as number));
    this.#codes = createInterface({ input: this.#shell.stdout as NodeJS.ReadableStream })[Symbol.asyncIterator]();
    this.#shell.stdin?.on("error", () => undefined).write(`set -u; trap '_failed=$?' ERR\n`);
  }

  /** @throws Error if the shell ends, as it does at a variable that was never set */
  async type(text: string): Promise<Typed> {
    const script = join(this.#folder, String(++this.#count));
    const output = (): string => readFileSync(`${script}.out`, "utf8");
    writeFileSync(script, `${text}\n`);
    this.#shell.stdin?.write(
      `_failed=0; . ${shellWord(script)} >${shellWord(`${script}.out`)} 2>&1 </dev/null; echo $_failed\n`,
    );
    const answer = await this.#codes.next();
    if (answer.done === true) throw new Error(`the shell ended at ${text}: ${output()}`);
    return { code: Number(answer.value), output };
  }

  /** Ends all jobs in the background, and waits for them. */
  async stopJobs(): Promise<void> {
    await this.type("kill $(jobs -pr); wait");
  }

  /** Kills the shell and all that it has started. */
  async close(): Promise<void> {
    const group = -(this.#shell.pid as number);
    const ended = this.#shell.exitCode === null ? once(this.#shell, "exit") : undefined;
    try {
      process.kill(group, "SIGKILL");
    } catch {
      // The shell has ended, and left no job.
    }
    await ended;
    forgetPid(group);
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
