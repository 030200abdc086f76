// Reads tests together with the fixtures that they use. Paths are relative to the repository, with forward slashes.
import { readFileSync, readdirSync, statSync } from "node:fs";
import { posix, sep } from "node:path";

/** A relative path of code: an import of either kind, or a program that a test starts. */
const REFERENCE = /(?:from |import |(?:import|require|resolve|new URL)\(\s*)"([\w./-]+\.[cm]?[jt]s)"/g;
const TYPE_IMPORT = /^import type [^;]*;/gm;
/** The product and generated code, which are no fixtures. */
const PRODUCT = /^(src|dist|scripts|typechain-types|node_modules)\//;
/** A check for installed programs: the first argument of test/tools.ts's functions, or all of `skipWithout`. */
const PROGRAM_CHECK = /\b(?:(?:withTool|hasTool)\(\s*"[^"]+"|skipWithout\([^)]+)/g;

const isFile = (path) => statSync(path, { throwIfNoEntry: false })?.isFile() === true;

export function testFiles() {
  return readdirSync("test", { recursive: true })
    .map((name) => `test/${name.split(sep).join("/")}`)
    .filter((path) => path.endsWith(".test.ts"))
    .toSorted();
}

/** Returns the paths in a list that has one on each line, and comments. */
export function listedFiles(list) {
  const lines = readFileSync(list, "utf8").split(/\r?\n/);
  return lines.filter((line) => line !== "" && !line.startsWith("#"));
}

/** Returns the texts of a test and of all fixtures that it uses, directly or not, by path. */
export function sourcesOf(path, found = new Map()) {
  const text = readFileSync(path, "utf8");
  found.set(path, text);
  for (const [, name] of text.replace(TYPE_IMPORT, "").matchAll(REFERENCE)) {
    const named = posix.join(posix.dirname(path), name);
    const fixture = [named.replace(/\.js$/, ".ts"), named].find(isFile);
    if (fixture !== undefined && !found.has(fixture) && !PRODUCT.test(fixture)) sourcesOf(fixture, found);
  }
  return found;
}

/** Returns the names of the programs that these tests or their fixtures check for. */
export function programsOf(paths) {
  const sources = new Map();
  for (const path of paths) sourcesOf(path, sources);
  const checks = [...sources.values()].flatMap((text) => text.match(PROGRAM_CHECK) ?? []);
  return [...new Set(checks.flatMap((check) => check.match(/(?<=")[\w.-]+(?=")/g) ?? []))].toSorted();
}
