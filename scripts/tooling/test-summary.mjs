// Summarises a run of tests: its failures, its totals, and what it has left out.
import { turnOf } from "./test-turns.mjs";

/** Characters at the end of the output of a process that has failed without a summary. */
const SHOWN_OF_CRASH = 4_000;
/** Limits of the short list of failures, which shares one screen with the progress. */
const BRIEF = { failures: 4, columns: 200 };

/** Returns the part of a failed run's output that says what failed. A run that crashed has no list of failures. */
export const failureOf = (text) => /^ *[0-9]+ failing\b.*/ms.exec(text)?.[0] ?? text.slice(-SHOWN_OF_CRASH);

/** Returns the numbers of a run's last summary, such as `12 passing (12 mocha)`. A crash counts as one failure. */
export function totalsOf({ text, ok }) {
  const count = (kind) => Number.parseInt(text.match(new RegExp(`^ *[0-9]+ ${kind}\\b`, "gm"))?.at(-1) ?? "0", 10);
  return { passing: count("passing"), failing: Math.max(count("failing"), ok ? 0 : 1) };
}

/** Returns lines with the title and the message of the first failures in results of `failureOf`. */
export function briefly(failures) {
  const entries = failures.flatMap((text) => {
    const tests = [...text.matchAll(/^ {2}\d+\) (.*?):\n\s*([^\n]*)/gms)];
    if (tests.length === 0) return [[/^\w*error\b.*/im.exec(text)?.[0] ?? "error: a process ended without a summary"]];
    return tests.map(([, title, message]) => [`failed: ${title.replace(/\s+/g, " ")}`, `  ${message}`]);
  });
  const lines = entries.slice(0, BRIEF.failures).flat();
  if (entries.length > BRIEF.failures) lines.push(`and ${entries.length - BRIEF.failures} more`);
  return lines.map((line) => (line.length > BRIEF.columns ? `${line.slice(0, BRIEF.columns - 3)}...` : line));
}

/** Returns the last lines of a run with these results of files. */
export function totalLines(results) {
  const sum = (count) => results.reduce((total, result) => total + count(result), 0);
  const skipped = sum((result) => result.skipped.length);
  const totals = `${sum(({ passed }) => passed)} passed, ${sum(({ failed }) => failed)} failed`;
  return skipped > 0 ? [`${skipped} skipped`, totals] : [totals];
}

/** Returns lines that name the files that a gate has left out, by the landing that runs them. */
export function leftOutLines(leftOut, { landing, turns }) {
  const lines = [
    `Landing ${landing} has left out ${leftOut.length} slow files of test/, except for their tests of promises:`,
  ];
  for (let next = landing + 1; next < landing + turns.length; next++) {
    const files = turns[turnOf({ landing: next, turns })].filter((path) => leftOut.includes(path));
    const names = files.map((path) => path.replace(/^test\/|\.test\.ts$/g, ""));
    if (names.length > 0) lines.push(`  until landing ${next}: ${names.join(", ")}`);
  }
  return [...lines, "`.ci/run --all` runs these too, and the long forms of all tests with the real cryptography."];
}
