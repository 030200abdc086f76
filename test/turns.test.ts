/** The committed durations and turns keep the gate of `.ci/run` within its budget. */
import { expect } from "chai";

// @ts-expect-error scripts have no types
import { citedTitles } from "../scripts/tooling/test-promises.mjs";
// @ts-expect-error scripts have no types
import { readDurations } from "../scripts/tooling/test-record.mjs";
// @ts-expect-error scripts have no types
import { testFiles } from "../scripts/tooling/test-sources.mjs";
// @ts-expect-error scripts have no types
import { costOf, gateOf, readSchedule, withSlowFiles } from "../scripts/tooling/test-turns.mjs";

/**
 * Recorded minutes of one core. With the installation, the linters and the demonstration, two cores then need 40 minutes,
 * and up to 1.5 more for the C code of small devices, whose tests have three of a turn's minutes.
 */
const BUDGET_MINUTES = { fixed: 46, turn: 27 };

describe("the schedule of the gate", () => {
  const [schedule, durations, files] = [readSchedule(), readDurations(), testFiles()];
  const namesWith = (chosen: string[]): string[] => gateOf(files, schedule, chosen, citedTitles()).names;
  const minutesWith = (chosen: string[]): number => costOf(namesWith(chosen), durations) / 60;

  it("has a recorded duration for every file", () => {
    const absent = [...new Set([...files, ...namesWith([])])].filter((name) => !(name in durations));
    expect(absent, "run `.ci/run --next-landing`").to.deep.equal([]);
  });

  it("keeps the fixed part and each turn within their budgets", () => {
    expect(minutesWith([]), "the fixed part").to.be.at.most(BUDGET_MINUTES.fixed);
    for (const [i, turn] of schedule.turns.entries()) {
      expect(minutesWith(turn) - minutesWith([]), `turn ${i + 1}`).to.be.at.most(BUDGET_MINUTES.turn);
    }
  });

  it("has five turns of existing files, and always runs a stored mesh of each release", () => {
    expect(schedule.turns).to.have.length(5);
    expect(files).to.include.members(schedule.turns.flat());
    const stored = ["test/e2e/stored-first.test.ts", "test/e2e/stored-up.test.ts", "test/cli/surface.test.ts"];
    expect(namesWith([])).to.include.members([...stored, ...Object.keys(schedule.always)]);
  });

  it("gives a new slow file the shortest turn, and moves no other file", () => {
    const before = {
      always: { fixed: "a reason" },
      turns: [
        ["long", "longer"],
        ["deleted", "faster"],
      ],
    };
    const seconds = {
      long: [90, 90],
      longer: [99, 99],
      faster: [1, 1],
      waits: [60, 1],
      quick: [2, 2],
      fixed: [70, 70],
    };
    const { turns } = withSlowFiles(before, Object.keys(seconds), seconds);
    expect(turns).to.deep.equal([
      ["long", "longer"],
      ["faster", "waits"],
    ]);
  });
});
