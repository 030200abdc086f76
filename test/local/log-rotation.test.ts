import { open, readFile, stat } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { systemClock } from "../../src/base/runtime/clock.js";
import { MAXIMUM_LOG_BYTES, rotateLog } from "../../src/local/log-rotation.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";

describe("the log of a local process", () => {
  after(removeScratchFolders);

  it("rotates a long log file while its process keeps writing", async () => {
    const path = join(await scratchFolder(), "validator.log");
    const file = await open(path, "a");
    const stop = new AbortController();
    const lines = ["x".repeat(MAXIMUM_LOG_BYTES), "y", "z"];
    const sleep = async (): Promise<void> => {
      await file.write(lines.shift() ?? "");
      if (lines.length === 0) stop.abort();
    };
    await rotateLog(path, stop.signal, { ...systemClock, sleep });
    await file.close();
    expect(await readFile(path, "utf8")).to.equal("z");
    expect((await stat(`${path}.1`)).size).to.equal(MAXIMUM_LOG_BYTES + 1);
  });
});
