// The results of the last run of tests, and the committed durations that are taken from them.
import { existsSync, readFileSync } from "node:fs";

import { replaceFile } from "./checkout-files.mjs";
import { pathOf } from "./test-promises.mjs";

const RECORD = "cache/tests.json";
export const DURATIONS = "test/durations.json";

export function readJson(path) {
  const text = readFileSync(path, "utf8");
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw new Error(`${path} is not valid JSON: correct it, and run the command again`, { cause });
  }
}

/** Returns the results by name: those of test-report.mjs, each with the `setting` in which it ran. */
export const lastResults = () => (existsSync(RECORD) ? readJson(RECORD) : {});

export const saveResults = (results) => replaceFile(RECORD, JSON.stringify(results));

/** Returns the seconds of the clock and of processors, by name. */
export const readDurations = () => readJson(DURATIONS);

/** Stores the durations of the files that have passed in their short form, and lacked no program. Others stay. */
export function recordDurations(results) {
  const durations = readDurations();
  for (const [name, { failed, skipped, duration, setting }] of Object.entries(results)) {
    const isWhole = failed === 0 && (skipped.length === 0 || setting.refusesSkips);
    if (isWhole && duration !== undefined && !setting.isLong) durations[name] = duration;
  }
  const lines = Object.keys(durations)
    .filter((name) => existsSync(pathOf(name)))
    .toSorted()
    .map((name) => `  "${name}": [${durations[name].map((seconds) => Number(seconds.toFixed(1))).join(", ")}]`);
  replaceFile(DURATIONS, `{\n${lines.join(",\n")}\n}\n`);
}
