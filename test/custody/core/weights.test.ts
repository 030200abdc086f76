import { expect } from "chai";

import type { Observation } from "../../../src/custody/core/trust.js";
import { type WeightInputs, fewestWith, weighCustodians } from "../../../src/custody/core/weights.js";
import { numbers } from "../../fuzz-inputs.js";

const TIME = 1_700_000_000;
const seen = (by: string, of: number, amounts: Partial<Observation>): Observation => ({
  by,
  of: `c${of}`,
  correct: 0,
  failed: 0,
  wrong: 0,
  latency: 1,
  deviation: 0,
  time: TIME,
  ...amounts,
});

function inputs(count: number, shares: number, threshold: number, observations: Observation[] = []): WeightInputs {
  const custodians = Array.from({ length: count }, (_, i) => ({ pin: `c${i}`, endpoint: `host:${i}` }));
  return { shares, threshold, custodians, trust: { self: "client", time: TIME, observations, seeds: new Map() } };
}
const sharesOf = (given: WeightInputs): number[] => weighCustodians(given).map(({ shares }) => shares);

describe("numbers of shares by trust", () => {
  const served = [seen("client", 3, { correct: 400 }), seen("client", 4, { correct: 200 })];

  it("gives extra shares to the custodians with the longest faultless service", () => {
    expect(sharesOf(inputs(5, 7, 4, served))).to.deep.equal([1, 1, 1, 2, 2]);
    const lied = [...served, seen("client", 3, { correct: 400, wrong: 1 })];
    expect(sharesOf(inputs(5, 7, 4, lied))).to.deep.equal([1, 1, 1, 1, 3]);
    expect(sharesOf(inputs(5, 5, 3, served))).to.deep.equal([1, 1, 1, 1, 1]);
  });

  it("gives no extra shares to unstaked custodians that praise each other and slander the rest", () => {
    const lies = [0, 1].flatMap((by) =>
      [0, 1, 2, 3, 4].map((of) => seen(`c${by}`, of, of < 2 ? { correct: 9_000 } : { wrong: 9 })),
    );
    expect(sharesOf(inputs(5, 7, 4, [...served, ...lies]))).to.deep.equal([1, 1, 1, 2, 2]);
  });

  it("counts the custodians of one operator together when it divides shares", () => {
    const given = inputs(5, 7, 4, served);
    const custodians = given.custodians.map((one, i) => ({ ...one, operator: i < 3 ? `own ${i}` : "large" }));
    expect(sharesOf({ ...given, custodians })).to.deep.equal([2, 1, 1, 2, 1]);
  });

  it("never lets fewer custodians use or block a key than an even division of shares would", () => {
    const below = numbers(21);
    let [divided, uneven] = [0, 0];
    for (let round = 0; round < 400; round++) {
      const count = 3 + below(8);
      const total = count + below(33 - count);
      const threshold = 2 + below(total - 2);
      const scores = Array.from({ length: count }, (_, of) => seen("client", of, { correct: below(2) * below(9_000) }));
      const even = Array.from({ length: count }, (_, i) => Math.floor(total / count) + Number(i < total % count));
      const limit = Math.min(threshold - 1, total - threshold);
      const given = inputs(count, total, threshold, scores);
      if (Math.max(...even) > limit) {
        expect(() => sharesOf(given))
          .to.throw()
          .with.property("code", "custody-weights");
        continue;
      }
      const shares = sharesOf(given);
      expect(shares.reduce((sum, one) => sum + one)).to.equal(total);
      expect(Math.max(...shares)).to.be.at.most(limit);
      for (const needed of [threshold, total - threshold + 1]) {
        expect(fewestWith(shares, needed), `${shares} for ${threshold}`).to.equal(fewestWith(even, needed));
      }
      divided += 1;
      uneven += Number(Math.max(...shares) - Math.min(...shares) > 1);
    }
    expect(Math.min(divided, uneven)).to.be.above(20);
  });

  it("refuses to divide shares if there are too few, or no custodian is trusted with extra ones", () => {
    const liars = [0, 1, 2, 3, 4].map((of) => seen("client", of, { wrong: 1 }));
    for (const given of [inputs(5, 4, 3), inputs(5, 7, 4, liars)]) {
      expect(() => sharesOf(given))
        .to.throw()
        .with.property("code", "custody-weights");
    }
  });
});
