import { expect } from "chai";

import { type DrawCandidate, type DrawInputs, explainDraw } from "../../../src/committee/core/draw-explanation.js";
import { drawMembers } from "../../../src/committee/core/sortition.js";
import { candidateWeight } from "../../../src/base/statements/weight.js";
import { SwarmkeepError } from "../../../src/base/statements/errors.js";

const minimumStake = 10n ** 18n;
/** Stake in hundredths of the minimum, quality and reputation by rank; undefined for candidates without weight. */
const made = [[50, 15, 15], undefined, [105, 10, 8], [100, 0, 0], [100, 7, 15], [105, 15, 3]] as const;
const weighedBy = made.map((one) => {
  if (one === undefined) return undefined;
  const [hundredths, quality, reputation] = one;
  return { stake: (minimumStake * BigInt(hundredths)) / 100n, minimumStake, quality, reputation };
});
const weights = weighedBy.map((inputs) => (inputs === undefined ? 0 : candidateWeight(inputs).weight));
const beacon = new Uint8Array(32).fill(5);
const order = drawMembers(weights, beacon, 0, 6);
const account = (rank: number): string => `0x${String(rank).repeat(40)}`;

function candidate(rank: number): DrawCandidate {
  const barred = rank === 1 ? "it was in jail" : undefined;
  return { account: account(rank), weighedBy: weighedBy[rank], barred };
}

/** Four seats: the second candidate drawn did not accept, and the fifth got the seat. */
const inputs: DrawInputs = {
  epoch: 7n,
  beacon,
  seats: 4,
  weights,
  candidates: weights.map((_, rank) => candidate(rank)),
  committee: [order[0], order[2], order[3], order[4]].map((rank) => account(rank as number)),
};

describe("the explanation of a draw", () => {
  const all = explainDraw(inputs);

  it("lists candidates in the order of the draw, those without weight last", () => {
    expect(all.map(({ rank }) => rank)).to.deep.equal([...order, 1]);
    expect(all.map(({ position }) => position)).to.deep.equal([1, 2, 3, 4, 5, undefined]);
  });

  it("labels each candidate with its outcome in the draw", () => {
    expect(all.map(({ outcome }) => outcome)).to.deep.equal([
      "seated",
      "drawn, not seated",
      "seated",
      "seated",
      "replacement, seated",
      "no weight",
    ]);
    expect(explainDraw({ ...inputs, committee: undefined }).map(({ outcome }) => outcome)).to.deep.equal([
      "seated",
      "seated",
      "seated",
      "seated",
      "not drawn",
      "no weight",
    ]);
  });

  it("describes a candidate as drawn, not as a member, unless its committee took office", () => {
    const [drawn] = explainDraw({ ...inputs, committee: undefined });
    expect(drawn?.words).to.match(/ is drawn for the committee of epoch \d+, which is not in office yet: /);
    const [displaced] = explainDraw({ ...inputs, committee: undefined, isDisplaced: true });
    expect(displaced?.words).to.match(/ is drawn for epoch \d+, whose committee took office by a re-key/);
  });

  it("explains each candidate's place in the draw with the numbers behind it", () => {
    for (const { words, account: who, rank, weight, position, step } of all) {
      expect(words).to.include(who).and.to.include("epoch 7");
      if (step === undefined) {
        expect(words).to.include("in jail");
        continue;
      }
      const [hundredths, quality, reputation] = made[rank] ?? [];
      const parts = [
        `stake of ${(hundredths ?? 0) / 100} ETH`,
        `quality ${quality} of 15`,
        `reputation ${reputation} of 15`,
      ];
      for (const fact of [weight, `place ${position}`, `${step.point} of ${step.sum}`, ...parts]) {
        expect(words).to.include(String(fact));
      }
    }
    expect(all.reduce((sum, { share }) => sum + share, 0)).to.be.greaterThan(0.999_999);
  });

  it("shows how quality and reputation scale a candidate's weight", () => {
    const { words, made: parts } = all.find(({ rank }) => rank === 3) ?? {};
    expect(parts).to.deep.equal({ units: 1_000, qualityFactor: 128, reputationFactor: 192, weight: 375 });
    expect(words).to.include("times 50.0% for quality").and.to.include("times 75.0% for reputation");
  });

  it("refuses to explain a weight that does not follow from stake, quality and reputation", () => {
    const raised = weights.map((weight, rank) => (rank === 4 ? weight + 1 : weight));
    expect(() => explainDraw({ ...inputs, weights: raised })).to.throw(
      SwarmkeepError,
      `${weights[4]} according to its stake`,
    );
  });
});
