import { expect } from "chai";

import { checkPeers } from "../../../src/chain/node/geth.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { consortium } from "../sites.js";

describe("the peers of a consortium's geth", () => {
  after(removeScratchFolders);

  it("lose a node that has connected after it left, and are told apart by their keys", async () => {
    const { sites, chain } = await consortium();
    const [, voter, , , former] = sites;
    const enodes = [former, voter].map(({ node }) => `enode://${node.gethId}@127.0.0.1:49152`);
    const orders: unknown[] = [];
    const send = async (method: string, ...params: readonly unknown[]): Promise<unknown> =>
      method === "admin_peers" ? enodes.map((enode) => ({ enode, name: "Geth" })) : orders.push([method, ...params]);

    expect(await checkPeers({ send }, { ...chain.roster, readers: [former.node] })).to.have.length(2);
    expect(orders, "a reader stays").to.deep.equal([]);
    expect(await checkPeers({ send }, chain.roster)).to.deep.equal([voter.node]);
    expect(orders).to.deep.equal([["admin_removePeer", enodes[0]]]);
  });
});
