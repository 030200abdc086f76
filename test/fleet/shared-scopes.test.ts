import { expect } from "chai";

import { sharedScopes } from "../../src/fleet/shared-scopes.js";

const overlapOf = (...scopes: string[][]) =>
  sharedScopes(new Map(scopes.map((own, i) => [BigInt(i + 1), { policy: { scopes: own } }])), 1n);

describe("the scopes of fleets", () => {
  it("accepts siblings, also if one name begins with the other", () => {
    expect(overlapOf(["grp:a/plant"], ["grp:a/plants"], ["grp:a/shop"], ["geo:u33"])).to.equal(undefined);
  });

  it("names the wider fleet, whichever is asked about", () => {
    expect(overlapOf(["grp:a"], ["grp:a/b"])).to.contain("grp:a of fleet 1 contains grp:a/b of fleet 2");
    expect(overlapOf(["grp:a/b"], ["grp:c", "grp:a"])).to.contain("grp:a of fleet 2 contains grp:a/b of fleet 1");
  });

  it("names three fleets with the same scope, and counts the others", () => {
    const overlap = overlapOf(...Array.from({ length: 6 }, () => ["grp:a"]));
    expect(overlap).to.match(/^fleets 1 and 2 share the scope grp:a.*fleets 1 and 4 [^;]*; 2 further fleets/);
  });
});
