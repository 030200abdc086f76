// The turns of slow files in the gate, which is the run of `.ci/run` before a change lands (docs/internals/gate.md).
// The choice depends only on committed files, and never on the clock or on the speed of the machine.
import { replaceFile } from "./checkout-files.mjs";
import { pathOf, promisesOf } from "./test-promises.mjs";
import { readJson } from "./test-record.mjs";

/**
 * Has the number of the `landing`, the commit that is its `base`, the slow files that run `always`, with a reason
 * for each, and the files of the five `turns`. A file that no turn names runs in every gate.
 */
export const SCHEDULE = "test/turns.json";
/** Cost above which a file takes turns. */
const SLOW_SECONDS = 4;

/** Patterns for Git of the compiler's inputs and committed outputs. Unless one changes, the tests in Solidity take a turn. */
export const SOLIDITY_FILES = [
  "*.sol",
  "hardhat.config.ts",
  "package-lock.json",
  "scripts/tooling/compiler-*",
  "deploy/compiled",
  "test/contracts/fixtures",
  "*/code-prints.*",
  "*/error-notices.*",
];

export const readSchedule = () => readJson(SCHEDULE);
export const writeSchedule = (schedule) => replaceFile(SCHEDULE, `${JSON.stringify(schedule, undefined, 2)}\n`);

/** Returns the index of a landing's turn. */
export const turnOf = ({ landing, turns }) => (landing - 1) % turns.length;

/** Returns the seconds of one core that files take. A file that only waits counts a quarter of its wall-clock time. */
export function costOf(names, durations) {
  const secondsOf = ([clock, processor] = [0, 0]) => Math.max(processor, clock / 4);
  // A part of a file costs at most the whole, also if it was timed in a slower run.
  return names.reduce((sum, name) => sum + Math.min(secondsOf(durations[name]), secondsOf(durations[pathOf(name)])), 0);
}

/**
 * Returns the `names` that a gate runs, and the files that it leaves out, except for their tests of promises.
 * @param chosen the slow files that run whole; without any, the result is the fixed part
 * @param cited the files with a test of a promise
 */
export function gateOf(files, { turns }, chosen, cited) {
  const leftOut = files.filter((path) => turns.flat().includes(path) && !chosen.includes(path));
  const names = files.flatMap((path) => {
    if (!leftOut.includes(path)) return [path];
    return cited.has(path) ? [promisesOf(path)] : [];
  });
  return { names, leftOut };
}

/**
 * Returns the schedule with each new slow file in the shortest turn. A file never changes its turn, since it could then
 * wait for more than five landings.
 * @param files those that may take turns
 */
export function withSlowFiles(schedule, files, durations) {
  const candidates = files.filter((path) => !(path in schedule.always));
  const turns = schedule.turns.map((turn) => turn.filter((path) => candidates.includes(path)));
  const added = candidates.filter((path) => !turns.flat().includes(path) && costOf([path], durations) > SLOW_SECONDS);
  const extraOf = (paths) => costOf(paths, durations) - costOf(paths.map(promisesOf), durations);
  for (const path of added.toSorted((one, other) => extraOf([other]) - extraOf([one]))) {
    turns.reduce((one, other) => (extraOf(other) < extraOf(one) ? other : one)).push(path);
  }
  return { ...schedule, turns: turns.map((turn) => turn.toSorted()) };
}
