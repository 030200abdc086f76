import { writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { takeLock } from "../../src/base/runtime/lock.js";
import { announceReady, awaitReady } from "../../src/local/ready-file.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";

describe("the wait for a local mesh", () => {
  after(removeScratchFolders);

  it("ignores the announcement of a process that was killed", async () => {
    const folder = await scratchFolder();
    writeFileSync(join(folder, "ready.txt"), `${process.pid + 1} http://old\n`);
    const lock = await takeLock(folder);
    const waiting = awaitReady(folder);
    // Both waits begin together, so the first has read the old file by the time the second gives up.
    const absent = await awaitReady(join(folder, "absent")).catch(({ code }) => code);
    await announceReady(folder, "http://new");
    expect([await waiting, absent]).to.deep.equal(["http://new", "mesh-not-running"]);
    await lock.release();
  });
});
