/** Whether a mesh can sign, by the replies of its validators. */
import { expect } from "chai";
import { ZeroAddress } from "ethers";

import { type Reply, presenceOf, signingOf } from "../../../src/operator/mesh/signing-check.js";
import type { Status } from "../../../src/committee/core/api.js";

const term = {
  generation: 1,
  epoch: 5,
  committee: ["a", "b", "c", "d"],
  headSeconds: 10,
  headLifetimeSeconds: 300,
  finalityBlocks: 0,
};
const DOWN = { failure: "connection refused" };

function status(seat: number, change: Partial<Status> = {}): Reply {
  const ledger = { time: 9_000, finalisedBlock: 7, blockTime: 8_990, certificatePeriodSeconds: 60, headNumber: 3 };
  return { ...ledger, generation: 1, epoch: 5, seat, version: "0.4.0", ...change };
}

describe("the check whether a mesh can sign", () => {
  const withThird = (third: Reply) => signingOf([status(1), status(2), third, DOWN], term);

  it("reports that a mesh can sign only if a quorum is reachable, has shares and is in sync", () => {
    expect(withThird(status(3))).to.deep.equal({ canSign: true, ready: 3, needed: 3 });
    for (const third of [DOWN, status(0), status(2), status(3, { blockTime: 8_000 }), status(3, { epoch: 4 })]) {
      expect(withThird(third)).to.deep.equal({ canSign: false, ready: 2, needed: 3 });
    }
  });

  it("reports a stalled ledger after four missed heads on a chain with instant finality", () => {
    const canSign = (age: number, finalityBlocks: number): boolean => {
      const replies = [1, 2, 3].map((seat) => status(seat, { blockTime: 9_000 - age }));
      return signingOf(replies, { ...term, headLifetimeSeconds: 3_600, finalityBlocks }).canSign;
    };
    expect([canSign(100, 1), canSign(101, 1), canSign(101, 0), canSign(101, 64)]).to.deep.equal([
      true,
      false,
      true,
      true,
    ]);
  });

  it("counts the previous committee as able to sign while the handover is not final", () => {
    const previous = [1, 2, 3].map((seat) => status(seat, { epoch: 4 }));
    expect(signingOf(previous, term).canSign).to.equal(true);
  });

  it("reports that a mesh cannot sign before its first committee", () => {
    for (const committee of [[], [ZeroAddress]]) expect(signingOf([], { ...term, committee }).canSign).to.equal(false);
  });

  it("names the reason why a member cannot sign", () => {
    expect(presenceOf("a", DOWN, term)).to.deep.equal({ answers: false, problem: "connection refused" });
    expect(presenceOf("a", status(0), term).problem).to.equal("it has no share of the group keys");
    expect(presenceOf("a", status(1, { blockTime: 8_000 }), term).problem).to.equal("its ledger is 1000 s old");
    expect(presenceOf("a", status(0, { epoch: 4 }), term)).to.deep.equal({ answers: true });
    expect(presenceOf("e", status(0), term)).to.deep.equal({ answers: true });
  });
});
