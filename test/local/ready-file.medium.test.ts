import { statSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { takeLock } from "../../src/base/runtime/lock.js";
import { announceReady, awaitReady } from "../../src/local/ready-file.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";

const NEW = { url: "http://new", key: "new" };

describe("the wait for a local mesh", () => {
  after(removeScratchFolders);

  it("keeps the explorer's access key from other users", async () => {
    const folder = await scratchFolder();
    await announceReady(folder, NEW);
    expect(statSync(join(folder, "ready.txt")).mode & 0o077).to.equal(0);
  });

  it("reads an announcement without an access key", async () => {
    const folder = await scratchFolder();
    const lock = await takeLock(folder);
    await announceReady(folder, { ...NEW, key: undefined });
    expect(await awaitReady(folder)).to.deep.equal({ ...NEW, key: undefined });
    await lock.release();
  });

  const KILLED = {
    "that wrote no lock number": async (folder: string) =>
      writeFileSync(join(folder, "ready.txt"), `${process.pid} http://old\n`),
    async "with the same id"(folder: string) {
      const lock = await takeLock(folder);
      await announceReady(folder, { url: "http://old", key: "old" });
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
      await announceReady(folder, NEW);
      expect([await waiting, absent]).to.deep.equal([NEW, "mesh-not-running"]);
      await lock.release();
    });
  }
});
