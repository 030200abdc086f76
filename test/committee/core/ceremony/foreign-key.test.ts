import { expect } from "chai";

import { World } from "./world.js";

describe("a member of a key ceremony", () => {
  it("notices that its account has accepted a seat with another process's receiving key", () => {
    const world = new World({ n: 4, behaviours: ["honest", "honest", "honest", "honest"], seed: "foreign" });
    const alarms = (): boolean[] => world.players.map(({ engine }) => engine.hasForeignKey());
    while (world.ledger.phase !== "deal") world.round();
    const [original] = world.players as [(typeof world.players)[0]];
    original.stored = undefined;
    world.restart(original);
    world.round();
    expect(alarms()).to.deep.equal([true, false, false, false]);
    world.run();
    expect(alarms().slice(1), "after the others have erased their keys").not.to.include(true);
  });
});
