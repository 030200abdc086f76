/** The renewal of the P-256 issuer under an outage budget. */
import { expect } from "chai";

import { IssuerOperator } from "../../../src/operator/issuer/issuer-operator.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { CRL_LIFETIME, operatorWorld } from "./operator-world.js";

describe("a renewed issuer under an outage budget", () => {
  after(removeScratchFolders);

  it("signs no leaves while a verifier that lacks its CRL may be cut off", async () => {
    const world = await operatorWorld(await scratchFolder());
    await world.operator().add();
    const [{ keeper, state }, mesh] = [world, { ...world.mesh(), outageBudgetSeconds: 86_400 }];
    const { chain } = await new IssuerOperator({ keeper, mesh, now: () => state.now, patience: 0 }).renew(true);
    expect(chain.issuers[1]?.leavesFrom).to.equal(state.now + 86_400 + 2 * CRL_LIFETIME);
  });
});
