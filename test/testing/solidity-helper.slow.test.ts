/** `swarmkeep/testing/TestMesh.sol` under `hardhat test solidity`, in a project with Hardhat's default settings. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";

import { expect } from "chai";

import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";

describe("the helper for tests in Solidity", () => {
  after(removeScratchFolders);

  it("compiles without a warning, and passes the tests of TestMeshChecks.sol", async () => {
    const cwd = await scratchFolder();
    mkdirSync(join(cwd, "node_modules"));
    symlinkSync(resolve("."), join(cwd, "node_modules", "swarmkeep"));
    symlinkSync(resolve("node_modules/hardhat"), join(cwd, "node_modules", "hardhat"));
    const solidity = { version: "0.8.37", path: resolve("node_modules/solc/soljson.js") };
    writeFileSync(join(cwd, "package.json"), JSON.stringify({ name: "project", type: "module" }));
    writeFileSync(join(cwd, "hardhat.config.js"), `export default ${JSON.stringify({ solidity })};`);
    cpSync("test/testing/TestMeshChecks.sol", join(cwd, "test", "TestMeshChecks.t.sol"));

    const words = [resolve("node_modules/hardhat/dist/src/cli.js"), "test", "solidity"];
    const { status, stdout, stderr } = spawnSync(process.execPath, words, { cwd, encoding: "utf8" });
    const output = stdout + stderr;
    expect(status, output).to.equal(0);
    expect(output).to.contain("8 passing").and.not.contain("Warning");
  });
});
