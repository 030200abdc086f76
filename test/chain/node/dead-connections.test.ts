import { expect } from "chai";

import { DeadConnections } from "../../../src/chain/node/dead-connections.js";
import type { ChainNode } from "../../../src/chain/roster.js";

describe("dead connections of CometBFT", () => {
  const node = { cometId: "moved" } as ChainNode;
  const silent = (seconds: number) => new Map([["moved", seconds]]);

  it("restarts CometBFT only for a running node that has missed a ping, and one seat after another", () => {
    const connections = new DeadConnections();
    expect(connections.take(0, [], silent(600))).to.equal(undefined);
    expect(connections.take(0, [node], new Map())).to.equal(undefined);
    expect(connections.take(0, [node], silent(61))).to.equal(undefined);
    expect(connections.take(1, [node], silent(80))).to.equal(undefined);
    expect(connections.take(0, [node], silent(80))).to.equal(node);
  });

  it("lets a dishonest node cause only one restart in an hour", () => {
    let now = 0;
    const connections = new DeadConnections(() => now);
    const restarts = [0, 59, 61].map((minutes) => ((now = minutes * 60_000), connections.take(0, [node], silent(80))));
    expect(restarts).to.deep.equal([node, undefined, node]);
  });
});
