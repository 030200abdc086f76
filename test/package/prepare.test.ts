/** The decisions of the script `prepare`, in a checkout whose npm only prints its arguments. install.test.ts has the real npm. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";

import { expect } from "chai";

import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";

const TOOLING = ["prepare.mjs", "tools-node.mjs", "node/package.json"].map((name) => `scripts/tooling/${name}`);
const DEVELOPMENT = ["node_modules/hardhat/index.js", "node_modules/@nomicfoundation/edr/index.js"];

/** @param files empty files that the checkout has */
async function prepare({ node = "24.3.0", platform = "linux", files = DEVELOPMENT, env = {} }) {
  const cwd = await scratchFolder();
  const programs = join(cwd, "node_modules", ".bin");
  const write = (name: string, text = ""): void => {
    mkdirSync(dirname(join(cwd, name)), { recursive: true });
    writeFileSync(join(cwd, name), text, { mode: 0o755 });
  };
  for (const name of ["package.json", ...TOOLING]) cpSync(name, join(cwd, name));
  for (const name of files) write(name);
  write("scripts/tooling/built.mjs", 'console.log("built");');
  write("node_modules/.bin/npm", '#!/bin/sh\necho "npm $*"\n');
  const machine = Object.getOwnPropertyDescriptors({ versions: { node }, platform, arch: "x64" });
  write("machine.mjs", `Object.defineProperties(process, ${JSON.stringify(machine)});`);
  const words = ["--import", "./machine.mjs", "scripts/tooling/prepare.mjs"];
  const { status, stdout, stderr } = spawnSync(process.execPath, words, {
    cwd,
    env: { ...env, PATH: programs },
    encoding: "utf8",
  });
  return { status, stdout, stderr, linksNode: readdirSync(programs).includes("node") };
}

describe("the preparation of a checkout", () => {
  after(removeScratchFolders);

  it("fetches Node where the running one is too old", async () => {
    for (const node of ["20.20.2", "22.17.1", "23.11.0", "24.2.0"]) {
      const prepared = await prepare({ node });
      expect(prepared, node).to.include({ status: 0, linksNode: true });
      expect(prepared.stdout).to.match(/^npm ci --prefix scripts\/tooling\/node .*\nbuilt\n$/);
    }
  });

  it("fetches nothing beside a recent Node, nor for another platform", async () => {
    for (const machine of [
      { node: "22.18.0" },
      { node: "24.3.0" },
      { node: "25.0.0" },
      { node: "20.20.2", platform: "darwin" },
    ]) {
      expect(await prepare(machine), machine.node).to.include({ status: 0, stdout: "built\n", linksNode: false });
    }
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
