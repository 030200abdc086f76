/** What the documentation says about trust under attack: docs/protocol/custody.md and docs/security/custody.md. */
import { expect } from "chai";

import { TRUST_FLOOR } from "../../../src/custody/core/trust.js";
import {
  type Behaviour,
  type BetrayalRow,
  describeTrust,
  simulateBetrayal,
  simulateCollusion,
  trustCharts,
} from "../../../src/demo/simulation/custodian-trust.js";

const collusion = {
  honest: 8,
  attackers: [4, 24],
  stakes: [0, 0.4, 0.7],
  keys: 3,
  count: 5,
  threshold: 3,
  seed: "test",
};
const betrayal = { days: 75, betrayal: 30, seed: "test" };

describe("the simulation of trust in custodians", () => {
  const rows = simulateCollusion(collusion);
  const courses = simulateBetrayal(betrayal);
  const of = (behaviour: Behaviour): BetrayalRow => courses.find((row) => row.behaviour === behaviour) as BetrayalRow;

  it("gives lying custodians no shares while they hold less than half of the stake", () => {
    for (const { attackers, stake, share, silent } of rows) {
      const name = `${attackers} attackers with ${stake}`;
      expect(share, name).to.equal(stake < 0.5 ? 0 : Math.min(1, attackers / collusion.count));
      // Lying is no better than silence.
      if (stake < 0.5) expect(share, name).to.be.at.most(silent);
    }
    // What the weights are for.
    expect(rows.find(({ attackers }) => attackers === 24)?.unweighted).to.equal(1);
  });

  it("excludes a custodian for four weeks after one invalid result", () => {
    const { scores, wrongParts, hoursBelow } = of("betrayal");
    expect(wrongParts).to.equal(1);
    expect(scores[betrayal.betrayal - 1]).to.be.above(0.75);
    expect(scores[betrayal.betrayal]).to.be.below(TRUST_FLOOR);
    expect(hoursBelow / 24).to.be.within(26, 32);
  });

  it("ranks a new identity behind known custodians for two weeks", () => {
    const tenths = (behaviour: Behaviour, day: number): number =>
      Math.floor(10 * (of(behaviour).scores[day] as number));
    for (const day of [0, 7, 14]) {
      const later = betrayal.betrayal + day;
      expect(tenths("whitewashing", later)).to.be.below(tenths("honest", later));
    }
    expect(of("honest")).to.include({ wrongParts: 0, hoursBelow: 0 });
  });

  it("simulates trust reproducibly from a seed, for valid parameters only", () => {
    const repeated = simulateCollusion(collusion);
    expect(describeTrust(repeated, courses)).to.equal(describeTrust(rows, courses));
    for (const { svg } of trustCharts(repeated, courses)) {
      expect(svg)
        .to.match(/^<svg .*<\/svg>\n$/s)
        .and.not.contain("NaN");
    }
    expect(() => simulateCollusion({ ...collusion, honest: 4 })).to.throw(RangeError, "too few");
    expect(() => simulateCollusion({ ...collusion, stakes: [2] })).to.throw(RangeError, "2 is not a share");
    expect(() => simulateBetrayal({ ...betrayal, betrayal: 80 })).to.throw(RangeError, "day 80");
  });
});
