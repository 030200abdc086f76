import { expect } from "chai";

import { defaultScope } from "../../src/fleet/default-scope.js";
import { overlapsOf } from "../../src/fleet/shared-scopes.js";
import { errorOf } from "../errors.js";

describe("the scopes of fleets", () => {
  it("a fleet's default scope is its name, as a label, below its grant's group", () => {
    const labels = { doors: "doors", "Hall_3.North": "hall-3-north", "doors.-_": "doors", "-dns": "dns" };
    for (const [name, label] of Object.entries(labels))
      expect(defaultScope(["grp:a"], name)).to.equal(`grp:a/${label}`);
    expect(defaultScope(["grp:plant"], "n".repeat(54))).to.have.length(64);
  });

  it("a fleet needs --scope under an area, several scopes, and a group without room for its name", async () => {
    const cases: [string[], string][] = [
      [["geo:u33"], "doors"],
      [["grp:a", "grp:b"], "doors"],
      [[], "doors"],
      [["grp:a/b/c/d/e/f/g/h"], "doors"],
      [["grp:plant"], "n".repeat(55)],
      [["grp:plant"], "_"],
    ];
    for (const [granted, name] of cases) {
      const { code, advice } = await errorOf(Promise.try(() => defaultScope(granted, name)));
      expect([code, advice.includes("--scope")], `${granted} ${name}`).to.deep.equal(["option-missing", true]);
    }
  });

  it("groups overlap if one equals or contains the other, and areas never do", () => {
    const scopes = ["grp:a/plant", "grp:a", "grp:a/plant/north", "grp:a/plants", "grp:b", "geo:u33"];
    const fleets = scopes.map((scope, i) => ({ fleetId: BigInt(i + 1), policy: { scopes: [scope] } }));
    expect(overlapsOf(fleets, ["geo:u33", "grp:a/plant"]).map(({ fleetId }) => fleetId)).to.deep.equal([1n, 2n, 3n]);
  });
});
