/** The exports of the packed build, in the installations of docs/begin/install.md, whose tables this file reads. */
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { promisify } from "node:util";

import { expect } from "chai";

import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { packBuild } from "./built-package.js";
import { LIBRARY_EXPORTS } from "./library-exports.js";

const PAGE = readFileSync("docs/begin/install.md", "utf8");
const ENTRIES = LIBRARY_EXPORTS.map((name) => `swarmkeep${name.slice(1)}`);

/** Prints "loads" or the error's code for each argument. A file that is not a module has to be readable. */
const PROBE = `
import { readFileSync } from "node:fs";
const outcomes = {};
for (const entry of process.argv.slice(2)) {
  try {
    if (/\\.(json|sol)$/.test(entry)) readFileSync(new URL(import.meta.resolve(entry.replace("*", "libraries/Scope"))));
    else await import(entry);
    outcomes[entry] = "loads";
  } catch (error) {
    outcomes[entry] = error.code ?? String(error);
  }
}
console.log(JSON.stringify(outcomes));
`;

/** Runs a command without the variables that npm and the test runner set for this project. */
async function run(cwd: string, [program = "", ...words]: readonly string[]): Promise<string> {
  const inherited = Object.entries(process.env).filter(([name]) => !/^(npm_|NODE_(ENV|OPTIONS|PATH)$)/i.test(name));
  return (await promisify(execFile)(program, words, { cwd, env: Object.fromEntries(inherited) })).stdout;
}

describe("the exports of the installed package", function () {
  this.timeout(600_000);
  let tarball: string;

  before(async () => void (tarball = await packBuild(await scratchFolder())));
  after(removeScratchFolders);

  /** Runs a command of the page in a new project, in which FILE is the package file. @returns the outcome of each entry */
  async function outcomesAfter(command: string): Promise<unknown> {
    const folder = await scratchFolder();
    writeFileSync(join(folder, "package.json"), "{}");
    writeFileSync(join(folder, "probe.mjs"), PROBE);
    expect(PAGE).to.contain(`\`${command.replace("FILE", `./${basename(tarball)}`)}\``);
    const words = command.split(" ").map((word) => (word === "FILE" ? tarball : word));
    await run(folder, [...words, "--no-audit", "--no-fund", "--prefer-offline"]);
    return JSON.parse(await run(folder, [process.execPath, "probe.mjs", ...ENTRIES]));
  }

  /** Returns the outcomes that a column of the page's table states. */
  function documented(column: 1 | 2): Record<string, string | undefined> {
    const rows = (PAGE.match(/^\| `swarmkeep\/.*/gm) ?? []).map((row) => row.split(/ *\| */).slice(1));
    return Object.fromEntries(
      rows.flatMap((cells) =>
        (cells[0]?.match(/swarmkeep\/[^`]+/g) ?? []).map((entry) => [
          entry,
          cells[column]?.replace(/^fails with `(\w+)`/, "$1"),
        ]),
      ),
    );
  }

  it("every export loads in a whole installation", async () => {
    expect(Object.values(documented(1))).to.deep.equal(ENTRIES.map(() => "loads"));
    expect(await outcomesAfter("npm install FILE")).to.deep.equal(documented(1));
  });

  it("a device's installation loads the documented exports, and fails for the others", async () => {
    expect(documented(2)).to.include({ "swarmkeep/device": "loads" });
    expect(await outcomesAfter("npm install FILE --omit=optional")).to.deep.equal(documented(2));
  });
});
