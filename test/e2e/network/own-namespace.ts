/**
 * Runs the tests of a file in a separate process with its own network namespace, without a route to other networks. The
 * process that loaded the file reports their results.
 */
import { spawn } from "node:child_process";
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

import { guarded } from "../processes.js";
import { TYPESCRIPT } from "../../tools.js";

const INSIDE = "SWARMKEEP_TEST_NAMESPACE";
const MOCHA = createRequire(import.meta.url).resolve("mocha/bin/mocha.js");
const MINUTES = 10;

export interface NamespacedTests {
  readonly title: string;
  /** `import.meta.url` of the calling file. */
  readonly file: string;
  /** Returns the reason why the tests cannot run on this machine, if any. */
  readonly obstacle: () => Promise<string | undefined>;
  /** Registers Mocha hooks. */
  readonly hooks: () => void;
  /** By title, in order. */
  readonly tests: Readonly<Record<string, () => Promise<void>>>;
}

export function describeInNamespace({ title, file, obstacle, hooks, tests }: NamespacedTests): void {
  describe(title, function () {
    this.timeout(60_000 * MINUTES);
    if (process.env[INSIDE] !== undefined) {
      hooks();
      for (const [name, test] of Object.entries(tests)) it(name, test);
      return;
    }
    let results: Results;
    before(async function () {
      const reason = await obstacle();
      if (reason === undefined) {
        results = new Results(file);
        return;
      }
      process.stdout.write(`      skipped: ${reason}\n`);
      this.skip();
    });
    for (const name of Object.keys(tests)) it(name, () => results.of(name));
  });
}

/** A line of Mocha's reporter `json-stream`. Only results of tests and hooks have a title. */
type Event = readonly [kind: string, test: { readonly title?: string; readonly err?: string; readonly stack?: string }];

class Results {
  readonly #errors = new Map<string, Error | undefined>();
  #waiting: (() => void)[] = [];
  /** Set when there are no more results. */
  #end: Error | undefined;

  constructor(file: string) {
    const mocha = [process.execPath, ...TYPESCRIPT, MOCHA, "--bail", "--reporter", "json-stream", fileURLToPath(file)];
    const child = spawn("unshare", ["--net", ...mocha], {
      env: { ...process.env, [INSIDE]: "1" },
      stdio: ["ignore", "pipe", "pipe"],
    });
    guarded(child);
    let said = "";
    child.stderr.setEncoding("utf8").on("data", (text: string) => (said += text));
    createInterface({ input: child.stdout }).on("line", (line) => this.#take(line));
    child.once("close", (code) => this.#finish(new Error(`the tests ended with ${code} before this one: ${said}`)));
  }

  /** Resolves when the test has passed. @throws the error of the test or of a hook */
  async of(title: string): Promise<void> {
    while (!this.#errors.has(title) && this.#end === undefined) {
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
    const error = this.#errors.has(title) ? this.#errors.get(title) : this.#end;
    if (error !== undefined) throw error;
  }

  #take(line: string): void {
    if (!line.startsWith("[")) return void process.stdout.write(`${line}\n`);
    const [kind, { title, err, stack }] = JSON.parse(line) as Event;
    if (title === undefined) return;
    const error = kind === "pass" ? undefined : Object.assign(new Error(err), { stack });
    if (error !== undefined && title.includes(" hook")) this.#finish(error);
    this.#errors.set(title, error);
    this.#wake();
  }

  #finish(reason: Error): void {
    this.#end ??= reason;
    this.#wake();
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}
