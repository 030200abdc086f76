/** Turns a selection of tests into commands, most of which start Mocha. */
import { availableParallelism } from "node:os";

import { classOf, isScenario, promiseTitles } from "./files.js";
import type { Selection } from "./selection.js";

export interface Run {
  readonly name: string;
  readonly command: readonly string[];
}

export interface Runs {
  /** These take turns in one place. They have no real deadlines, so they yield the processor to scenarios. */
  readonly background: readonly Run[];
  readonly scenarios: readonly Run[];
  readonly alone: readonly Run[];
}

/** Tests wait for half of their time. More than 8 processes would exhaust the memory of small machines. */
const JOBS = Math.min(2 * availableParallelism(), 8);
const NICE = ["nice", "-n", "10"];
const SOLIDITY =
  "node scripts/tooling/contracts.mjs --check && npx hardhat --config scripts/tooling/check.config.ts test solidity --no-compile";

/** Returns a pattern for Mocha's `--grep` that matches the tests of promises in these files. */
function promisePattern(files: readonly string[]): string {
  const titles = promiseTitles();
  const patterns = files
    .flatMap((path) => titles.get(path) ?? [])
    .map((title) =>
      title
        .split(/\$\{.*?\}/)
        .map((text) => text.replace(/[^\w ]/g, "."))
        .join(".*"),
    );
  // Mocha matches the titles of the enclosing suites too. An open beginning would only make that slow.
  return `(?:${[...new Set(patterns)].map((pattern) => pattern.replace(/^\.\*/, "")).join("|")})$`;
}

/** @param options further options of Mocha */
export function runsOf({ whole, promised, hasSolidity }: Selection, options: readonly string[]): Runs {
  const mocha = (...words: string[]): string[] => ["node_modules/.bin/mocha", "--reporter=dot", ...options, ...words];
  const parallel = (name: string, files: readonly string[], ...words: string[]): Run[] =>
    files.length === 0
      ? []
      : [{ name, command: [...NICE, ...mocha("--parallel", `--jobs=${JOBS}`, ...words, ...files)] }];
  const ofClass = (name: string): string[] => whole.filter((path) => classOf(path) === name);
  // A shared mesh is founded once in a process.
  const groups = Map.groupBy(whole.filter(isScenario), (path) =>
    classOf(path).startsWith("mesh") ? `the scenarios of ${classOf(path)}` : path,
  );
  const scenarios = [...groups].map(([name, files]) => ({ name, command: mocha(...files) }));
  return {
    background: [
      // The slow files begin, so that the workers end at about the same time.
      ...parallel("the files without daemons", ["slow", "medium", "quick"].flatMap(ofClass)),
      ...parallel("the promises in other slow files", promised, `--grep=${promisePattern(promised)}`),
      ...(hasSolidity ? [{ name: "the tests in Solidity", command: [...NICE, "sh", "-c", SOLIDITY] }] : []),
    ],
    scenarios: scenarios.filter(({ name }) => classOf(name) !== "alone"),
    alone: scenarios.filter(({ name }) => classOf(name) === "alone"),
  };
}
