/**
 * Random runs of a mesh's contracts against an adversary with one stolen or retired key. docs/internals/models.md describes the
 * model, and how to run other seeds.
 */
import { expect } from "chai";

import { IS_LONG_RUN } from "../../long-run.js";
import { saveCodingTime } from "../savings.js";
import { LEFT_OUT, MOVES, namesOf } from "./moves/all.js";
import { INTERNAL_MOVES } from "./moves/internal.js";
import { ABIS, NEWEST } from "./place.js";
import { LOOTS, lootOf, run } from "./run.js";

/** Enough runs for the rarest move to succeed. */
const MANY_RUNS = 200;
const RUNS = Number(process.env["SWARMKEEP_SYSTEM_RUNS"] ?? (IS_LONG_RUN ? MANY_RUNS : LOOTS.length));
const FIRST_SEED = Number(process.env["SWARMKEEP_SYSTEM_SEED"] ?? 1);
const SEEDS = Array.from({ length: RUNS }, (_, i) => FIRST_SEED + i);

describe("the system of contracts", () => {
  saveCodingTime();
  const accepted = new Set<string>();

  it("has a move for every function that changes state, or a reason for leaving it out", () => {
    const functions: string[] = [];
    for (const [part, abi] of Object.entries(ABIS)) {
      abi.forEachFunction(({ name, constant }) => constant || functions.push(`${part}.${name}`));
    }
    expect([...namesOf(MOVES), ...Object.keys(LEFT_OUT)]).to.have.members(functions);
  });

  for (const loot of LOOTS) {
    const seeds = SEEDS.filter((seed) => lootOf(seed) === loot);
    if (seeds.length === 0) continue;
    it(`keeps its invariants against an adversary with ${loot}`, async function () {
      this.timeout(this.timeout() * seeds.length);
      for (const seed of seeds) {
        // Every third mesh has moved from the previous release, whose contracts the adversary can still use.
        const world = await run({ seed, founded: seed % 3 === 0 ? 4 : NEWEST, release: NEWEST });
        const report = `${world.steps.join("\n")}\nRepeat with: npm run soak -- --contracts 1 --seed ${seed}\n`;
        expect([...world.violations], report).to.deep.equal([]);
        for (const { move } of world.accepted) accepted.add(move);
      }
    });
  }

  if (RUNS < MANY_RUNS) return;
  // A move with wrong arguments would be refused whatever the contracts do.
  it("accepts every move in some run, except those that no party may send", () => {
    const refused = namesOf(MOVES).filter((move) => !accepted.has(move));
    // Only the successors of release 1 accept a renewed naming.
    expect(refused).to.have.members([...namesOf(INTERNAL_MOVES), "anchor.renewNaming"]);
  });
});
