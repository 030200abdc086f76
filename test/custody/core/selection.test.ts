/** The custodians that an operation asks, compared with all possible sets. */
import { expect } from "chai";
import * as fc from "fast-check";

import {
  BANDWIDTH_FLOOR,
  type Standing,
  expectedTime,
  isAboveFloor,
  selectCustodians,
} from "../../../src/custody/core/selection.js";

const standing = fc.record({
  trust: fc.constantFrom(0.1, 0.3, 0.5, 0.9),
  latency: fc.option(fc.integer({ min: 1, max: 400 }), { nil: undefined }),
  deviation: fc.constantFrom(0, 20),
  bandwidth: fc.constantFrom(undefined, 1_000, 50_000, 10_000_000),
});
const custodian = fc.record({ shares: fc.integer({ min: 1, max: 3 }), standing });

function plan(shares: readonly number[], threshold: number): Parameters<typeof selectCustodians>[0] {
  return {
    threshold,
    custodians: shares.map((count, i) => ({ pin: new Uint8Array(32).fill(i), endpoint: "h:1", shares: count })),
  };
}

/** All sets of positions below `count`. */
function subsets(count: number): number[][] {
  return Array.from({ length: 2 ** count }, (_, bits) =>
    Array.from({ length: count }, (__, i) => i).filter((i) => (bits >> i) % 2 === 1),
  );
}

describe("the selection of custodians for an operation", () => {
  it("selects the smallest of the fastest sets of sufficiently trusted custodians", async () => {
    const property = fc.property(
      fc.array(custodian, { minLength: 1, maxLength: 7 }),
      fc.integer({ min: 1, max: 8 }),
      fc.constantFrom(32, 65_536),
      (all, threshold, bytes) => {
        const standings = all.map((one) => one.standing);
        const sharesOf = (set: readonly number[]): number => set.reduce((sum, i) => sum + (all[i]?.shares ?? 0), 0);
        const timeOf = (set: readonly number[]): number =>
          Math.max(...set.map((i) => expectedTime(standings[i] as Standing, bytes)));
        const possible = subsets(all.length).filter(
          (set) => sharesOf(set) >= threshold && set.every((i) => isAboveFloor(standings[i] as Standing)),
        );
        fc.pre(possible.length > 0);
        const shares = all.map((one) => one.shares);
        const { order, chosen } = selectCustodians(plan(shares, threshold), standings, bytes);
        const set = order.slice(0, chosen);
        expect(order.toSorted()).to.deep.equal(all.map((_, i) => i));
        expect(set.every((i) => isAboveFloor(standings[i] as Standing))).to.equal(true);
        expect(sharesOf(set)).to.be.at.least(threshold);
        expect(timeOf(set)).to.equal(Math.min(...possible.map(timeOf)));
        const asFast = possible.filter((one) => timeOf(one) === timeOf(set));
        expect(set.length).to.equal(Math.min(...asFast.map((one) => one.length)));
      },
    );
    await fc.assert(property, { numRuns: 300 });
  });

  it("asks custodians with too little trust or bandwidth only as a last resort", () => {
    const standings = [
      { trust: 0.1, latency: 1, deviation: 0 },
      { trust: 0.9, latency: 90, deviation: 0 },
      { trust: 0.9, latency: 5, deviation: 0, bandwidth: BANDWIDTH_FLOOR - 1 },
      { trust: 0.9, latency: 50, deviation: 0 },
    ];
    expect(selectCustodians(plan([1, 1, 1, 1], 2), standings, 32).order).to.deep.equal([3, 1, 0, 2]);
    expect(selectCustodians(plan([1, 1, 1, 1], 3), standings, 32)).to.include({ chosen: 3, spare: 0 });
  });

  it("prefers one custodian with two shares to two that are as fast", () => {
    const standings = [1, 2, 3].map((latency) => ({ trust: 0.9, latency, deviation: 0 }));
    const { order, chosen } = selectCustodians(plan([1, 1, 2], 3), standings, 32);
    expect(order.slice(0, chosen)).to.deep.equal([2, 0]);
  });

  it("asks a spare custodian only after an unusual delay, or if latencies are unknown", () => {
    const standings = [{ trust: 0.9, latency: 100, deviation: 10 }, { trust: 0.9 }, { trust: 0.9 }];
    const { order, patienceWith, spare } = selectCustodians(plan([1, 1, 1], 2), standings, 32);
    expect(patienceWith(0)).to.equal(440);
    expect(patienceWith(1)).to.equal(1_500);
    expect(spare).to.equal(1);
    expect(order).to.deep.equal([1, 2, 0]);
    expect(selectCustodians(plan([1, 1, 1], 3), standings, 32).spare).to.equal(0);
  });
});
