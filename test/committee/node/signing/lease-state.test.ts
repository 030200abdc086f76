import { expect } from "chai";

import { QUERYING, stateAfter } from "../../../../src/committee/node/signing/lease-state.js";

describe("the state of an instance lease", () => {
  const leased = stateAfter(QUERYING, "accepted", { until: 60, steadyUntil: 6 });
  const disputed = stateAfter(leased, "contested", { number: 7, since: 10, steadySince: 1 });

  it("keeps the instance lease across committees until another process claims it", () => {
    expect(stateAfter(leased, "termBegan", {})).to.deep.equal({ name: "leased", until: 60, steadyUntil: 6 });
    expect(disputed).to.deep.equal({ name: "disputed", number: 7, since: 10, steadySince: 1 });
  });

  it("requires a new query after a dispute before it accepts an instance lease", () => {
    expect(stateAfter(disputed, "accepted", { until: 90, steadyUntil: 9 })).to.equal(disputed);
    expect(stateAfter(disputed, "settled", {})).to.equal(QUERYING);
    expect(stateAfter(disputed, "termBegan", {})).to.equal(QUERYING);
  });

  it("restarts a lease dispute's timer only when the other process claims a higher number", () => {
    expect(stateAfter(disputed, "contested", { number: 7, since: 20, steadySince: 2 })).to.equal(disputed);
    expect(stateAfter(disputed, "contested", { number: 8, since: 20, steadySince: 2 })).to.include({
      number: 8,
      since: 20,
      steadySince: 2,
    });
  });
});
