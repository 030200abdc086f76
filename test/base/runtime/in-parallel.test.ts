import { setImmediate as turn } from "node:timers/promises";

import { expect } from "chai";

import { inParallel } from "../../../src/base/runtime/in-parallel.js";

describe("work in parallel", () => {
  it("runs tasks up to the concurrency limit, with results in input order", async () => {
    let running = 0;
    let most = 0;
    const results = await inParallel([5, 1, 4, 2, 3], 2, async (turns, index) => {
      most = Math.max(most, ++running);
      for (let i = 0; i < turns; i++) await turn();
      running--;
      return [turns, index];
    });
    expect(results).to.deep.equal([5, 1, 4, 2, 3].map((turns, index) => [turns, index]));
    expect(most).to.equal(2);
  });

  it("starts no further task after an error, but waits for the running ones", async () => {
    const [begun, done]: [number[], number[]] = [[], []];
    const work = inParallel([0, 1, 2, 3], 2, async (item) => {
      begun.push(item);
      await turn();
      if (item === 0) throw new Error("the disk is full");
      await turn();
      done.push(item);
    });
    const error = await work.catch((reason: unknown) => reason);
    expect(error).to.be.an("error").with.property("message", "the disk is full");
    expect([begun, done]).to.deep.equal([[0, 1], [1]]);
  });
});
