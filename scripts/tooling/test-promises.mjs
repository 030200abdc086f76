// Selects the tests of the promises within their files. The name `FILE#promises` stands for that part of a file.
import { readFileSync } from "node:fs";

const PAGE = "test/promise-tests.md";
const SUFFIX = "#promises";

export const promisesOf = (path) => path + SUFFIX;

/** Returns the path of the file to which a name refers. */
export const pathOf = (name) => name.replace(SUFFIX, "");

/** Returns the titles that the page cites, by file. */
export function citedTitles() {
  const titles = new Map();
  const page = readFileSync(PAGE, "utf8").replaceAll("\r\n", "\n");
  for (const [, path, lines] of page.matchAll(/^- `(.+)`((?:\n {2}- .*)+)/gm)) {
    titles.set(path, [...(titles.get(path) ?? []), ...lines.split("\n  - ").slice(1)]);
  }
  return titles;
}

/** Returns the tests that have the given titles, in which `${...}` stands for any text. @throws if a title has no test */
export function testsTitled(titles, tests) {
  return titles.flatMap((title) => {
    const parts = title.split(/\$\{.*?\}/).map((part) => part.replace(/[^\w ]/g, "\\$&"));
    const found = tests.filter((test) => new RegExp(`^${parts.join(".*")}$`, "s").test(test.title));
    if (found.length === 0) throw new Error(`${PAGE} cites a test that this run does not define: ${title}`);
    return found;
  });
}
