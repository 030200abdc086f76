import { expect } from "chai";

import { Projection } from "../../../../src/ledger/projection.js";
import { goesToLedger, postingStagger } from "../../../../src/ca/node/revocation/heads.js";
import { applierTo } from "../../../ledger/support/events.js";

const TICKS = { tickSeconds: 2, headSeconds: 10 } as const;

/** A committee in office, optionally on probation until head 40. */
function inOffice(isOnProbation: boolean, newest: bigint): Projection {
  const projection = new Projection();
  const apply = applierTo(projection);
  apply("groupKeys", "OfficeTaken", { generation: 1n, epoch: 2n, ceremony: 2n });
  if (isOnProbation) apply("groupKeys", "ProbationBegan", { epoch: 2n, head: 40n, until: 99n });
  apply("revocations", "HeadPosted", { number: newest });
  return projection;
}

const scheduled = (number: number) => ({ number, scheduled: true });
const urgent = (number: number) => ({ number, scheduled: false });

describe("posting revocation heads to the ledger", () => {
  it("posts only scheduled revocation heads, at the configured interval", () => {
    const serving = inOffice(false, 30n);
    const posted = (postEvery: number) =>
      [35, 40, 45, 50].filter((number) => goesToLedger(scheduled(number), serving, TICKS, postEvery));
    expect(posted(1)).to.deep.equal([35, 40, 45, 50]);
    expect(posted(2)).to.deep.equal([40, 50]);
    expect(posted(0)).to.deep.equal([]);
    expect(goesToLedger(urgent(41), serving, TICKS, 1)).to.equal(false);
  });

  it("posts every head that can end a committee's probation, whatever the interval", () => {
    const probation = inOffice(true, 30n);
    for (const head of [scheduled(40), urgent(41), urgent(44), scheduled(45)]) {
      expect(goesToLedger(head, probation, TICKS, 0), String(head.number)).to.equal(true);
    }
    for (const head of [scheduled(35), urgent(39)]) {
      expect(goesToLedger(head, probation, TICKS, 0), String(head.number)).to.equal(false);
    }
  });

  it("stops posting urgent heads once the probation has ended", () => {
    expect(goesToLedger(urgent(42), inOffice(true, 40n), TICKS, 0)).to.equal(false);
  });
});

describe("the stagger for posting", () => {
  it("spaces the members' attempts to post by two blocks, and by at least three seconds", () => {
    // A local chain, Ethereum with some empty slots, and a mesh that began in this block.
    expect(postingStagger(100, 100)).to.equal(3_000);
    expect(postingStagger(12_600, 1_000)).to.equal(25_200);
    expect(postingStagger(0, 0)).to.equal(3_000);
  });
});
