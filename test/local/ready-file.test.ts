import { writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { takeLock } from "../../src/base/runtime/lock.js";
import { announceReady, awaitReady } from "../../src/local/ready-file.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";

describe("the wait for a local mesh", () => {
  after(removeScratchFolders);

  const KILLED = {
    "of Swarmkeep 0.3.0": async (folder: string) =>
      writeFileSync(join(folder, "ready.txt"), `${process.pid + 1} http://old\n`),
    async "with the same id"(folder: string) {
      const lock = await takeLock(folder);
      await announceReady(folder, "http://old");
      await lock.release();
    },
  };
  for (const [which, leaveFile] of Object.entries(KILLED)) {
    it(`ignores the announcement of a killed process ${which}`, async () => {
      const folder = await scratchFolder();
      await leaveFile(folder);
      const lock = await takeLock(folder);
      const waiting = awaitReady(folder);
      // Both waits begin together, so the first has read the old file by the time the second gives up.
      const absent = await awaitReady(join(folder, "absent")).catch(({ code }) => code);
      await announceReady(folder, "http://new");
      expect([await waiting, absent]).to.deep.equal(["http://new", "mesh-not-running"]);
      await lock.release();
    });
  }
});
