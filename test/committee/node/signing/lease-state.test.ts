import { expect } from "chai";

import { QUERYING, stateAfter } from "../../../../src/committee/node/signing/lease-state.js";

describe("the state of an instance lease", () => {
  const leased = stateAfter(QUERYING, "accepted", { until: 60 });
  const disputed = stateAfter(leased, "contested", { number: 7, since: 10 });

  it("keeps a lease through a change of the committee, and loses it to a rival's claim", () => {
    expect(stateAfter(leased, "termBegan", {})).to.deep.equal({ name: "leased", until: 60 });
    expect(disputed).to.deep.equal({ name: "disputed", number: 7, since: 10 });
  });

  it("leaves a dispute only for a new query, never for a lease", () => {
    expect(stateAfter(disputed, "accepted", { until: 90 })).to.equal(disputed);
    expect(stateAfter(disputed, "settled", {})).to.equal(QUERYING);
    expect(stateAfter(disputed, "termBegan", {})).to.equal(QUERYING);
  });

  it("counts the time of a dispute from the rival's highest number", () => {
    expect(stateAfter(disputed, "contested", { number: 7, since: 20 })).to.equal(disputed);
    expect(stateAfter(disputed, "contested", { number: 8, since: 20 })).to.include({ number: 8, since: 20 });
  });
});
