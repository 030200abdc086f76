import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";

describe("up --node geth", () => {
  after(removeScratchFolders);

  for (const [problem, script] of [
    ["geth is not on the PATH", undefined],
    ["the installed geth is 1.16.9, and 1.17 or later is needed", "echo geth version 1.16.9-stable"],
    // A variable for another node does not reach it.
    ["the installed geth is 1.15.0,", 'echo "geth version ${GETH_HTTP_ADDR:-1.15.0}"'],
    ["`geth --version` failed", "exit 1"],
  ] as const) {
    it(`creates nothing if ${problem}`, async () => {
      const [programs, data] = [await scratchFolder(), await scratchFolder()];
      if (script !== undefined) await writeFile(join(programs, "geth"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
      const words = ["up", "--node", "geth", "--data", join(data, "mesh")];
      const { code, stderr } = await swarmkeepInProcess(words, { PATH: programs, GETH_HTTP_ADDR: "0.0.0.0" });
      expect(stderr).to.contain(problem).and.to.contain("(geth-missing)");
      expect(code).to.equal(3);
      expect(await readdir(data)).to.deep.equal([]);
    });
  }
});
