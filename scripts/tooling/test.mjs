// Chooses and runs tests; CONTRIBUTING.md, docs/internals/tests.md and gate.md beside it have the forms of the command.
import { spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { rmSync, statSync, writeFileSync } from "node:fs";
import { relative, resolve, sep } from "node:path";
import { parseArgs } from "node:util";

import { canShiftClock } from "./test-clock.mjs";
import { changedSince, commitOf, landedCommit, landingAt } from "./test-history.mjs";
import { MOCHA, SOLIDITY, contracts, runFiles, variablesOf } from "./test-jobs.mjs";
import { shardFiles } from "./test-plan.mjs";
import { citedTitles, pathOf } from "./test-promises.mjs";
import { DURATIONS, lastResults, readDurations, recordDurations, saveResults } from "./test-record.mjs";
import { programsOf, testFiles } from "./test-sources.mjs";
import { SUITE, machineNeeds, suiteFiles } from "./test-suite.mjs";
import { briefly, leftOutLines, totalLines } from "./test-summary.mjs";
import { SCHEDULE, SOLIDITY_FILES, gateOf, readSchedule, turnOf, withSlowFiles, writeSchedule } from "./test-turns.mjs";

const MAXIMUM_SHARDS = 64;
/** The seed of all runs but the long one, so that a commit always gets the same inputs. */
const FIXED_SEED = "1";
/** Files that every landing runs: the check of the declared needs first, and that of the recorded durations last. */
const LANDING_CHECKS = { first: "test/needs.test.ts", last: "test/turns.test.ts" };
const FAILURES = "cache/test-failures.log";
/** Node's compile cache, which cuts the start of each program by a fifth, and the keys of test/cached-scrypt.cjs. */
const CACHES = { compiled: "cache/node", keys: "cache/scrypt" };
const [flag, text] = [{ type: "boolean" }, { type: "string" }];
/** Options that choose the files, or another task. They exclude each other. */
const CHOICES = { all: flag, gate: flag, changed: flag, failed: flag, "next-landing": flag };
const MODIFIERS = { shard: text, rest: flag, bail: flag, record: flag, programs: flag, grep: text, "days-ahead": text };
const OPTIONS = { ...CHOICES, ...MODIFIERS };

const FILES = testFiles();
const PARTS = [...new Set(FILES.map((path) => path.split("/")).flatMap((names) => (names[2] ? [names[1]] : [])))];

const { values: options, positionals } = commandLine();
const isPart = (word) => PARTS.includes(word);
const isLong = process.env.SWARMKEEP_LONG_RUN === "1";
/** What a result depends on besides the code. It is recorded, so that `--failed` repeats a file as it has failed. */
const SETTING = {
  seed: givenSeed() ?? (isLong ? String(randomInt(2, 2 ** 31)) : FIXED_SEED),
  isLong,
  refusesSkips: process.env.SWARMKEEP_SKIPS === "fail",
  daysAhead: daysAhead(options["days-ahead"]),
};

if (options.programs) printPrograms(plan());
else if (options["next-landing"]) await prepareLanding(positionals[0] ?? landedCommit() ?? "HEAD");
else if (options.record && process.argv.length === 3) record();
else if (options.grep === undefined && (options.record || positionals.every(isPart))) await runAll(plan());
else await runNamed(positionals.length > 0 ? positionals.flatMap(filesOf) : FILES);

function refuse(problem) {
  console.error(`error: ${problem}`);
  process.exit(2);
}

function commandLine() {
  try {
    const parsed = parseArgs({ options: OPTIONS, allowPositionals: true });
    const [first, second] = Object.keys(CHOICES).filter((name) => parsed.values[name]);
    if (second !== undefined) refuse(`--${first} excludes --${second}: give one of them to \`npm test --\``);
    return parsed;
  } catch (error) {
    const [problem] = error.message.split(/\.\s/);
    return refuse(`${problem}: the options are --${Object.keys(OPTIONS).join(", --")} (see CONTRIBUTING.md)`);
  }
}

function givenSeed() {
  const seed = process.env.SWARMKEEP_SEED;
  if (seed === undefined || /^\d{1,10}$/.test(seed)) return seed;
  return refuse(`SWARMKEEP_SEED takes a number of up to 10 digits, such as 2, not "${seed}"`);
}

function daysAhead(days) {
  if (days === undefined) return undefined;
  if (!/^\d{1,5}$/.test(days)) refuse(`--days-ahead takes days from 0 to 99999, such as 730, not ${days}`);
  if (!canShiftClock())
    refuse("--days-ahead cannot set the clock: install the package libfaketime of Debian or Ubuntu");
  return Number(days);
}

/** Returns the files that a word of the command line names. */
function filesOf(word) {
  if (isPart(word)) return FILES.filter((path) => path.startsWith(`test/${word}/`));
  if (word.endsWith(".sol")) refuse(`${word} is a test in Solidity: run \`npx hardhat test ${word}\``);
  if (statSync(pathOf(word), { throwIfNoEntry: false })?.isFile()) return [relative(".", word).replaceAll(sep, "/")];
  return refuse(`there is no file or part ${word}: name a file, or one of ${PARTS.join(", ")}`);
}

/** Gives the change that begins at a landed commit the next turn, times its tests, and runs LANDING_CHECKS. */
async function prepareLanding(name) {
  const base = commitOf(name) ?? refuse(`${name} is not a commit: name the last one that has landed`);
  const schedule = { ...readSchedule(), landing: landingAt(base) + 1, base };
  if (schedule.landing < landingAt("HEAD"))
    refuse(`later landings follow ${name}: name the last commit that has landed`);
  writeSchedule(schedule);
  const changed = changedSince(base, ["test"]);
  const toTime = (names) => {
    const durations = readDurations();
    return names.filter((one) => !(one in durations) || changed.includes(pathOf(one)));
  };
  const steps = [
    () => FILES.filter((path) => path === LANDING_CHECKS.first),
    () => toTime(FILES.filter((path) => !Object.values(LANDING_CHECKS).includes(path))),
    // Only the duration of a whole file decides whether its tests of promises also run apart.
    () => toTime(gateOf(FILES, readSchedule(), [], citedTitles()).names.filter((one) => one !== pathOf(one))),
    () => FILES.filter((path) => path === LANDING_CHECKS.last),
  ];
  for (const step of steps) {
    const names = step();
    if (names.length === 0) continue;
    await runAll({ groups: [{ names, setting: { ...SETTING, seed: FIXED_SEED, isLong: false, refusesSkips: true } }] });
    record();
    if (process.exitCode) return console.log("Mend these tests, and run `.ci/run --next-landing` again.");
  }
  console.log(`Landing ${schedule.landing} begins at ${base.slice(0, 8)}, and has turn ${turnOf(schedule) + 1}.`);
  console.log(`Commit ${SCHEDULE} and ${DURATIONS}.`);
}

/** Prints the programs that the chosen tests ask for, one on each line, so that `.ci/run` compiles no others. */
function printPrograms({ groups }) {
  const files = groups.flatMap(({ names }) => names.filter((name) => name !== SOLIDITY).map(pathOf));
  for (const program of programsOf(files)) console.log(program);
}

function record() {
  const [results, suite] = [lastResults(), suiteFiles()];
  if (Object.keys(results).length === 0) refuse("no results are saved: name the files to time after --record");
  recordDurations(results);
  writeSchedule(
    withSlowFiles(
      readSchedule(),
      FILES.filter((path) => !suite.includes(path)),
      readDurations(),
    ),
  );
}

/** Returns the `groups` of names to run, each with its setting, and `notes` for the last lines. */
function plan() {
  const all = (names, more) => ({ groups: [{ names, setting: { ...SETTING, ...more } }] });
  if (positionals.length > 0) {
    return all([...new Set(positionals.flatMap(filesOf)), ...(positionals.includes("contracts") ? [SOLIDITY] : [])]);
  }
  if (options.failed) return { groups: failedGroups(), notes: ["Only the files that had failed have run."] };
  if (options.gate || options.changed) return gate();
  if (options.shard !== undefined) return all(shard(options.shard));
  const suite = { isSuite: true, isLong: false, seed: givenSeed() ?? FIXED_SEED };
  return options.all ? all([...FILES, SOLIDITY]) : all(checkedSuite(), suite);
}

function failedGroups() {
  const failed = Object.entries(lastResults()).filter(
    ([name, result]) => result.failed > 0 && [...FILES, SOLIDITY].includes(pathOf(name)),
  );
  if (failed.length === 0)
    refuse("no test has failed in the saved results. If you ran files by name, name them again: such runs save none");
  const groups = Map.groupBy(failed, ([, { setting }]) => JSON.stringify(setting));
  return [...groups].map(([setting, entries]) => ({
    names: entries.map(([name]) => name),
    setting: JSON.parse(setting),
  }));
}

function gate() {
  const [schedule, landed] = [readSchedule(), landedCommit()];
  if (landed !== undefined && landed !== commitOf("HEAD") && landingAt(landed) >= schedule.landing) {
    refuse(`landing ${schedule.landing} has had its turn: run \`.ci/run --next-landing\`, and commit its changes`);
  }
  const paths =
    changedSince(schedule.base, ["test"]) ??
    refuse(`the history lacks ${schedule.base}, the base in ${SCHEDULE}: run \`git fetch --unshallow\``);
  const changed = FILES.filter((path) => paths.includes(path));
  const setting = { ...SETTING, seed: FIXED_SEED };
  if (options.changed) return { groups: [{ names: changed, setting }] };
  const { names, leftOut } = gateOf(FILES, schedule, [...schedule.turns[turnOf(schedule)], ...changed], citedTitles());
  const notes = leftOutLines(leftOut, schedule);
  if (turnOf(schedule) === 0 || changedSince(schedule.base, SOLIDITY_FILES).length > 0) names.push(SOLIDITY);
  else notes.unshift(`No contract has changed, so the ${SOLIDITY} wait for turn 1.`);
  return { groups: [{ names, setting }], notes };
}

function shard(wanted) {
  const [index, shards] = /^(\d+)\/(\d+)$/.exec(wanted)?.slice(1).map(Number) ?? [];
  if (!(index >= 1 && index <= shards && shards <= MAXIMUM_SHARDS)) {
    refuse(`--shard takes i/n with i from 1 to n, and n up to ${MAXIMUM_SHARDS}, not ${wanted}`);
  }
  return [...shardFiles(FILES, readDurations(), index, shards), ...(index === 1 ? [SOLIDITY] : [])];
}

function checkedSuite() {
  const files = suiteFiles();
  const [problem] = files.flatMap((path) =>
    FILES.includes(path) ? machineNeeds(path) : `${path} is not a file of tests`,
  );
  if (problem !== undefined) refuse(`${problem}: change that, or remove the file from ${SUITE}`);
  console.log(
    `Running ${files.length} of ${FILES.length} files of tests, for up to 3 minutes; \`npm run test:all\` runs all.`,
  );
  return files;
}

async function prepare() {
  if (!(await contracts("--tests", { isShown: true })).ok) process.exit(1);
}

function tellSeed(setting) {
  if (setting.isLong) console.log(`This long run has the seed ${setting.seed}; SWARMKEEP_SEED repeats it.`);
}

/** Runs files in one process, whose output is shown as it arrives. */
async function runNamed(files) {
  await prepare();
  tellSeed(SETTING);
  const pattern = options.grep === undefined ? [] : [`--grep=${options.grep}`];
  const child = spawn(process.execPath, [MOCHA, ...files, ...pattern, ...(options.bail ? ["--bail"] : [])], {
    stdio: "inherit",
    env: { ...process.env, ...variablesOf(SETTING) },
  });
  child.once("exit", (code) => process.exit(code ?? 1));
}

async function runAll({ groups, notes = [] }) {
  const continues = options.rest || options.failed;
  const results = continues ? lastResults() : {};
  saveResults(results);
  for (const path of [FAILURES, ...(continues ? [] : Object.values(CACHES))])
    rmSync(path, { recursive: true, force: true });
  process.env.NODE_COMPILE_CACHE = resolve(CACHES.compiled);
  await prepare();

  const failures = [];
  for (const { names, setting } of groups) {
    if (options.bail && failures.length > 0) break;
    tellSeed(setting);
    // The suite has stricter rules, so it also runs the files that have passed outside it.
    const left = names.filter((name) => setting.isSuite || results[name]?.failed !== 0);
    for (const name of left) if (results[name]?.failed === 0) delete results[name];
    const keep = (ended) => {
      for (const [name, result] of Object.entries(ended)) results[name] = { ...result, setting };
      saveResults(results);
    };
    failures.push(...(await runFiles(left, setting, options.bail, keep)));
  }

  const names = groups.flatMap((group) => group.names);
  const unfinished = names.filter((name) => !(name in results));
  if (failures.length === 0) for (const line of notes) console.log(line);
  else {
    // Repeated at the end, since logs of long runs keep only their last lines.
    writeFileSync(FAILURES, `${failures.join("\n")}\n`);
    const isBrief = groups.every(({ setting }) => setting.isSuite) && !options.bail;
    console.log((isBrief ? briefly(failures) : failures).join("\n"));
    if (unfinished.length > 0) console.log(`${unfinished.length} of ${names.length} files did not run to their end.`);
    console.log(`The details are in ${FAILURES}. The option --failed repeats the files that have failed.`);
    process.exitCode = 1;
  }
  if (options.record) record();
  console.log(totalLines(names.flatMap((name) => results[name] ?? [])).join("\n"));
}
