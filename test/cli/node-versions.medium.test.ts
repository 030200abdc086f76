/** The manual, the package and the checks name the same versions of Node, and the checks refuse older ones. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { SUPPORTED_NODE } from "../../src/cli/node-versions.js";
import { OLDEST_NODE } from "../node-versions.js";
import { EXIT, MAIN } from "./command-line.js";

const MAJOR = Number.parseInt(OLDEST_NODE, 10);
const TOO_OLD = `${MAJOR - 1}.9.0`;

function runAs(version: string, ...words: string[]) {
  const code = `Object.defineProperty(process.versions, "node", { value: "${version}" })`;
  const preload = `--import=data:text/javascript,${encodeURIComponent(code)}`;
  return spawnSync(process.execPath, [preload, ...words], { encoding: "utf8" });
}

describe("the supported versions of Node", () => {
  it("are the same in the check's message, engines and the manual", () => {
    for (const manifest of ["package.json", "examples/hardhat/package.json"]) {
      expect(JSON.parse(readFileSync(manifest, "utf8")).engines.node, manifest).to.equal(`>=${MAJOR}`);
    }
    expect(SUPPORTED_NODE).to.equal(`Node ${MAJOR} or newer`);
    for (const page of ["README.md", "docs/begin/install.md"]) {
      expect(readFileSync(page, "utf8").includes(SUPPORTED_NODE), page).to.equal(true);
    }
  });

  it("run the command and the build without a warning", () => {
    for (const version of [OLDEST_NODE, `${MAJOR + 1}.0.0`]) {
      expect(runAs(version, MAIN, "--version"), version).to.include({ status: 0, stderr: "" });
      expect(runAs(version, "scripts/tooling/node-version.mjs"), version).to.include({ status: 0, stderr: "" });
    }
  });

  it("are named by an error of both commands and of the build on an older version", () => {
    for (const file of [MAIN, join(MAIN, "..", "age-plugin.js"), "scripts/tooling/built.mjs"]) {
      const { status, stdout, stderr } = runAs(TOO_OLD, file, "--version");
      expect([status, stdout], file).to.deep.equal([EXIT.environment, ""]);
      expect(stderr, file)
        .to.match(/^error: .*\n$/)
        .and.contain(`${SUPPORTED_NODE}, but this is ${TOO_OLD}`);
    }
  });
});
