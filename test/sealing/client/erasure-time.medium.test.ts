import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { systemClock } from "../../../src/base/runtime/clock.js";
import { erasureTime } from "../../../src/sealing/client/erasure-time.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";

const [DAY, START] = [86_400, 20_000];

describe("the time by which a device erases keys", () => {
  let path: string;
  const clockAt = (day: number) => ({ ...systemClock, now: () => 1000 * DAY * (START + day) });
  /** Each call is a new process. Times are days after the first use. */
  const believed = async (agent: number, machine = agent, isFirst = false): Promise<number> =>
    (await erasureTime(path, clockAt(agent), clockAt(machine))(isFirst)) / DAY - START;
  async function series(days: number[], machineOf = (day: number): number => day): Promise<number[]> {
    const all = [];
    for (const day of days) all.push(await believed(day, machineOf(day)));
    return all;
  }

  beforeEach(async () => {
    path = join(await scratchFolder(), "erasure-time.json");
    await believed(0, 0, true);
  });
  after(removeScratchFolders);

  it("follows steps of up to a week at once, also on a machine that boots in 1970", async () => {
    expect(await series([1, 8])).to.deep.equal([1, 8]);
    expect(await series([9, 16], () => -START)).to.deep.equal([9, 16]);
  });

  it("never follows a jump of the validators' time while the machine's clock is right", async () => {
    expect(await series([366, 372, 378, 384], (day) => day - 365)).to.deep.equal([1, 7, 13, 19]);
  });

  it("believes a jump of all clocks only after a week, and doubts a second jump afresh", async () => {
    expect(await series([365, 371, 6, 375, 381, 382])).to.deep.equal([0, 0, 6, 6, 6, 382]);
  });

  it("doubts a jump of more than a week that follows a long pause", async () => {
    expect(await series([10, 21, 22, 27, 28])).to.deep.equal([0, 10, 10, 10, 28]);
    expect(await series([40, 44, 52])).to.deep.equal([28, 28, 40]);
  });

  it("lags by one use on a device that is used monthly", async () => {
    expect(await series([30, 60, 90])).to.deep.equal([0, 30, 60]);
  });

  it("believes nothing for a week after its file was damaged", async () => {
    await writeFile(path, "{");
    expect(await series([365, 372])).to.deep.equal([-START, 372]);
  });
});
