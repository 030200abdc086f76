/** The model finds the faults that release 4 is known to have, so its silence about later releases means something. */
import { expect } from "chai";

import { IS_LONG_RUN } from "../../long-run.js";
import { LOOTS, lootOf, run } from "./run.js";
import type { Violation } from "./world.js";

/** Runs with the same loot that may be tried for one fault. */
const MOST_RUNS = 20;

/** A change of the model changes what a seed does. The seed only says where the search begins, to keep it short. */
type Fault = readonly [fault: string, seed: number, kind: Violation, detail?: string];

const FAULTS: readonly Fault[] = [
  ["a thief of the group key who prevents the recovery", 1, "theft cannot be ended"],
  [
    "retired group keys that steer the draw through former contracts",
    92,
    "former contracts change an answer",
    "rotation",
  ],
  ["a draw that leaves out an eligible candidate", 102, "candidate is left out of the draw"],
  ["a stake that never comes back", 92, "stake is locked"],
  ["a request that never expires", 92, "old request takes effect"],
  ["a reward pool that a move leaves behind", 92, "money is stranded", "a former place"],
  ["a removal that a move loses", 92, "decision is lost in a move", "removal"],
  ["an admission of a gateway that is used again after a move", 92, "statement is used twice"],
  ["a stake that is slashed long after the mesh has left its contracts", 92, "former stake is slashed"],
];

/** Each of these needs a run of its own. */
const FURTHER_FAULTS: readonly Fault[] = [
  ["keys that govern after they are declared stolen", 21, "declared keys govern"],
  ["candidates that stall a handover and are seated again", 9, "stalling candidates are seated again"],
  ["an account that is invited to two seats", 8, "account has two seats"],
];

describe("the model of the contracts, on release 4", () => {
  const runs = new Map<number, readonly string[]>();

  async function violationsOf(seed: number): Promise<readonly string[]> {
    const violations = runs.get(seed) ?? [...(await run({ seed, founded: 4, release: 4 })).violations];
    runs.set(seed, violations);
    return violations;
  }

  for (const [fault, first, kind, detail = ""] of IS_LONG_RUN ? [...FAULTS, ...FURTHER_FAULTS] : FAULTS) {
    it(`finds ${fault}`, async () => {
      for (let i = 0; i < MOST_RUNS; i++) {
        const violations = await violationsOf(first + i * LOOTS.length);
        if (violations.some((violation) => violation.startsWith(kind) && violation.includes(detail))) return;
      }
      expect.fail(`"${kind}" was not found in ${MOST_RUNS} runs against an adversary with ${lootOf(first)}`);
    });
  }
});
