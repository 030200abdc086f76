/** `npm run test:gate` and `npm run test:all`; docs/internals/gate.md has their options. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdirSync, openSync, readFileSync } from "node:fs";
import { parseArgs } from "node:util";

import { canShiftClock, shiftedClock } from "../test-clock.mjs";
import { changeSince } from "./change.js";
import { programsOf, promiseTitles, testFiles } from "./files.js";
import { type Run, runsOf } from "./runs.js";
import { type Selection, gateOf } from "./selection.js";

const LOGS = "cache/test-logs";
/** Ends a command of the gate that hangs. Mocha's timeouts cannot end a test that blocks its process. */
const RUN_MILLISECONDS = 45 * 60_000;
const flag = { type: "boolean" } as const;
const { values } = parseArgs({
  options: {
    all: flag,
    shard: { type: "string", default: "1/1" },
    base: { type: "string" },
    // The number of tests that have passed in `npm test`, for the last line.
    passed: { type: "string", default: "0" },
    "days-ahead": { type: "string" },
    list: flag,
    programs: flag,
    bail: flag,
    "forbid-pending": flag,
  },
});
const totals = { passed: Number(values.passed), failed: 0 };
const failures: string[] = [];
const running = new Set<ChildProcess>();
let hasStopped = false;

function refuse(problem: string): never {
  console.error(`error: ${problem}`);
  process.exit(2);
}

function shiftDate(days: string): void {
  if (!/^\d{1,5}$/.test(days)) refuse(`--days-ahead takes days from 0 to 99999, such as 730, not ${days}`);
  if (!canShiftClock()) refuse("--days-ahead cannot set the clock: install the package libfaketime");
  Object.assign(process.env, shiftedClock(86_400 * Number(days)));
}

function select(): Selection {
  if (!values.all) {
    const change = changeSince(values.base);
    console.error(`The gate checks the ${change.paths.length} files that have changed since ${change.base}.`);
    return gateOf(testFiles(), new Set(promiseTitles().keys()), change);
  }
  const [index = 0, count = 0] = /^(\d+)\/(\d+)$/.exec(values.shard)?.slice(1).map(Number) ?? [];
  if (index < 1 || index > count) refuse(`--shard takes i/n with i from 1 to n, not ${values.shard}`);
  return { whole: testFiles().filter((_, i) => i % count === index - 1), promised: [], hasSolidity: index === 1 };
}

/** Ends all commands with their descendants, and starts no others. */
function stop(): void {
  hasStopped = true;
  process.exitCode = 1;
  for (const { pid } of running) if (pid !== undefined) process.kill(-pid);
}

async function perform({ name, command: [program = "", ...words] }: Run): Promise<void> {
  const [log, begun] = [`${LOGS}/${name.replace(/\W+/g, "-")}.log`, process.uptime()];
  // A file, since a process that a test has left behind would keep a pipe open.
  const output = openSync(log, "w");
  const child = spawn(program, words, { stdio: ["ignore", output, output], detached: true });
  closeSync(output);
  running.add(child);
  const deadline = values.all
    ? undefined
    : setTimeout(() => process.kill(-Number(child.pid), "SIGKILL"), RUN_MILLISECONDS);
  const [status] = await once(child, "exit");
  clearTimeout(deadline);
  running.delete(child);
  if (hasStopped) return;
  const text = readFileSync(log, "utf8");
  const count = (kind: string): number =>
    Number([...text.matchAll(new RegExp(`^ *(\\d+) ${kind}\\b`, "gm"))].at(-1)?.[1] ?? 0);
  totals.passed += count("passing");
  const hasPassed = status === 0 && count("passing") > 0;
  const [now, verdict] = [process.uptime(), hasPassed ? "passed" : "FAILED"];
  console.log(`[at ${Math.round(now)} s] ${verdict} in ${Math.round(now - begun)} s: ${name}`);
  if (hasPassed) return;
  // A process that crashes prints no summary.
  totals.failed += Math.max(count("failing"), 1);
  failures.push(`${log}:\n${/^ *\d+ failing\b.*/ms.exec(text)?.[0] ?? text.slice(-4_000)}`);
  if (values.bail) stop();
}

/** Performs the runs of a queue one after another. Several callers may share the queue. */
async function drain(queue: IteratorObject<Run>): Promise<void> {
  for (const run of queue) if (!hasStopped) await perform(run);
}

async function test(selection: Selection): Promise<void> {
  const options = (["bail", "forbid-pending"] as const).filter((name) => values[name]).map((name) => `--${name}`);
  const { background, scenarios, alone } = runsOf(selection, ["--forbid-only", ...options]);
  if (values["days-ahead"] !== undefined) shiftDate(values["days-ahead"]);
  mkdirSync(LOGS, { recursive: true });
  for (const signal of ["SIGHUP", "SIGINT", "SIGTERM"]) process.once(signal, stop);
  // A scenario needs about one core. The second one starts when the other tests have ended.
  const queue = scenarios.values();
  await Promise.all([drain(queue), drain(background.values()).then(() => drain(queue))]);
  await drain(alone.values());
  if (totals.failed > 0) process.exitCode = 1;
  console.log([...failures, `${totals.passed} passed, ${totals.failed} failed`].join("\n"));
}

const selection = select();
const { whole, promised } = selection;
if (values.programs) console.log(programsOf([...whole, ...promised]).join("\n"));
else if (values.list) console.log([...whole, ...promised.map((path) => `${path} (promises)`)].join("\n"));
else await test(selection);
