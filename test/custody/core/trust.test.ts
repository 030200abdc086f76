/** Scores of custodians: what an observer, a liar and a cluster of liars can change, for any observations. */
import { expect } from "chai";
import * as fc from "fast-check";

import {
  NEWCOMER,
  type Observation,
  type Outcome,
  TRUST_FLOOR,
  observe,
  trustIn,
} from "../../../src/custody/core/trust.js";

const HOUR = 3_600;
const NOW = 1_800_000_000;
const answered: Outcome = { kind: "correct", milliseconds: 40 };

/** An observation after these outcomes, an hour apart, the last one now. */
function after(by: string, of: string, outcomes: readonly Outcome[]): Observation {
  let seen: Observation | undefined;
  for (const [i, outcome] of outcomes.entries()) {
    seen = observe({ by, of }, seen, outcome, NOW - HOUR * (outcomes.length - 1 - i));
  }
  return seen as Observation;
}

const times = (count: number, outcome: Outcome): Outcome[] => Array.from({ length: count }, () => outcome);

function score(of: string, observations: readonly Observation[], seeds: Record<string, number> = {}): number {
  const inputs = { self: "me", time: NOW, observations, seeds: new Map(Object.entries(seeds)) };
  return trustIn(inputs, [of]).get(of)?.score as number;
}

const party = fc.constantFrom("a", "b", "c", "d", "e", "f");
const amount = fc.double({ min: 0, max: 1e9, noNaN: true });
const observationBy = (by: fc.Arbitrary<string>): fc.Arbitrary<Observation> =>
  fc.record({
    by,
    of: party,
    correct: amount,
    failed: amount,
    wrong: amount,
    latency: amount,
    deviation: amount,
    time: fc.integer({ min: 0, max: 2 * NOW }),
  });
const anything = fc.array(observationBy(fc.constantFrom("me", "a", "b", "c", "d", "e", "f")), { maxLength: 40 });

describe("trust in custodians", () => {
  it("starts a custodian at medium trust, which grows with stake and correct answers", () => {
    expect(score("a", [])).to.equal(NEWCOMER.plain);
    expect(score("a", [], { a: 1 })).to.equal(NEWCOMER.seeded);
    expect(score("a", [after("me", "a", times(24, answered))])).to.be.within(0.55, 0.58);
    expect(score("a", [after("me", "a", times(24 * 30, answered))])).to.be.above(0.8);
  });

  it("credits a custodian once per hour, however many requests it answered", () => {
    let seen = observe({ by: "me", of: "a" }, undefined, answered, NOW - 60);
    for (let i = 0; i < 10_000; i++) seen = observe(seen, seen, answered, NOW - 60 + Math.floor(i / 200));
    expect(seen.correct).to.be.within(1, 1.02);
  });

  it("distrusts a custodian after one invalid result, whatever its history", () => {
    const seen = after("me", "a", [...times(2_000, answered), { kind: "wrong" }]);
    expect(score("a", [seen])).to.be.below(TRUST_FLOOR);
    expect(score("a", [observe(seen, seen, answered, NOW + 7 * 24 * HOUR)])).to.be.below(TRUST_FLOOR);
  });

  it("distrusts a custodian after a week without answers, but not after a night", () => {
    const failed: Outcome = { kind: "failed" };
    const before = times(500, answered);
    expect(score("a", [after("me", "a", [...before, ...times(10, failed)])])).to.be.above(0.65);
    expect(score("a", [after("me", "a", [...before, ...times(24 * 7, failed)])])).to.be.below(TRUST_FLOOR);
  });

  it("lets old observations of a custodian fade", () => {
    const seen = after("me", "a", times(100, answered));
    const old = { ...seen, time: NOW - 120 * 24 * HOUR };
    expect(score("a", [old])).to.be.within(NEWCOMER.plain - 0.01, NEWCOMER.plain + 0.01);
  });

  it("computes a trust score from 0 to 1 that is independent of the observations' order", async () => {
    await fc.assert(
      fc.property(anything, fc.dictionary(party, fc.double({ min: 0, max: 1e12, noNaN: true })), (all, seeds) => {
        const unique = [...new Map(all.map((one) => [`${one.by}/${one.of}`, one])).values()];
        const value = score("a", unique, seeds);
        expect(value).to.be.within(0, 1);
        expect(score("a", unique.toReversed(), seeds)).to.be.within(value - 0.001, value + 0.001);
      }),
    );
  });

  it("ignores the opinion of a staked party whose own results were all invalid", () => {
    const seen = after("me", "b", times(2_000, { kind: "wrong" }));
    expect(score("a", [seen, after("b", "a", times(9, answered))], { b: 1 })).to.equal(NEWCOMER.plain);
  });

  it("ignores the opinions of parties without a stake or an attestation", async () => {
    const cluster = fc.array(observationBy(fc.constantFrom("d", "e", "f")), { maxLength: 40 });
    await fc.assert(
      fc.property(anything, cluster, party, (all, lies, of) => {
        const honest = all.filter(({ by }) => !["d", "e", "f"].includes(by));
        const seeds = { a: 1, b: 2, c: 3 };
        expect(score(of, [...honest, ...lies], seeds)).to.equal(score(of, honest, seeds));
      }),
    );
  });

  it("limits the influence of an isolated colluding group to its share of the stake", async () => {
    const lies = fc.array(observationBy(fc.constantFrom("e", "f")), { maxLength: 20 });
    const honest = ["a", "b", "c"].flatMap((by) =>
      ["a", "b", "c"].filter((of) => of !== by).map((of) => after(by, of, times(50, answered))),
    );
    await fc.assert(
      fc.property(lies, fc.double({ min: 0.01, max: 0.5, noNaN: true }), (told, share) => {
        const seeds = { a: (1 - share) / 3, b: (1 - share) / 3, c: (1 - share) / 3, e: share / 2, f: share / 2 };
        // Between 0 and 1, an opinion moves a score by at most its weight.
        expect(Math.abs(score("d", [...honest, ...told], seeds) - NEWCOMER.plain)).to.be.at.most(
          share * NEWCOMER.plain + 0.001,
        );
      }),
    );
  });

  it("keeps a trust score within the honest opinions if a minority of staked parties lies", async () => {
    const seeds = { b: 1, c: 1, d: 1, e: 1, f: 1 };
    const honest = ["b", "c", "d"].map((by, i) => after(by, "a", times(40 + 20 * i, answered)));
    const values = honest.map((one) => score("a", [one], { [one.by]: 1 }));
    const lies = fc.tuple(observationBy(fc.constant("e")), observationBy(fc.constant("f")));
    await fc.assert(
      fc.property(lies, (told) => {
        const about = told.map((one) => ({ ...one, of: "a" }));
        expect(score("a", [...honest, ...about], seeds)).to.be.within(Math.min(...values), Math.max(...values));
      }),
    );
  });

  it("lets a client's own experience prevail when all staked parties lie", () => {
    const liars = ["b", "c"].map((by) => after(by, "a", times(200, { kind: "wrong" })));
    const own = after("me", "a", times(24 * 14, answered));
    expect(score("a", liars, { b: 1, c: 1 })).to.be.below(TRUST_FLOOR);
    expect(score("a", [own, ...liars], { b: 1, c: 1 })).to.be.above(TRUST_FLOOR);
  });
});
