// Runs files of tests in several processes at a time. Scenarios of real processes have the deadlines of real daemons, so
// each gets a core.
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";

import { runJobs } from "./job-pool.mjs";
import { shiftedClock } from "./test-clock.mjs";
import { SHARED_CORE, needsOf, readNeeds } from "./test-needs.mjs";
import { batchesOf, unexpectedSkips } from "./test-plan.mjs";
import { pathOf } from "./test-promises.mjs";
import { readDurations, readJson } from "./test-record.mjs";
import { SUITE, bareEnvironment } from "./test-suite.mjs";
import { failureOf, totalsOf } from "./test-summary.mjs";
import { runWatched } from "./watched-process.mjs";

/** More than 8 would exhaust the memory of small machines with many cores. */
const CORES = Math.min(availableParallelism(), 8);
/** Lower priority of tests that share a core: a third of a scenario's share if both are busy. */
const NICENESS = 5;
/**
 * A run that prints nothing for this long is killed. Mocha's timeouts cannot end a test that blocks its process.
 * Beside scenarios on two slow cores, the installations of test/package are silent for 18 minutes.
 */
const SILENCE_SECONDS = 3_000;
const EXIT_CHECK = "test/exit-check.ts";
const ONLY_NODE = "test/only-node.ts";
const ALLOWED_SKIPS = "test/allowed-skips.json";

export const MOCHA = "scripts/tooling/mocha.mjs";
/** Stands among the names of files for the check of the committed contracts, and for the tests in Solidity. */
export const SOLIDITY = "tests in Solidity";

const start = (command, args, options) => runWatched(command, args, { silenceSeconds: SILENCE_SECONDS, ...options });
export const contracts = (mode, options) => start("node", ["scripts/tooling/contracts.mjs", mode], options);

/** Returns the variables of a setting. The build keeps the real clock, by which its caches expire. */
export function variablesOf({ seed, isLong, daysAhead }) {
  return {
    SWARMKEEP_SEED: seed,
    SWARMKEEP_LONG_RUN: isLong ? "1" : undefined,
    ...(daysAhead !== undefined && shiftedClock(86_400 * daysAhead)),
  };
}

/** Counts the skipped tests that the setting does not allow as failed, and returns a line for each. */
function refuseSkips(results, { isSuite, refusesSkips }) {
  if (!isSuite && !refusesSkips) return [];
  const [allowed, rule] = isSuite ? [[], `but in ${SUITE}`] : [readJson(ALLOWED_SKIPS), `and not in ${ALLOWED_SKIPS}`];
  return Object.entries(results).flatMap(([name, result]) => {
    const skipped = result.skipped.map((title) => ({ file: pathOf(name), title }));
    const refused = unexpectedSkips(skipped, allowed).map(({ title }) => title);
    result.failed += refused.length;
    result.skipped = result.skipped.filter((title) => !refused.includes(title));
    return refused.map((title) => `error: skipped, ${rule}: ${name}: ${title}`);
  });
}

/** Runs some files in one process. */
async function mocha(names, setting, options) {
  const { isSuite } = setting;
  const report = `cache/report-${names[0].replaceAll("/", "-")}.json`;
  rmSync(report, { force: true });
  const home = isSuite ? mkdtempSync(join(tmpdir(), "swarmkeep-home-")) : undefined;
  const env = { ...(isSuite ? bareEnvironment(process.env, home) : process.env), ...variablesOf(setting) };
  const words = [MOCHA, `--report=${report}`, ...(options.onAlarm ? ["--bail"] : []), ...(isSuite ? [ONLY_NODE] : [])];
  const ended = await start(process.execPath, [...words, ...names, EXIT_CHECK], { ...options, env });
  if (isSuite) rmSync(home, { recursive: true, force: true });
  const results = existsSync(report) ? readJson(report) : {};
  const ok = ended.ok && names.every((name) => name in results);
  if (!ok && !Object.values(results).some(({ failed }) => failed > 0)) {
    // The process has ended early, or failed after its last test. Any of its files may be the cause.
    for (const name of names) results[name] = { passed: 0, failed: 1, skipped: [] };
  }
  return { ...ended, ok, results };
}

async function solidity({ signal }) {
  const options = { niceness: NICENESS, signal };
  const words = ["--config", "scripts/tooling/check.config.ts", "test", "solidity", "--no-compile"];
  const compiled = await contracts("--check", options);
  const ended = compiled.ok ? await start("hardhat", words, options) : compiled;
  const { passing, failing } = totalsOf(ended);
  return { ...ended, results: { [SOLIDITY]: { passed: passing, failed: failing, skipped: [] } } };
}

function jobsOf(names, setting) {
  const [files, declared] = [names.filter((name) => name !== SOLIDITY), readNeeds()];
  const jobs = batchesOf(files, readDurations(), declared, CORES / SHARED_CORE).map((batch) => {
    const { cores } = needsOf(batch[0], declared);
    return {
      name: batch.length === 1 ? batch[0] : `${batch[0]} and ${batch.length - 1} more`,
      cores: cores === "all" ? CORES : cores,
      work: (options) => mocha(batch, setting, { ...options, niceness: cores === SHARED_CORE ? NICENESS : 0 }),
    };
  });
  return [...(names.includes(SOLIDITY) ? [{ name: SOLIDITY, cores: SHARED_CORE, work: solidity }] : []), ...jobs];
}

/**
 * Runs files, and returns the texts of their failures. The output of a process is shown when it ends, except in the
 * suite of `npm test`, which prints one screen.
 * @param bails whether the first failure is printed at once, and ends the other processes
 * @param onResults gets the results of each process that ends by itself, by name
 */
export async function runFiles(names, setting, bails, onResults) {
  const failures = [];
  const stops = new Map(jobsOf(names, setting).map((job) => [job, new AbortController()]));
  // The process that has failed goes on, since its hooks clean up and add logs to the failure.
  const stopOthers = (job) => stops.forEach((stop, other) => other !== job && stop.abort());
  const run = async (job, signal) => {
    if (signal.aborted) return undefined;
    const onAlarm = (bytes) => {
      if (signal.aborted) return;
      process.stdout.write(bytes);
      stopOthers(job);
    };
    const { ok, text, results } = await job.work({ signal, onAlarm: bails ? onAlarm : undefined });
    if (signal.aborted) return undefined;
    const found = [...(ok ? [] : [failureOf(text)]), ...refuseSkips(results, setting)];
    if (bails && found.length > 0) stopOthers(job);
    failures.push(...found);
    onResults(results);
    if (!setting.isSuite) process.stdout.write(text);
    return found.length === 0 ? "passed" : "FAILED";
  };
  const jobs = [...stops].map(([job, { signal }]) => ({ ...job, run: () => run(job, signal) }));
  let ended = 0;
  await runJobs(jobs, CORES, ({ name }, verdict, seconds) => {
    if (verdict === undefined) return;
    console.log(
      `[${++ended}/${jobs.length} at ${Math.round(process.uptime())} s] ${verdict} in ${Math.round(seconds)} s: ${name}`,
    );
  });
  return failures;
}
