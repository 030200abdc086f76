/** The audit record in a process that is killed, and that has little memory. */
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { noteCodes } from "../../../src/registrar/audit/orders.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { IS_LONG_RUN } from "../../long-run.js";
import { TYPESCRIPT } from "../../tools.js";
import { folderAt } from "./world.js";

const CHILD = fileURLToPath(new URL("collecting-child.ts", import.meta.url));
const COUNT = IS_LONG_RUN ? 1_000_000 : 6_000;

describe("a collection of the audit record", function () {
  this.timeout(0);
  after(removeScratchFolders);

  it(`has each of ${COUNT} entries once after two kills, with a heap of 96 MB`, async () => {
    const path = await scratchFolder();
    const codes = Array.from({ length: 500 }, (_, index) => ({ index, codeHash: new Uint8Array(32).fill(1) }));
    await noteCodes(folderAt(path), "user:alice", "code", codes);
    const run = (failpoint = "") =>
      spawnSync(process.execPath, ["--max-old-space-size=96", ...TYPESCRIPT, CHILD, path, String(COUNT)], {
        env: { ...process.env, SWARMKEEP_FAILPOINT: failpoint },
        encoding: "utf8",
      });
    for (const failpoint of ["audit.order-stored", "audit.entries-stored:3"]) {
      const { signal, stderr } = run(failpoint);
      expect(signal, stderr).to.equal("SIGKILL");
    }
    const { stdout, stderr } = run();
    expect(JSON.parse(stdout || "null"), stderr).to.deep.equal({
      entries: COUNT,
      inOrder: true,
      attributed: 500,
      gaps: [],
    });
  });
});
