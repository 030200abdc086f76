// Runs the given files of tests in this process; with `--grep PATTERN`, only the tests whose titles match.
// It loads Hardhat only if a file imports it. `--bail` ends the run at the first failure. `--report FILE` is for
// test-jobs.mjs, which with `--bail` also gets that failure at once, on the file descriptor 3.
import { writeFileSync, writeSync } from "node:fs";
import { flushCompileCache } from "node:module";
import { relative, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

import Mocha from "mocha";

import { citedTitles, pathOf, testsTitled } from "./test-promises.mjs";
import { reportRun, testsOf } from "./test-report.mjs";
import "./typescript.mjs";

/** The same timeout as in hardhat.config.ts. */
const TIMEOUT_MILLISECONDS = 600_000;
/**
 * Files in a part's folder run with test/fast-cryptography.ts, except for these: scenarios, measurements, and tests of
 * the cryptography itself.
 */
const REAL_CRYPTOGRAPHY = ["e2e/", "bench/", "base/", "attestation/anonymous/scheme.", "contracts/BLS12381."];
const CACHED_SCRYPT = fileURLToPath(new URL("../../test/cached-scrypt.cjs", import.meta.url));
/** The long run has no substitutes for cryptography (test/long-run.ts). */
const HAS_SUBSTITUTES = process.env.SWARMKEEP_LONG_RUN !== "1";

function removeTests(suite, unwanted) {
  suite.tests = suite.tests.filter((test) => !unwanted.has(test));
  for (const inner of suite.suites) removeTests(inner, unwanted);
}

function hasFastCryptography({ file }) {
  const path = relative("test", file).replaceAll(sep, "/");
  return HAS_SUBSTITUTES && /^\w+\//.test(path) && !REAL_CRYPTOGRAPHY.some((start) => path.startsWith(start));
}

// As under Hardhat: a promise that a test has left behind does not end the other tests.
process.env.NODE_ENV ??= "test";
// The proxy of this machine remains for package managers, but not for the addresses and names of test networks.
const unproxied =
  "10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,192.0.2.0/24,198.18.0.0/15,fc00::/7,.test,.invalid,.internal";
if (Object.keys(process.env).some((name) => /^https?_proxy$/i.test(name))) {
  const listed = process.env.no_proxy ?? process.env.NO_PROXY ?? "";
  process.env.no_proxy = process.env.NO_PROXY = `localhost,127.0.0.1,${unproxied},${listed}`;
}
if (HAS_SUBSTITUTES)
  process.env.NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ""} --require ${JSON.stringify(CACHED_SCRYPT)}`;
process.on("unhandledRejection", (reason) => console.log(`warning: a rejection was not awaited: ${reason?.message}`));

const options = { grep: { type: "string" }, bail: { type: "boolean" }, report: { type: "string" } };
const { values, positionals } = parseArgs({ options, allowPositionals: true });
// A pattern that matches no title is a mistake, and must not look like a success.
const mocha = new Mocha({ timeout: TIMEOUT_MILLISECONDS, grep: values.grep, failZero: values.grep !== undefined });
mocha.bail(values.bail === true);
// A forgotten `.only` would pass all other files of the process without their tests.
mocha.forbidOnly(values.report !== undefined);
for (const name of positionals) mocha.addFile(pathOf(name));
await import("../../test/property-seed.ts");
await mocha.loadFilesAsync();
for (const name of positionals.filter((one) => one !== pathOf(one))) {
  const [tests, titles] = [testsOf(mocha.suite, name), citedTitles().get(pathOf(name))];
  if (titles === undefined) throw new Error(`${pathOf(name)} has no test of a promise: name the whole file`);
  removeTests(mocha.suite, new Set(tests).difference(new Set(testsTitled(titles, tests))));
}
const fastSuites = mocha.suite.suites.filter(hasFastCryptography);
const fast = fastSuites.length > 0 ? await import("../../test/fast-cryptography.ts") : undefined;
// Node would write the cache on exit, too late for the processes that start meanwhile.
flushCompileCache();
const runner = mocha.run((failures) => {
  if (failures > 0) process.exitCode = 1;
});
// These events enclose a suite's own hooks, in which it founds its mesh.
runner.on("suite", (suite) => fastSuites.includes(suite) && fast.startFastCryptography());
runner.on("suite end", (suite) => fastSuites.includes(suite) && fast.endFastCryptography());
if (values.report !== undefined) {
  const names = positionals.filter((name) => name.includes(".test."));
  reportRun(runner, names, (results) => writeFileSync(values.report, JSON.stringify(results)));
  if (values.bail) {
    runner.once("fail", (test, error) =>
      writeSync(3, `FAILED: ${relative(".", test.file ?? ".")}: ${test.fullTitle()}\n${error.stack ?? error}\n`),
    );
  }
}
