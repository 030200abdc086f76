/** The custodians of a new key: trusted ones first, spread over operators and regions, and never one below a floor. */
import { expect } from "chai";
import * as fc from "fast-check";

import { type Candidate, type ChoiceInputs, chooseCustodians } from "../../../src/custody/core/choice.js";
import { BANDWIDTH_FLOOR } from "../../../src/custody/core/selection.js";
import { type Observation, TRUST_FLOOR } from "../../../src/custody/core/trust.js";

const NOW = 1_800_000_000;

const seen = (of: string, correct: number, wrong = 0): Observation => ({
  by: "me",
  of,
  correct,
  failed: 0,
  wrong,
  latency: 10,
  deviation: 1,
  time: NOW,
});

function choose(
  candidates: readonly Candidate[],
  given: Partial<ChoiceInputs> & { readonly observations?: readonly Observation[] } = {},
): ReturnType<typeof chooseCustodians> {
  const trust = { self: "me", time: NOW, observations: given.observations ?? [], seeds: new Map() };
  return chooseCustodians({ count: 3, threshold: 2, candidates, trust, ...given });
}

const verdicts = ({ candidates }: ReturnType<typeof chooseCustodians>): Record<string, string> =>
  Object.fromEntries(candidates.map(({ pin, verdict }) => [pin, verdict]));

const named = (pin: string, more: Partial<Candidate> = {}): Candidate => ({ pin, endpoint: `${pin}:1`, ...more });

const candidate = fc.record({
  operator: fc.constantFrom(undefined, "x", "y", "z"),
  region: fc.constantFrom(undefined, "north", "south"),
  load: fc.double({ min: 0, max: 1, noNaN: true }),
  latency: fc.integer({ min: 0, max: 500 }),
  bandwidth: fc.constantFrom(undefined, 1, BANDWIDTH_FLOOR, 1e9),
  problem: fc.constantFrom(undefined, undefined, undefined, "away"),
});

describe("the choice of custodians for a new key", () => {
  it("prefers known custodians to faster new ones, and the faster one of two that are known as well", () => {
    const all = [
      named("known", { latency: 200 }),
      named("faster", { latency: 90, load: 0.5 }),
      named("idle", { latency: 100 }),
      named("new", { latency: 1 }),
    ];
    const observations = ["known", "faster", "idle"].map((pin) => seen(pin, 60));
    const { candidates } = choose(all, { observations });
    expect(candidates.map(({ pin }) => pin)).to.deep.equal(["idle", "faster", "known", "new"]);
    expect(verdicts(choose(all, { observations }))).to.include({ new: "behind", known: "chosen" });
  });

  it("excludes custodians that sent a wrong part, are too slow, or do not answer", () => {
    const all = [
      named("a", { bandwidth: BANDWIDTH_FLOOR - 1 }),
      named("b", { problem: "it does not answer" }),
      named("c"),
      named("d"),
    ];
    const result = choose(all, { observations: [seen("c", 500, 1)] });
    expect(verdicts(result)).to.deep.equal({ a: "slow", b: "unusable", c: "distrusted", d: "chosen" });
  });

  it("gives no operator and no region more shares than use the key or may be away, while others are left", () => {
    const all = ["a", "b", "c", "d", "e", "f"].map((pin, i) =>
      named(pin, { latency: i, operator: i < 3 ? "x" : pin, region: i === 3 || i === 4 ? "north" : `region ${pin}` }),
    );
    const result = choose(all);
    expect(verdicts(result)).to.deep.equal({
      a: "chosen",
      b: "operator",
      c: "operator",
      d: "chosen",
      e: "region",
      f: "chosen",
    });
    expect(result).to.include({ limit: 1, concentration: 1 });
    // Too few operators: the key is created all the same, and the result says so.
    const fewer = choose(all.slice(0, 4));
    expect(Object.values(verdicts(fewer)).filter((verdict) => verdict === "chosen")).to.have.length(3);
    expect(fewer.concentration).to.equal(2);
  });

  it("has as many custodians as asked for whenever enough are above the floors, in any order of the candidates", async () => {
    const property = fc.property(
      fc.array(candidate, { maxLength: 12 }),
      fc.integer({ min: 3, max: 7 }),
      fc.integer({ min: 2, max: 6 }),
      (given, count, threshold) => {
        fc.pre(threshold < count);
        const all = given.map((one, i) => named(`${i}`.padStart(2, "0"), one));
        const result = choose(all, { count, threshold });
        const chosen = result.candidates.filter(({ verdict }) => verdict === "chosen");
        const usable = all.filter(
          ({ problem, bandwidth = Infinity }) => problem === undefined && bandwidth >= BANDWIDTH_FLOOR,
        );
        expect(chosen.length).to.equal(Math.min(count, usable.length));
        for (const { trust } of chosen) expect(trust.score).to.be.at.least(TRUST_FLOOR);
        expect(choose(all.toReversed(), { count, threshold })).to.deep.equal(result);
      },
    );
    await fc.assert(property, { numRuns: 300 });
  });
});
