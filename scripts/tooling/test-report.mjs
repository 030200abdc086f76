// Observes a run of Mocha, and reports the result and the duration of each file.
import { resolve } from "node:path";

import { processorSeconds } from "./process-tree.mjs";
import { pathOf } from "./test-promises.mjs";

/** Returns the tests of the file to which a name refers. */
export function testsOf(root, name) {
  const [file, tests] = [resolve(pathOf(name)), []];
  root.eachTest((test) => resolve(test.file) === file && tests.push(test));
  return tests;
}

/**
 * Calls `report` at the end of the run, with the results by name. A file has none if the run ended before it did,
 * unless it has failed. `duration` has the seconds of the clock and of processors, with hooks and child processes.
 */
export function reportRun(runner, names, report) {
  const now = () => [process.uptime(), processorSeconds()];
  let [last, current] = [now(), undefined];
  // The files share the time in which they were loaded.
  const files = new Map(
    names.map((name) => [
      resolve(pathOf(name)),
      { name, failed: 0, duration: last.map((seconds) => seconds / names.length) },
    ]),
  );
  const fileOf = (runnable) => files.get(resolve(runnable.file ?? ""));
  const enter = (file) => {
    if (file === current) return;
    const time = now();
    // The time of an orphaned process leaves the sum.
    if (current) current.duration = current.duration.map((sum, i) => sum + Math.max(time[i] - last[i], 0));
    [last, current] = [time, file];
  };
  for (const event of ["suite", "test"]) runner.on(event, (runnable) => enter(fileOf(runnable)));
  runner.on("fail", (runnable) => {
    // A hook of the whole run belongs to no file.
    (fileOf(runnable) ?? current ?? files.values().next().value).failed++;
  });
  runner.once("end", () => {
    enter(undefined);
    const results = {};
    for (const { name, failed, duration } of files.values()) {
      const tests = testsOf(runner.suite, name);
      const skipped = tests.filter((test) => test.isPending()).map((test) => test.fullTitle());
      const passed = tests.filter((test) => test.isPassed()).length;
      if (failed > 0 || passed + skipped.length === tests.length) results[name] = { passed, failed, skipped, duration };
    }
    report(results);
  });
}
