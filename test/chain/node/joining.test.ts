import { expect } from "chai";

import { type OwnState, planStart, stepAfterSync } from "../../../src/chain/node/joining.js";
import type { ChainNode } from "../../../src/chain/roster.js";

const ROSTER = { chainId: 1, serial: 0, nodes: Array.from({ length: 4 }, () => ({}) as ChainNode) };
const LOST: OwnState = { signed: undefined, hasVoted: false, hasBlocks: false, head: 0, failures: 0 };
const KEPT: OwnState = { signed: 901, hasVoted: true, hasBlocks: true, head: 900, failures: 0 };

const plan = (own: OwnState, ...heights: number[]) =>
  planStart(
    own,
    ROSTER,
    heights.map((height) => ({ height, base: Math.max(1, height - 100) })),
  );

describe("the start of a ledger node", () => {
  it("starts a ledger node from the genesis only if all other nodes are new too", () => {
    expect(plan(LOST, 0, 0, 0)).to.include({ start: "genesis", firstVote: 0 });
    expect(plan(LOST, 0, 0).start).to.equal("wait");
    expect(plan(LOST, 900, 0, 0).start).to.equal("wait");
  });

  it("skips every height at which it may have voted before a disk loss, even if one node lies", () => {
    expect(plan(LOST, 900, 900).start).to.equal("wait");
    for (const heights of [
      [900, 900, 900],
      [1e9, 900, 900],
      [900, 900, 1],
      [900, 800, 0],
    ]) {
      expect(plan(LOST, ...heights)).to.include({ start: "snapshot", firstVote: 903 });
    }
    expect(plan({ ...KEPT, signed: undefined, hasVoted: false }, 900, 900, 900)).to.include({ firstVote: 903 });
  });

  it("obeys --vote-from only for the next block, and never against the record of a vote", () => {
    expect(plan({ ...LOST, voteFrom: 901 }, 900)).to.include({ start: "snapshot", firstVote: 901 });
    expect(plan({ ...LOST, voteFrom: 500 }, 900, 900, 900)).to.include({ firstVote: 903 });
    expect(plan({ ...KEPT, voteFrom: 901 }, 900)).to.include({ start: "resume", firstVote: undefined });
  });

  it("keeps its blocks and votes after the loss of geth's database, unless the chain has gone on without it", () => {
    const repaired = { ...KEPT, head: 0, hasGap: true };
    expect(plan(repaired, 900, 900)).to.include({ start: "resume", firstVote: undefined });
    const whole = [950, 950].map((height) => ({ height, base: 1 }));
    expect(planStart(repaired, ROSTER, whole)).to.include({ start: "snapshot", firstVote: undefined });
  });

  it("discards its blocks only if it cannot catch up and two nodes have passed its last vote", () => {
    expect(plan(KEPT).start).to.equal("resume");
    expect(plan(KEPT, 950, 950).start).to.equal("resume");
    expect(plan({ ...KEPT, failures: 9 }, 1e9, 900, 900).start).to.equal("resume");
    expect(plan({ ...KEPT, failures: 3 }, 950, 950)).to.include({ start: "snapshot", firstVote: undefined });
    expect(plan(KEPT, 2_000, 2_000).start).to.equal("snapshot");
  });
});

describe("a ledger node whose block sync has ended", () => {
  const step = (head: number, heights: number[], resyncs = 0) =>
    stepAfterSync(
      { head, resyncs },
      ROSTER,
      heights.map((height) => ({ height })),
    );

  it("opens its endpoint only near the others' height, and repeats the sync if it is far behind", () => {
    const steps = [295, 294, 250, 249].map((head) => step(head, [300, 300, 300]));
    expect(steps).to.deep.equal(["serve", "wait", "wait", "resync"]);
  });

  it("repeats the sync at most three times", () => {
    expect([2, 3].map((resyncs) => step(6, [300, 300], resyncs))).to.deep.equal(["resync", "wait"]);
  });

  it("is held back neither by one node's false height nor by silent nodes", () => {
    expect([step(300, [9_000, 300, 300]), step(300, [])]).to.deep.equal(["serve", "serve"]);
  });
});
