import { expect } from "chai";
import * as fc from "fast-check";

import {
  type ChainPace,
  type MeshTimes,
  brokenBounds,
  fittingTimes,
  timeBounds,
} from "../../../src/base/statements/mesh-times.js";

/** Slots of 12 s, and finality after at most three epochs of 32 slots. */
const ETHEREUM: ChainPace = { blockSeconds: 12, finalitySeconds: 1_152 };
/** Phases and heads shorter than Ethereum's finality allows. */
const SHORT: MeshTimes = {
  phaseSeconds: 600,
  tickSeconds: 30,
  headSeconds: 600,
  headLifetimeSeconds: 1_800,
  unbondingSeconds: 604_800,
  recoverySeconds: 604_800,
  epochSeconds: 86_400,
  probationSeconds: 7_200,
  probationHeads: 3,
};
const namesOf = (times: MeshTimes, pace?: ChainPace): string[] =>
  brokenBounds(times, pace).map(({ parameter }) => parameter);

describe("the times of a mesh", () => {
  it("reports the time parameters that are too short for a chain's finality", () => {
    expect(namesOf(SHORT, ETHEREUM)).to.deep.equal(["phaseSeconds", "headLifetimeSeconds"]);
    expect(timeBounds(SHORT, ETHEREUM)[0]).to.include({ parameter: "phaseSeconds", least: 2_352 });
    expect(namesOf(SHORT, { blockSeconds: 5, finalitySeconds: 240 })).to.deep.equal([]);
  });

  it("requires a ceremony phase long enough for two transactions to become final in turn", () => {
    const pace = { blockSeconds: 2, finalitySeconds: 30 };
    const times = { ...SHORT, headSeconds: 20, tickSeconds: 4, headLifetimeSeconds: 60 };
    expect(namesOf({ ...times, phaseSeconds: 67 }, pace)).to.deep.equal(["phaseSeconds"]);
    expect(namesOf({ ...times, phaseSeconds: 68 }, pace)).to.deep.equal([]);
  });

  it("requires a revocation head to stay valid until the next one can be signed", () => {
    const least = 600 + 30 + 1_152 + 24;
    expect(namesOf({ ...SHORT, phaseSeconds: 2_400, headLifetimeSeconds: least - 1 }, ETHEREUM)).to.deep.equal([
      "headLifetimeSeconds",
    ]);
    expect(namesOf({ ...SHORT, phaseSeconds: 2_400, headLifetimeSeconds: least }, ETHEREUM)).to.deep.equal([]);
  });

  it("requires a recovery window long enough for members to see the request", () => {
    const times = { ...fittingTimes(SHORT, ETHEREUM), recoverySeconds: 600 };
    expect(namesOf(times, ETHEREUM)).to.deep.equal(["recoverySeconds"]);
    expect(fittingTimes(times, ETHEREUM).recoverySeconds).to.be.at.least(86_400);
  });

  it("applies only the contracts' bounds on time parameters if the chain is unknown", () => {
    expect(namesOf(SHORT)).to.deep.equal([]);
    expect(namesOf({ ...SHORT, headLifetimeSeconds: 599 })).to.deep.equal(["headLifetimeSeconds"]);
    expect(namesOf({ ...SHORT, probationSeconds: 2_399 })).to.deep.equal(["probationSeconds"]);
    expect(namesOf({ ...SHORT, epochSeconds: 0, probationSeconds: 0 })).to.deep.equal([]);
    expect(namesOf({ ...SHORT, unbondingSeconds: 4 * 600 + 1_800 + 7_200 })).to.deep.equal(["unbondingSeconds"]);
  });

  it("raises time parameters until they fit the chain, and never lowers them", async () => {
    const seconds = (least = 1): fc.Arbitrary<number> => fc.integer({ min: least, max: 100_000 });
    const times: fc.Arbitrary<MeshTimes> = fc
      .record({
        phaseSeconds: seconds(),
        tickSeconds: fc.integer({ min: 1, max: 600 }),
        ticks: fc.integer({ min: 1, max: 100 }),
        headLifetimeSeconds: seconds(),
        unbondingSeconds: seconds(),
        recoverySeconds: seconds(),
        epochSeconds: seconds(0),
        probationSeconds: seconds(0),
        probationHeads: fc.integer({ min: 1, max: 10 }),
      })
      .map(({ ticks, ...rest }) => ({ ...rest, headSeconds: ticks * rest.tickSeconds }));
    const pace = fc.record({
      blockSeconds: fc.double({ min: 0, max: 60, noNaN: true }),
      finalitySeconds: fc.double({ min: 0, max: 10_000, noNaN: true }),
    });
    await fc.assert(
      fc.property(times, pace, (given, chain) => {
        const fitting = fittingTimes(given, chain);
        expect(namesOf(fitting, chain)).to.deep.equal([]);
        for (const [name, value] of Object.entries(fitting)) {
          expect(value)
            .to.be.at.least(given[name as keyof MeshTimes])
            .and.satisfy(Number.isSafeInteger);
        }
      }),
    );
  });
});
