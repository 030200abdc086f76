/**
 * Random lives of fleets on real validators in one process (docs/internals/models.md, "The model of issuance").
 * `npm run soak -- --issuance 200 --seed 1` runs more.
 */
import { expect } from "chai";

import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { IS_LONG_RUN } from "../../../long-run.js";
import { withoutDiskSynchronisation } from "../../../savings.js";
import { KNOWN_FAULTS, explains } from "./known-faults.js";
import { runModel } from "./model.js";
import { INVARIANTS, type Run, type Violation } from "./state.js";
import { revokeEnrolledFleet } from "./whole-fleets.js";

const { SWARMKEEP_ISSUANCE_RUNS: RUNS, SWARMKEEP_ISSUANCE_SEED: FIRST_SEED = "1" } = process.env;
const SEEDS = Array.from({ length: Number(RUNS ?? (IS_LONG_RUN ? 100 : 3)) }, (_, i) => Number(FIRST_SEED) + i);
const STEPS = 80;

function expectOnlyKnownFaults(run: Run): void {
  const isKnown = (violation: Violation) => KNOWN_FAULTS.some((fault) => explains(fault, violation, run.options));
  const unknown = run.violations.filter((violation) => !isKnown(violation));
  if (unknown.length === 0) return;
  const lines = run.history
    .slice(0, unknown.at(-1)?.after)
    .flatMap((line, i) => [
      line,
      ...unknown
        .filter(({ after }) => after === i + 1)
        .map(({ invariant, text }) => `  VIOLATES "${INVARIANTS[invariant]}": ${text}`),
    ]);
  expect.fail(`seed ${run.options.seed}: ${unknown[0]?.text}\n${lines.join("\n")}`);
}

describe("the model of issuance", () => {
  withoutDiskSynchronisation();
  afterEach(removeScratchFolders);

  for (const seed of SEEDS) {
    it(`keeps its five invariants through days, replays, transfers and moves (seed ${seed})`, async () => {
      const run = await runModel({ seed, steps: STEPS });
      expectOnlyKnownFaults(run);
      expect(run.devices.flatMap(({ certificates }) => certificates)).to.have.length.above(0);
    });
  }

  for (const seed of SEEDS.slice(0, Math.ceil(SEEDS.length / 3))) {
    it(`keeps them while the same members stay, lose rows and are restored (seed ${seed})`, async () => {
      const run = await runModel({ seed, steps: STEPS / 2, keepsMembers: true });
      expectOnlyKnownFaults(run);
      expect(run.history.join()).to.contain("stay in office");
    });
  }

  it("lists every certificate of a revoked fleet of 100,000 year-long devices", async () => {
    const ending = (run: Run) => revokeEnrolledFleet(run, IS_LONG_RUN || RUNS !== undefined);
    expectOnlyKnownFaults(await runModel({ seed: Number(FIRST_SEED), steps: 0, ending }));
  });

  for (const fault of KNOWN_FAULTS) {
    it(`still finds the known fault that ${fault.title}`, async () => {
      const run = await runModel(fault.shownBy);
      expectOnlyKnownFaults(run);
      const isFound = run.violations.some((violation) => explains(fault, violation, run.options));
      expect(isFound, "if it is mended, delete it from known-faults.ts").to.equal(true);
    });
  }
});
