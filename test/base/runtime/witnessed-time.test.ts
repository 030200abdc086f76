import { utimes, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { FakeClock, seconds } from "../../../src/base/runtime/clock.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { type Witnessed, openWitnessedTime } from "../../../src/base/runtime/witnessed-time.js";
import { removeScratchFolders, scratchFolder } from "./scratch.js";

const DAY = 86_400_000;

describe("witnessed time", () => {
  let clock: FakeClock;
  let path: string;
  let witnessed: Witnessed;
  let stop: (() => Promise<void>) | undefined;
  async function start(): Promise<void> {
    await stop?.();
    const folder = { file: (name: string) => join(path, name) };
    witnessed = await openWitnessedTime({ folder, clock, log: silentLogger, atEnd: (step) => (stop = step) });
  }
  const daysBehind = (): number => Math.round((seconds(clock) - witnessed(seconds(clock))) / 86_400);
  const jump = (days: number): number => (clock.set(clock.now() + days * DAY), daysBehind());
  const run = (days: number): Promise<number> => clock.advance(days * DAY).then(daysBehind);
  beforeEach(async () => void ([clock, path] = [new FakeClock(), await scratchFolder()]));
  afterEach(() => stop?.());
  after(removeScratchFolders);

  it("follows time that passes, and no jump that is corrected", async () => {
    await start();
    expect([await run(100), jump(365), await run(6), jump(-365)]).to.deep.equal([0, 365, 365, 0]);
    expect([jump(365), await run(6), jump(-10_365), jump(10_000)]).to.deep.equal([365, 365, 0, 0]);
  });

  it("follows a pause after a week of running, across restarts, and a later jump needs its own week", async () => {
    await start();
    await stop?.();
    clock.set(clock.now() + 400 * DAY);
    await start();
    expect(await run(6)).to.equal(400);
    await start();
    expect([jump(50), await run(1), await run(6), await run(1)]).to.deep.equal([450, 50, 50, 0]);
    expect([jump(2), await run(2)]).to.deep.equal([2, 0]);
  });

  it("begins at the last run of an earlier version, and believes nothing after damage", async () => {
    await writeFile(join(path, "finalised.json"), "");
    await utimes(join(path, "finalised.json"), 0, seconds(clock) - 30 * 86_400);
    await start();
    expect(daysBehind()).to.equal(30);
    await stop?.();
    await writeFile(join(path, "witnessed-time.json"), "{");
    await start();
    expect(daysBehind()).to.be.above(10_000);
    expect(await run(7)).to.equal(0);
  });
});
