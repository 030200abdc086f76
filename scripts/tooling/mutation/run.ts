/**
 * `npm run mutate -- SUBJECT [PLACE ...]`: lists the mutants of a subject that no test notices.
 *
 * A first run records in which tests each mutant would make a difference. Only those tests run again with the mutant
 * switched on, in the same process, until one fails.
 */
import { globSync, readFileSync } from "node:fs";
import { registerHooks } from "node:module";
import { pathToFileURL } from "node:url";

import Mocha from "mocha";

import { type Mutant, Mutants } from "./mutants.js";
import { SUBJECTS } from "./subjects.js";

const TIMEOUT_MILLISECONDS = 120_000;

type Verdict = "killed" | "survived" | "undecided";

interface Run {
  /** Full titles of the tests that began. */
  readonly titles: string[];
  error?: Error & { readonly code?: string };
  isHook?: boolean;
}

const [name = "", ...places] = process.argv.slice(2);
const subject =
  new Map(Object.entries(SUBJECTS)).get(name) ??
  refuse(`there is no subject "${name}": name one of ${Object.keys(SUBJECTS).join(", ")}`);

/** The running test, or all tests that the running hook prepares. */
let running: Mocha.Test[] = [];
let active: Mutant | undefined;
/** The tests in which a mutant would make a difference. */
const affected = new Map<Mutant, Set<Mocha.Test>>();
/** The duration of each test with its hooks. */
const milliseconds = new Map<Mocha.Test, number>();

const mutants = new Mutants((mutant) => {
  if (active === undefined) for (const test of running) affected.get(mutant)?.add(test);
  return mutant === active;
});
const sources = new Map<string, string>();
for (const path of globSync(subject.sources).sort()) {
  sources.set(pathToFileURL(path).href, mutants.rewrite(path, readFileSync(path, "utf8")));
}
registerHooks({
  load(url, context, next) {
    const source = sources.get(url);
    return source === undefined ? next(url, context) : { source, format: "module-typescript", shortCircuit: true };
  },
});
const chosen = places.length === 0 ? mutants.all : places.flatMap(mutantsAt);
for (const mutant of chosen) affected.set(mutant, new Set());

process.env["NODE_ENV"] ??= "test";
// A mutant may leave promises behind.
process.on("unhandledRejection", () => undefined);
const mocha = new Mocha({ timeout: TIMEOUT_MILLISECONDS, bail: true, reporter: Mocha.reporters.Base });
mocha.cleanReferencesAfterRun(false);
mocha.files = ["test/property-seed.ts", ...globSync(subject.tests).sort()];
await mocha.loadFilesAsync();

const first = await run();
if (first.error) refuse(`"${first.titles.at(-1)}" fails without a mutant, so mend that first: ${first.error.stack}`);
console.log(`Trying ${affected.size} mutants on ${first.titles.length} tests.`);
const totals = { killed: 0, survived: 0, undecided: 0 };
for (const [mutant, tests] of affected) {
  const verdict = await judge(mutant, [...tests]);
  totals[verdict]++;
  if (verdict !== "killed") console.log(`${verdict}: ${mutant.place}: ${mutant.change}`);
}
console.log(`${totals.killed} killed, ${totals.survived} survived, ${totals.undecided} undecided`);
// Tests that failed may have left servers open.
process.exit(0);

function refuse(problem: string): never {
  console.error(`error: ${problem}`);
  process.exit(2);
}

/** @param wanted the end of a path, with or without a line */
function mutantsAt(wanted: string): Mutant[] {
  const found = mutants.all.filter(({ place }) => `/${place}:`.includes(`/${wanted}:`));
  return found.length > 0 ? found : refuse(`${name} has no mutant at ${wanted}: name FILE or FILE:LINE of its sources`);
}

/** Runs the tests with these titles, or all, up to the first failure. */
function run(titles?: readonly string[], mutant?: Mutant): Promise<Run> {
  if (titles) mocha.grep(new RegExp(`^(${titles.map((title) => title.replace(/\W/g, "\\$&")).join("|")})$`));
  [active, mutants.turns] = [mutant, 0];
  const result: Run = { titles: [] };
  return new Promise((resolve) => {
    const runner = mocha.run(() => resolve(result));
    runner.once("fail", (failed, error) => Object.assign(result, { error, isHook: failed instanceof Mocha.Hook }));
    runner.on("test", (test) => result.titles.push(test.fullTitle()));
    if (titles === undefined) record(runner);
  });
}

/** Keeps `running` current, and records the cost of each test. */
function record(runner: Mocha.Runner): void {
  const charge = ({ duration = 0 }: Mocha.Runnable): void => {
    for (const test of running) milliseconds.set(test, costOf(test) + duration);
  };
  runner.on("suite", (suite) => {
    running = [];
    suite.eachTest((test) => running.push(test));
  });
  runner.on("test", (test) => (running = [test]));
  runner.on("hook end", charge).on("pass", charge);
  runner.on("end", () => (running = []));
}

function costOf(test: Mocha.Test): number {
  return milliseconds.get(test) ?? 0;
}

/** Splits tests into batches of growing size, the cheapest first. Each batch keeps the order in which tests run. */
function* batchesOf(tests: readonly Mocha.Test[]): Generator<string[]> {
  const waiting = tests.toSorted((a, b) => costOf(a) - costOf(b));
  for (let size = 1; waiting.length > 0; size *= 3) {
    const batch = waiting.splice(0, size);
    yield tests.filter((test) => batch.includes(test)).map((test) => test.fullTitle());
  }
}

/** A failure kills a mutant only if it is not a timeout, and if the same tests pass again without the mutant. */
async function judge(mutant: Mutant, tests: readonly Mocha.Test[]): Promise<Verdict> {
  let verdict: Verdict = "survived";
  for (const titles of batchesOf(tests)) {
    const { error, isHook, titles: begun } = await run(titles, mutant);
    if (error === undefined) continue;
    // The hook of a test that has not begun may be what failed.
    const control = await run(titles.slice(0, begun.length + (isHook ? 1 : 0)));
    if (error.code !== "ERR_MOCHA_TIMEOUT" && control.error === undefined) return "killed";
    console.log(`warning: ${control.titles.at(-1)}: ${(control.error ?? error).message}`);
    verdict = "undecided";
  }
  return verdict;
}
