// Runs the tests; CONTRIBUTING.md has the forms of the command.
//
// The files run in several processes at a time. Scenarios of real processes mostly wait for blocks and have deadlines,
// so they have priority on the processor. The output of a process is shown when it ends, except in the suite of
// `npm test`, which prints one screen.
import { spawn } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join, posix, resolve } from "node:path";
import { parseArgs } from "node:util";

import { runJobs } from "./job-pool.mjs";
import { canShiftClock, shiftedClock } from "./test-clock.mjs";
import { batchesOf, isScenario, shardFiles, unexpectedSkips } from "./test-plan.mjs";
import { shortFiles, sourcesOf, testFiles } from "./test-sources.mjs";
import { SUITE, bareEnvironment, machineNeeds, suiteFiles } from "./test-suite.mjs";
import { briefly, failureOf, totalsOf } from "./test-summary.mjs";
import { runWatched } from "./watched-process.mjs";

/** More than 8 would exhaust the memory of small machines with many cores. */
const CORES = Math.min(availableParallelism(), 8);
/**
 * Processes at a time. Tests wait for two fifths of their time, so two for each core keep it busy. More would only make
 * each of them slower, and the daemons in tests have the deadlines of real ones. A slower scenario also costs more:
 * an idle mesh of four validators takes an eighth of a core.
 */
const LIMITS = { all: 2 * CORES, scenarios: CORES };
/** Lower priority of tests that are not scenarios: a third of a scenario's share if both are busy. */
const NICENESS = 5;
/**
 * A run that prints nothing for this long is killed. Mocha's timeouts cannot end a test that blocks its process.
 * Beside scenarios on two slow cores, the installations of test/package are silent for 18 minutes.
 */
const SILENCE_SECONDS = 3_000;
/** Tests that run the bundled program, and the code that bundles it. */
const RUNS_PROGRAM = /\bprogram\(\)/;
const BUNDLE = '(await import("./test/e2e/program.ts")).program()';
/**
 * Scenarios that run beside no other one: the demonstration's eight validators have only 8 s for each phase of a handover,
 * and the fault campaign has limits of 30 s.
 * Tests with a lower priority use the time in which they wait for blocks.
 */
