/** The decisions of the script `prepare`, in a checkout whose build only prints a word. install.scenario.test.ts has the real build. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";

import { expect } from "chai";

import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";

const DEVELOPMENT = ["node_modules/hardhat/index.js"];

/** @param files empty files that the checkout has */
async function prepare({ files = DEVELOPMENT, env = {} }) {
  const cwd = await scratchFolder();
  const write = (name: string, text = ""): void => {
    mkdirSync(dirname(join(cwd, name)), { recursive: true });
    writeFileSync(join(cwd, name), text);
  };
  for (const name of ["package.json", "scripts/tooling/prepare.mjs"]) cpSync(name, join(cwd, name));
  for (const name of files) write(name);
  write("scripts/tooling/built.mjs", 'console.log("built");');
  return spawnSync(process.execPath, ["scripts/tooling/prepare.mjs"], { cwd, env, encoding: "utf8" });
}

describe("the preparation of a checkout", () => {
  after(removeScratchFolders);

  it("builds if the development dependencies are installed", async () => {
    expect(await prepare({})).to.include({ status: 0, stdout: "built\n" });
  });

  it("refuses a global installation that would have no command", async () => {
    for (const env of [{ npm_config_global: "true" }, { npm_config_location: "global" }]) {
      const { status, stderr } = await prepare({ files: [], env });
      expect(status).to.equal(1);
      expect(stderr).to.contain("npm ci && npm install --global .");
      expect(await prepare({ files: ["dist/src/cli/main.js"], env })).to.include({ status: 0 });
    }
  });

  it("builds nothing without development dependencies", async () => {
    expect(await prepare({ files: [] })).to.include({ status: 0, stdout: "" });
  });
});

interface Manifest {
  readonly dev?: boolean;
  readonly engines?: { readonly node?: string };
}

describe("the versions of Node in package.json", () => {
  it("are accepted by every package that users install with it", () => {
    const semver = createRequire(import.meta.resolve("hardhat"))("semver") as {
      subset(part: string, whole: string): boolean;
    };
    const rangeOf = ({ engines }: Manifest): string => engines?.node ?? "*";
    const promised = rangeOf(JSON.parse(readFileSync("package.json", "utf8")) as Manifest);
    const { packages } = JSON.parse(readFileSync("package-lock.json", "utf8")) as {
      packages: Record<string, Manifest>;
    };
    const stricter = Object.entries(packages).filter(([, one]) => !one.dev && !semver.subset(promised, rangeOf(one)));
    expect(stricter.map(([name, one]) => `${name} ${rangeOf(one)}`)).to.deep.equal([]);
  });
});
