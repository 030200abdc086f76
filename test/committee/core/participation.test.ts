import { expect } from "chai";

import { Participation } from "../../../src/committee/core/participation.js";

const SEATS = [1, 2, 4];

describe("a member's participation", () => {
  it("rates participation as 15 for all duties performed, and as 0 for none", () => {
    const seen = new Participation(SEATS);
    for (const statement of ["head 1", "head 2"]) {
      seen.voted(statement, 1);
      seen.decided(statement);
    }
    expect(SEATS.map((seat) => seen.classOf(seat))).to.deep.equal([15, 0, 0]);
    expect(new Participation(SEATS).classOf(1)).to.equal(0);
  });

  it("counts each vote on a decided statement once, even if it arrives late", () => {
    const seen = new Participation(SEATS);
    for (const statement of ["a", "b", "c"]) seen.decided(statement);
    seen.voted("a", 1);
    seen.voted("a", 1);
    seen.voted("b", 1);
    expect(seen.classOf(1)).to.equal(10);
    seen.voted("never decided", 1);
    expect(seen.classOf(1)).to.equal(10);
    seen.decided("a");
    expect(seen.classOf(1)).to.equal(10);
    // A vote of a seat without a member.
    seen.voted("a", 3);
    expect(seen.classOf(3)).to.equal(0);
  });

  it("does not count a vote that was found invalid before the decision", () => {
    const seen = new Participation(SEATS);
    seen.voted("a", 1);
    seen.voted("a", 2);
    seen.withdraw("a", 1);
    seen.decided("a");
    seen.withdraw("a", 2);
    expect([seen.classOf(1), seen.classOf(2)]).to.deep.equal([0, 15]);
    seen.voted("a", 1);
    expect(seen.classOf(1)).to.equal(15);
  });

  it("weights each kind of duty equally, however often it occurs", () => {
    const seen = new Participation(SEATS);
    for (let i = 0; i < 300; i++) {
      seen.voted(`head ${i}`, 1);
      seen.decided(`head ${i}`);
    }
    seen.count("ceremony", 1, false);
    expect(seen.classOf(1), "all votes, no acknowledgement").to.equal(8);
    seen.count("probe", 1, true);
    seen.count("signature", 1, true);
    expect(seen.classOf(1), "and the other two").to.equal(11);
  });
});
