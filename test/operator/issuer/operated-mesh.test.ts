import { expect } from "chai";

import { operatedMesh } from "../../../src/operator/issuer/operated-mesh.js";
import type { MeshLedger } from "../../../src/committee/client/ledger.js";
import { codeOf } from "../../errors.js";

describe("the operator of an issuer", () => {
  it("renews nothing while its clock is more than an hour ahead of the newest block", async () => {
    const timestamp = String(Math.floor(Date.now() / 1000) - 3_601);
    const ledger = { endpoint: { send: async () => ({ timestamp }) } } as unknown as MeshLedger;
    expect(await codeOf(operatedMesh(ledger))).to.equal("clock-ahead");
  });
});
