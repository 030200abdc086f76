/** Reads the files of tests. Paths are relative to the repository, with forward slashes. */
import { globSync, readFileSync, statSync } from "node:fs";
import { posix, sep } from "node:path";

/** The class of a file stands before `.test.ts`, except that quick files have no mark (docs/internals/tests.md). */
const MARKS = ["medium", "slow", "scenario", "mesh4", "mesh7", "alone"] as const;
export type TestClass = "quick" | (typeof MARKS)[number];

/** A relative path of code: an import of either kind, or a program that a test starts. */
const REFERENCE = /(?:from |import |(?:import|require|resolve|new URL)\(\s*)"([\w./-]+\.[cm]?[jt]s)"/g;
const TYPE_IMPORT = /^import type [^;]*;/gm;
/** A check for installed programs: the first argument of test/tools.ts's functions, or all of `skipWithout`. */
const PROGRAM_CHECK = /\b(?:(?:withTool|hasTool)\(\s*"[^"]+"|skipWithout\([^)]+)/g;

export const classOf = (path: string): TestClass => MARKS.find((mark) => path.endsWith(`.${mark}.test.ts`)) ?? "quick";

/** Returns whether a file runs daemons that have real deadlines. */
export const isScenario = (path: string): boolean => !["quick", "medium", "slow"].includes(classOf(path));

export function testFiles(): string[] {
  return globSync("test/**/*.test.ts")
    .map((path) => path.replaceAll(sep, "/"))
    .toSorted();
}

/** Returns the titles of the tests of promises, by file. `${...}` in a title stands for any text. */
export function promiseTitles(): Map<string, string[]> {
  const titles = new Map<string, string[]>();
  const page = readFileSync("test/promise-tests.md", "utf8").replaceAll("\r\n", "\n");
  for (const [, path = "", lines = ""] of page.matchAll(/^- `(.+)`((?:\n {2}- .*)+)/gm))
    titles.set(path, [...(titles.get(path) ?? []), ...lines.split("\n  - ").slice(1)]);
  return titles;
}

/** Returns the names of the programs that these tests or their fixtures check for. */
export function programsOf(tests: readonly string[]): string[] {
  const [paths, programs] = [new Set(tests), new Set<string>()];
  for (const path of paths) {
    const text = readFileSync(path, "utf8").replace(TYPE_IMPORT, "");
    for (const [check] of text.matchAll(PROGRAM_CHECK))
      for (const [name] of check.matchAll(/(?<=")[\w.-]+(?=")/g)) programs.add(name);
    for (const [, name = ""] of text.matchAll(REFERENCE)) {
      const fixture = posix.join(posix.dirname(path), name).replace(/\.js$/, ".ts");
      if (fixture.startsWith("test/") && statSync(fixture, { throwIfNoEntry: false })?.isFile()) paths.add(fixture);
    }
  }
  return [...programs].toSorted();
}
