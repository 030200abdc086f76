/** A committee that nobody has replaced for so long that its seats no longer bind stakes. */
import { expect } from "chai";

import { EPOCH, STAKE } from "./ceremony-fixture.js";
import { deployInOffice, reshareToDealing, takeOffice } from "./rotation-fixture.js";

/** The member at seat 1 has exited, and may withdraw its stake. A handover waits for dealings. */
async function overdue() {
  const mesh = await deployInOffice(4, 5);
  const { time } = mesh.chain.networkHelpers;
  const member = mesh.memberAt(1);
  const registry = mesh.registry.connect(member.wallet);
  await registry.exit();
  await time.increase(EPOCH + 90 * 86_400);
  await registry.withdraw();
  await time.increase((await mesh.anchor.parameters()).unbondingSeconds);
  await reshareToDealing(mesh);
  return { mesh, member, registry };
}

describe("a member of an overdue committee", () => {
  it("cannot deal once it has withdrawn its stake, and the others hand over without it", async () => {
    const { mesh, registry } = await overdue();
    await registry.withdraw();
    await expect(mesh.deal(1)).to.be.revertedWithCustomError(mesh.ceremony, "NotSeated");
    await mesh.dealAll([1]);
    await mesh.advanceLate();
    const derived = await mesh.acknowledgeAll();
    await mesh.advance();
    await takeOffice(mesh, derived);
  });

  it("cannot withdraw its stake between a bad dealing and the complaint", async () => {
    const { mesh, member, registry } = await overdue();
    const expectBound = () => expect(registry.withdraw()).to.be.revertedWithCustomError(registry, "InOffice");
    await mesh.deal(1, mesh.spoilShare(1, 2, "g1"));
    await expectBound();
    await mesh.dealAll();
    await mesh.advance();
    await expectBound();
    await mesh.complain(1, 2, "g1");
    expect(await mesh.stakeOf(member)).to.be.below(STAKE);
    await mesh.advanceLate();
    await expect(registry.withdraw()).to.emit(registry, "StakeWithdrawn");
  });
});
