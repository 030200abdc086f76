import { expect } from "chai";

import { LedgerError } from "../../../src/ledger/errors.js";
import { minesOnDemand } from "../../../src/operator/mesh/deployment-blocks.js";

describe("the question whether a node mines on demand", () => {
  function failingOnce(failure: LedgerError) {
    const errors = [failure];
    return { label: "node", send: async () => errors.length === 0 || Promise.reject(errors.pop()) };
  }

  it("is repeated after a broken connection, but not if the node lacks the method", async () => {
    expect(await minesOnDemand(failingOnce(new LedgerError("refused", "the connection was reset")))).to.equal(true);
    expect(await minesOnDemand(failingOnce(new LedgerError("rpc", "method not found")))).to.equal(false);
  });
});
