/** Fewer than t members that try to own the Ed25519 key of a key generation. */
import { expect } from "chai";

import type { GroupKeys } from "../../../../src/base/crypto/outcome.js";
import { isRogueKey } from "./rogue-dealer.js";
import { type Behaviour, World } from "./world.js";

/** Returns the keys that each honest member acknowledges, in a committee of four with two corrupt members. */
function acknowledgedKeys(sumsDealings: boolean): GroupKeys[] {
  const behaviours: Behaviour[] = ["rogue-key", "accomplice", "honest", "honest"];
  const world = new World({ n: 4, behaviours, sumsDealings, seed: "rogue dealer" });
  const honest = world.players.filter(({ behaviour }) => behaviour === "honest");
  while (honest.some(({ engine }) => engine.outcome() === undefined)) world.round();
  for (const { engine } of honest) {
    expect(engine.view.counted).to.include(engine.view.seatOf(world.players[0]?.account as string));
    expect(engine.view.acknowledged.size).to.equal(honest.length);
  }
  return honest.map(({ engine }) => engine.outcome() as GroupKeys);
}

describe("a key generation", () => {
  it("does not let fewer than t members choose the Ed25519 key", () => {
    expect(acknowledgedKeys(true).map(isRogueKey), "with a plain sum").to.deep.equal([true, true]);
    expect(acknowledgedKeys(false).map(isRogueKey)).to.deep.equal([false, false]);
  });

  for (const sumsDealings of [true, false])
    it(`keeps its ${sumsDealings ? "added" : "weighted"} keys and shares once it has ended, whichever rule a member expects`, () => {
      const world = new World({ n: 4, behaviours: Array(4).fill("honest"), sumsDealings, seed: "either rule" });
      world.run();
      const [held, keys] = [world.held(), world.players[0]?.engine.outcome()];
      expect(held.size).to.equal(4);
      for (const player of world.players) world.restart(player, !sumsDealings);
      world.run();
      expect(world.players.map(({ engine }) => engine.outcome())).to.deep.equal(Array(4).fill(keys));
      expect(world.held()).to.deep.equal(held);
    });
});