const RUNS_ALONE = /\bcommand\(\["start"|\brunCampaign\(/;
/** The four sites of the fault campaign need both cores of a slow machine, so no other test runs beside it. */
const RUNS_EXCLUSIVELY = /\brunCampaign\(/;
const MAXIMUM_SHARDS = 64;
const MOCHA = "scripts/tooling/mocha.mjs";
const HOOKS = ["test/property-seed.ts", "test/run-report.ts", "test/exit-check.ts"];
const ONLY_NODE = "test/only-node.ts";
const DURATIONS = "test/durations.json";
const ALLOWED_SKIPS = "test/allowed-skips.json";
/** Files and results of the last run. */
const RECORD = "cache/tests.json";
const FAILURES = "cache/test-failures.log";
const COMPILE_CACHE = "cache/node";
const OPTIONS = {
  all: { type: "boolean" },
  rest: { type: "boolean" },
  shard: { type: "string" },
  record: { type: "boolean" },
  grep: { type: "string" },
  "days-ahead": { type: "string" },
};

const readJson = (path) => JSON.parse(readFileSync(path, "utf8"));
const start = (command, args, options) => runWatched(command, args, { silenceSeconds: SILENCE_SECONDS, ...options });
const contracts = (mode, options) => start("node", ["scripts/tooling/contracts.mjs", mode], options);

const FILES = process.env.SWARMKEEP_LONG_RUN === "1" ? testFiles() : shortFiles();
const PARTS = [...new Set(FILES.map((path) => path.split("/")).flatMap((names) => (names[2] ? [names[1]] : [])))];

const { values: options, positionals } = commandLine();
const isPart = (word) => PARTS.includes(word);
const clock = clockVariables(options["days-ahead"]);

if (options.record) recordDurations();
else if (options.grep === undefined && positionals.every(isPart)) process.exitCode = (await runAll(plan())) ? 0 : 1;
else await runNamed(positionals.length > 0 ? positionals.flatMap(filesOf) : FILES);

function commandLine() {
  try {
    return parseArgs({ options: OPTIONS, allowPositionals: true });
  } catch (error) {
    const [problem] = error.message.split(/\.\s/);
    return refuse(`${problem}: the options are --${Object.keys(OPTIONS).join(", --")} (see CONTRIBUTING.md)`);
  }
}

/** Returns the variables that set the clock of tests ahead. The build keeps the real one, by which its caches expire. */
function clockVariables(days) {
  if (days === undefined) return {};
  if (!/^\d{1,5}$/.test(days)) refuse(`--days-ahead takes days from 0 to 99999, such as 730, not ${days}`);
  if (!canShiftClock())
    refuse("--days-ahead cannot set the clock: install the package libfaketime of Debian or Ubuntu");
  return shiftedClock(86_400 * Number(days));
}

/** Returns the files that a word of the command line names. */
function filesOf(word) {
  if (isPart(word)) return FILES.filter((path) => path.startsWith(`test/${word}/`));
  if (word.endsWith(".sol")) refuse(`${word} needs the compiler: run \`npx hardhat test ${word}\``);
  if (statSync(word, { throwIfNoEntry: false })?.isFile()) return [word];
  return refuse(`there is no file or part ${word}: name a file, or one of ${PARTS.join(", ")}`);
}

/** Runs files in one process, whose output is shown as it arrives. */
async function runNamed(files) {
  if (!(await contracts("--tests", { isShown: true })).ok) process.exit(1);
  const pattern = options.grep === undefined ? [] : [`--grep=${options.grep}`];
  const child = spawn(process.execPath, [MOCHA, ...files, ...pattern], {
    stdio: "inherit",
    env: { ...process.env, ...clock },
  });
  child.once("exit", (code) => process.exit(code ?? 1));
}

function refuse(problem) {
  console.error(`error: ${problem}`);
  process.exit(2);
}

/** Returns the files to run, whether the tests in Solidity are among them, and the results that the totals include. */
function plan() {
  const durations = readJson(DURATIONS);
  const earlier = { files: [], totals: { passing: 0, pending: 0, failing: 0 }, failures: [], durations: {} };
  if (positionals.length > 0) {
    return {
      files: [...new Set(positionals.flatMap(filesOf))],
      hasSolidity: positionals.includes("contracts"),
      earlier,
    };
  }
  if (options.shard !== undefined) {
    const [index, shards] = /^(\d+)\/(\d+)$/.exec(options.shard)?.slice(1).map(Number) ?? [];
    if (!(index >= 1 && index <= shards && shards <= MAXIMUM_SHARDS)) {
      refuse(`--shard takes i/n with i from 1 to n, and n up to ${MAXIMUM_SHARDS}, not ${options.shard}`);
    }
    return { files: shardFiles(FILES, durations, index, shards), hasSolidity: index === 1, earlier };
  }
  if (!options.all) return { files: checkedSuite(), hasSolidity: false, isSuite: true, earlier };
  if (!options.rest) return { files: FILES, hasSolidity: true, earlier };
  const last = lastRun("--rest");
  return { files: FILES.filter((path) => !last.files.includes(path)), hasSolidity: true, earlier: last };
}

function checkedSuite() {
  const files = suiteFiles();
  const [problem] = files.flatMap((path) =>
    FILES.includes(path) ? machineNeeds(path) : `${path} is not a file of tests`,
  );
  return problem === undefined ? files : refuse(`${problem}: change that, or remove the file from ${SUITE}`);
}

function lastRun(option) {
  return existsSync(RECORD) ? readJson(RECORD) : refuse(`${option} uses the last run of tests: run \`npm test\` first`);
}

/** Copies the durations of the last run into the repository; those of other files stay. */
function recordDurations() {
  const durations = { ...readJson(DURATIONS), ...lastRun("--record").durations };
  const lines = testFiles()
    .filter((path) => path in durations)
    .map((path) => `  "${path}": [${durations[path].map((seconds) => Number(seconds.toFixed(1))).join(", ")}]`);
  writeFileSync(DURATIONS, `{\n${lines.join(",\n")}\n}\n`);
}

/** Returns whether the text of a test, or of a fixture or measurement that it imports, matches. */
function contains(path, pattern) {
  return [...sourcesOf(path).values()].some((text) => pattern.test(text));
}

/** Runs some files in one process. */
async function mocha(files, niceness, isSuite) {
  const path = `cache/report-${files[0].replaceAll("/", "-")}.json`;
  rmSync(path, { force: true });
  const home = isSuite ? mkdtempSync(join(tmpdir(), "swarmkeep-home-")) : undefined;
  const env = {
    ...(isSuite ? bareEnvironment(process.env, home) : process.env),
    ...clock,
    SWARMKEEP_TEST_REPORT: path,
  };
  const words = [MOCHA, ...(isSuite ? [ONLY_NODE] : []), ...files, ...HOOKS];
  const ended = await start(process.execPath, words, { niceness, env });
  if (isSuite) rmSync(home, { recursive: true, force: true });
  // A run that crashed has no report.
  return { ...ended, ...(existsSync(path) && readJson(path)) };
}

/** Returns the jobs that run `files`. Those that need the bundled program wait for the job `bundler`. */
function jobsOf(files, bundler, isSuite) {
  const meshOf = (path) => /\bsharedMesh\([^)]*\)/.exec(readFileSync(path, "utf8"))?.[0];
  return batchesOf(files, readJson(DURATIONS), meshOf, LIMITS.all).map((batch) => {
    const hasPriority = isScenario(batch[0]);
    const isAlone = hasPriority && contains(batch[0], RUNS_ALONE);
    return {
      name: batch.length === 1 ? batch[0] : `${batch[0]} and ${batch.length - 1} more`,
      isScenario: hasPriority,
      isAlone,
      isExclusive: isAlone && contains(batch[0], RUNS_EXCLUSIVELY),
      after: batch.some((path) => contains(path, RUNS_PROGRAM)) ? bundler : undefined,
      run: () => mocha(batch, hasPriority ? 0 : NICENESS, isSuite),
    };
  });
}

async function runFiles(files, hasSolidity, isSuite) {
  const prepared = await contracts("--tests", { isShown: true });
  if (!prepared.ok) return [prepared];
  const compiler = { name: "the compiler", run: () => contracts("--check") };
  const solidity = {
    name: "tests in Solidity",
    after: compiler,
    run: () =>
      start("hardhat", ["--config", "scripts/tooling/check.config.ts", "test", "solidity", "--no-compile"], {
        niceness: NICENESS,
      }),
  };
  // Bundle once in advance; otherwise each of the first test processes would build the same bundle.
  const bundler = {
    name: "the program's bundle",
    run: () =>
      start(process.execPath, ["--import", "./scripts/tooling/typescript.mjs", "--input-type=module", "-e", BUNDLE]),
  };
  const tests = jobsOf(files, bundler, isSuite);
  const jobs = [
    ...(tests.some(({ after }) => after === bundler) ? [bundler] : []),
    ...(hasSolidity ? [compiler, solidity] : []),
    ...tests,
  ];
  let ended = 0;
  return runJobs(jobs, LIMITS, ({ name }, { text, ok }, seconds) => {
    const progress = `[${++ended}/${jobs.length} at ${Math.round(process.uptime())} s]`;
    if (!isSuite) process.stdout.write(text);
    console.log(`${progress} ${ok ? "passed" : "FAILED"} in ${Math.round(seconds)} s: ${name}`);
  });
}

async function runAll({ files, hasSolidity, isSuite = false, earlier }) {
  if (isSuite)
    console.log(
      `Running ${files.length} of ${FILES.length} files of tests, for up to 3 minutes; \`npm run test:all\` runs all.`,
    );
  // An interrupted run leaves no record.
  for (const path of [RECORD, FAILURES]) rmSync(path, { force: true });
  mkdirSync(posix.dirname(RECORD), { recursive: true });
  // Node's compile cache cuts the startup time of each program that a test runs by a fifth.
  rmSync(COMPILE_CACHE, { recursive: true, force: true });
  process.env.NODE_COMPILE_CACHE = resolve(COMPILE_CACHE);
  const runs = await runFiles(files, hasSolidity, isSuite);

  const { totals } = earlier;
  for (const counted of runs.map(totalsOf)) for (const kind of Object.keys(totals)) totals[kind] += counted[kind];
  const skipped = runs.flatMap((run) => run.skipped ?? []);
  const allowed = isSuite ? [] : readJson(ALLOWED_SKIPS);
  const refused = isSuite || process.env.SWARMKEEP_SKIPS === "fail" ? unexpectedSkips(skipped, allowed) : [];
  const rule = isSuite ? `but in ${SUITE}` : `and not in ${ALLOWED_SKIPS}`;
  totals.failing += refused.length;
  totals.pending -= refused.length;

  // Repeated at the end, with those of the earlier run, since logs of long runs keep only their last lines.
  const failures = [
    ...earlier.failures,
    ...runs.filter(({ ok }) => !ok).map(({ text }) => failureOf(text)),
    ...refused.map(({ file, title }) => `error: skipped, ${rule}: ${file}: ${title}`),
  ];
  if (failures.length > 0) {
    writeFileSync(FAILURES, `${failures.join("\n")}\n`);
    console.log((isSuite ? [...briefly(failures), `The details are in ${FAILURES}.`] : failures).join("\n"));
  }
  const durations = Object.assign(earlier.durations, ...runs.map((run) => run.durations));
  writeFileSync(RECORD, JSON.stringify({ files: [...earlier.files, ...files], totals, failures, durations }));
  if (totals.pending > 0) console.log(`${totals.pending} skipped`);
  console.log(`${totals.passing} passed, ${totals.failing} failed`);
  return failures.length === 0;
}
