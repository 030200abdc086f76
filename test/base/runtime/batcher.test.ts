import { setImmediate as nextTurn } from "node:timers/promises";

import { expect } from "chai";

import { Batcher } from "../../../src/base/runtime/batcher.js";

/** Returns a batcher that negates numbers. A batch that contains 0 hangs until `fail` is called. */
function negating(waitMilliseconds: number) {
  const batches: (readonly number[])[] = [];
  const hanging: ((error: Error) => void)[] = [];
  const batcher = new Batcher<number, number>({
    maximumItems: 3,
    waitMilliseconds,
    async send(items) {
      batches.push(items);
      if (items.includes(0)) await new Promise((_, reject) => hanging.push(reject));
      return items.map((item) => -item);
    },
  });
  return { batcher, batches, fail: () => hanging[0]?.(new Error("lost")) };
}

describe("Batcher", () => {
  it("groups the items of one turn up to its limit, and returns each item's result", async () => {
    const { batcher, batches } = negating(3_600_000);
    expect(await Promise.all([1, 2, 3, 4].map((item) => batcher.add(item)))).to.deep.equal([-1, -2, -3, -4]);
    expect(batches).to.deep.equal([[1, 2, 3], [4]]);
  });

  it("collects items while a batch is in flight, and sends them even if that batch fails", async () => {
    const { batcher, batches, fail } = negating(3_600_000);
    const results = [];
    for (const item of [0, 1, 2]) {
      results.push(batcher.add(item).catch(String));
      await nextTurn();
    }
    fail();
    expect(await Promise.all(results)).to.deep.equal(["Error: lost", -1, -2]);
    expect(batches).to.deep.equal([[0], [1, 2]]);
  });

  it("gathers items during the rest after a batch, until there are enough", async () => {
    const batches: (readonly number[])[] = [];
    const batcher = new Batcher<number, number>({
      maximumItems: 9,
      enoughItems: 3,
      waitMilliseconds: 60_000,
      rest: () => new Promise(() => undefined),
      send: async (items) => (batches.push(items), items),
    });
    for (const item of [1, 2, 3, 4]) {
      void batcher.add(item);
      await nextTurn();
    }
    expect(batches).to.deep.equal([[1], [2, 3, 4]]);
  });

  it("stops waiting for a batch that hangs", async () => {
    const { batcher } = negating(1);
    void batcher.add(0);
    await nextTurn();
    expect(await batcher.add(1)).to.equal(-1);
  });
});
