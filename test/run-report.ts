/**
 * Reports the duration of each file of a run, and the tests that were skipped, to the file SWARMKEEP_TEST_REPORT.
 * scripts/tooling/test.mjs adds this file to each run.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { relative, sep } from "node:path";

const STAT = "/proc/self/stat";
/** USER_HZ, which is the same on all architectures of Linux that Node supports. */
const TICKS_PER_SECOND = 100;

/** Returns seconds of the clock and of processors. On Linux these include the child processes that have ended. */
function now(): [seconds: number, processor: number] {
  const { user, system } = process.cpuUsage();
  // Fields 16 and 17 (proc_pid_stat(5)); the second one is a name that may contain spaces.
  const fields = existsSync(STAT) ? readFileSync(STAT, "utf8").split(") ").at(-1)?.split(" ") : undefined;
  const children = (Number(fields?.[13] ?? 0) + Number(fields?.[14] ?? 0)) / TICKS_PER_SECOND;
  return [performance.now() / 1_000, (user + system) / 1e6 + children];
}

const fileOf = (test: Mocha.Test | undefined): string =>
  relative(".", test?.file ?? "")
    .split(sep)
    .join("/");

const durations: Record<string, [seconds: number, processor: number]> = {};
let last = now();

before("the clock of the report starts", () => {
  last = now();
});

// The time since the previous test includes the hooks that prepare this one.
afterEach(function () {
  const [seconds, processor] = now();
  const sums = (durations[fileOf(this.currentTest)] ??= [0, 0]);
  sums[0] += seconds - last[0];
  sums[1] += processor - last[1];
  last = [seconds, processor];
});

after("the run is reported", function () {
  const skipped: { file: string; title: string }[] = [];
  this.test?.parent?.eachTest((test) => {
    if (test.isPending()) skipped.push({ file: fileOf(test), title: test.fullTitle() });
  });
  const path = process.env["SWARMKEEP_TEST_REPORT"];
  if (path !== undefined) writeFileSync(path, JSON.stringify({ durations, skipped }));
});
