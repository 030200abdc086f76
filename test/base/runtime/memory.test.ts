import { expect } from "chai";

import { systemClock } from "../../../src/base/runtime/clock.js";
import { MemoryRelease, YoungGeneration, collectGarbage } from "../../../src/base/runtime/memory.js";

describe("memory", () => {
  it("is collected on request", async () => {
    const dropped = new WeakRef({ some: "object" });
    // A reference is kept until the current task ends.
    await new Promise((resolve) => setImmediate(resolve));
    collectGarbage();
    expect(dropped.deref()).to.equal(undefined);
  });

  it("is released once, half a minute after the start and after each change", () => {
    let [now, collections] = [0, 0];
    const release = new MemoryRelease({ ...systemClock, now: () => now }, () => collections++);
    const at = (second: number, state: string, isBusy = false): number => {
      now = 1_000 * second;
      release.advance(state, isBusy);
      return collections;
    };
    expect([at(1, "first"), at(30, "first"), at(31, "first"), at(500, "first")]).to.deep.equal([0, 0, 1, 1]);
    expect([at(600, "second"), at(610, "third"), at(635, "third"), at(640, "third")]).to.deep.equal([1, 1, 1, 2]);
    expect([at(700, "busy"), at(730, "busy", true), at(731, "busy"), at(760, "busy")]).to.deep.equal([2, 2, 2, 3]);
  });

  it("of the young generation grows only while the process is busy", () => {
    const limits: boolean[] = [];
    let [active, idle] = [0, 0];
    const young = new YoungGeneration(
      (isLimited) => limits.push(isLimited),
      () => ({ active, idle, utilization: 0 }),
    );
    for (const [worked, waited] of [
      [10, 990],
      [400, 600],
      [250, 750],
    ] as const) {
      [active, idle] = [active + worked, idle + waited];
      young.advance();
    }
    expect(limits).to.deep.equal([true, false, true]);
  });
});
