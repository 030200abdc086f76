/** examples/hardhat outside the checkout, installed as its README says, with a tarball of the built package. */
import { execFile } from "node:child_process";
import { cpSync, readFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { promisify } from "node:util";

import { expect } from "chai";

import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { guarded } from "../e2e/processes.js";
import { packBuild } from "./built-package.js";

interface Manifest {
  readonly devDependencies: Readonly<Record<string, string>>;
  readonly optionalDependencies: Readonly<Record<string, string>>;
}

const EXAMPLE = "examples/hardhat";
const manifestIn = (folder: string) => JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as Manifest;

/** Runs a command with this process's Node, and without the settings of this project's npm and test runner. */
async function run(line: string, cwd: string): Promise<string> {
  const own = /^(npm_|INIT_CWD|NODE$|NODE_ENV$|NODE_OPTIONS$|HARDHAT_|HH_|SWARMKEEP_)/i;
  const inherited = Object.entries(process.env).filter(([name]) => !own.test(name));
  const path = (process.env["PATH"] ?? "").split(delimiter).filter((folder) => !folder.includes("node_modules"));
  const env = { ...Object.fromEntries(inherited), PATH: [dirname(process.execPath), ...path].join(delimiter) };
  const running = promisify(execFile)("/bin/sh", ["-c", `exec ${line}`], { cwd, env });
  guarded(running.child);
  const { stdout } = await running.catch((error: Error & { stdout: string }) =>
    expect.fail(error.message + error.stdout),
  );
  return stdout;
}

describe("the example Hardhat project", function () {
  this.timeout(900_000);
  after(removeScratchFolders);

  it("has the tested versions, and never asks the registry for swarmkeep", () => {
    const { swarmkeep, ...others } = manifestIn(EXAMPLE).devDependencies;
    const { devDependencies, optionalDependencies } = manifestIn(".");
    expect(swarmkeep).to.match(/^file:/);
    expect({ ...devDependencies, ...optionalDependencies }).to.include(others);
  });

  it("begins with the code of docs/begin/testing.md", () => {
    const [, code = "no code"] = /```ts\n(.*?)\}\);\n```/s.exec(readFileSync("docs/begin/testing.md", "utf8")) ?? [];
    expect(readFileSync(`${EXAMPLE}/test/Alarms.ts`, "utf8")).to.contain(code);
  });

  it("passes its tests and its type check with the packed package", async () => {
    const project = await scratchFolder();
    cpSync(EXAMPLE, project, { recursive: true });
    await packBuild(project);
    const [install] = /^npm install .*/m.exec(readFileSync(`${EXAMPLE}/README.md`, "utf8")) ?? [];
    await run(`${install} --no-audit --no-fund --prefer-offline`, project);
    expect(await run("npm test", project)).to.contain("6 passing");
    await run("node_modules/.bin/tsc", project);
  });
});
