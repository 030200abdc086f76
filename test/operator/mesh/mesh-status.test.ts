import { expect } from "chai";

import { describeCeremony, describeHead, describeQualities } from "../../../src/operator/mesh/mesh-status.js";

describe("the ceremony in a mesh's status", () => {
  const line = (number: number, moves: number): string =>
    describeCeremony({ moves, ceremony: { number, attempt: 1, phase: "active", accepted: 4, deadline: 0 } });

  it("explains a jump in the ceremony number only after a move to new contracts", () => {
    expect(line(10_003, 1)).to.equal("number 10003 (a move skips 10000 numbers), attempt 1, active");
    expect(line(10_003, 0)).to.equal("number 10003, attempt 1, active");
    expect(line(3, 1)).to.equal("number 3, attempt 1, active");
  });
});

describe("the head in a mesh's status", () => {
  it("counts down by the clock while the ledger has halted, and by a ledger that is ahead", () => {
    const status = { head: { number: 3, issued: 0, expires: 900 }, time: 100 };
    expect([0, 640, 905].map((now) => describeHead(status, now))).to.deep.equal([
      "number 3, expires in 800 s",
      "number 3, expires in 260 s",
      "number 3, EXPIRED 5 s ago",
    ]);
  });
});

describe("the qualities in a mesh's status", () => {
  it("shows a validator without a measurement as not measured, and aligns the others", () => {
    expect(describeQualities([{ quality: 0 }, { quality: 15 }])).to.deep.equal(["not measured", "15          "]);
  });
});
