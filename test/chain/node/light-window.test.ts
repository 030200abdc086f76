import { expect } from "chai";

import { withinWindow } from "../../../src/chain/node/light-window.js";

describe("the headers that a joining node's light client gets", () => {
  const ask = withinWindow(500, async () => "the other node's answer");
  const commit = (height: unknown) => ask({ jsonrpc: "2.0", id: 7, method: "commit", params: { height } });

  it("begin at the trusted block, so that no node can forge one that is verified backwards", async () => {
    for (const height of ["500", "503", "1399", null]) expect(await commit(height)).to.equal("the other node's answer");
    for (const height of ["499", "1", "1400"]) {
      const { id, error } = JSON.parse(await commit(height));
      expect([id, error.data]).to.deep.equal([7, `height ${height} is not available`]);
    }
  });
});
