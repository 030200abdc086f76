/** A committee with real shares moves from the contracts of an earlier release, and hands the keys over at the next ones. */
import { expect } from "chai";
import { getBytes } from "ethers";

import { Phase, deployMesh, register, type CeremonyMesh, type Member } from "./ceremony-fixture.js";
import { startRekey } from "./generations-fixture.js";
import { type Deployer, release1, release2, release3 } from "./releases.js";
import {
  handOver,
  passProbation,
  postHead,
  refreshAll,
  reshareToDealing,
  startResharing,
  swarmSign,
  takeOffice,
  takeTurn,
} from "./rotation-fixture.js";

const FAR = 5_000_000_000n;

/** A mesh with four seats and five candidates, whose first committee is in office. */
async function founded(deploy: Deployer): Promise<CeremonyMesh> {
  const mesh = await deployMesh(4, 5, 0, { deploy });
  await takeOffice(mesh, await mesh.runToAcknowledge());
  return mesh;
}

/** The contracts to which it will move, with all records copied and all candidates but `absent` registered. */
async function prepare(from: CeremonyMesh, absent: readonly Member[] = []): Promise<CeremonyMesh> {
  const next = await deployMesh(4, 5, 5, { from });
  const named = { chainId: 31337n, anchor: next.anchor.target as string, meshId: from.meshId, expiry: FAR };
  const signature = swarmSign(from, from.anchor, "Successor", { ...named, anchor: getBytes(named.anchor) });
  await from.anchor.nameSuccessor(named, signature);
  await next.registry.adopt(10);
  for (const member of next.members) {
    if (!absent.includes(member)) await register(next, member);
  }
  return next;
}

describe("a committee of a mesh that moves", () => {
  for (const [i, deployer] of [release1, release2, release3].entries()) {
    it(`signs with its shares of release ${i + 1} at the new contracts, and hands them over there`, async () => {
      const from = await founded(deployer);
      const next = await prepare(from);
      const office = await from.groupKeys.office();
      await next.groupKeys.takeOver();
      next.incumbents = from.incumbents;
      await postHead(next);

      await refreshAll(next);
      await handOver(next);
      const after = await next.groupKeys.office();
      expect([after.generation, after.epoch]).to.deep.equal([1n, 3n]);
      expect([after.blsKey, after.edKey]).to.deep.equal([office.blsKey, office.edKey]);
      // Members store shares by the number of the ceremony.
      expect(after.ceremony).to.be.greaterThan(await from.ceremony.current());
      await passProbation(next);
    });
  }

  it("has no dealing of a member accepted until that member has a stake to lose at the new contracts", async () => {
    const from = await founded(release3);
    const unstaked = from.memberAt(1);
    const next = await prepare(from, [unstaked]);
    await next.groupKeys.takeOver();
    next.incumbents = from.incumbents;
    await reshareToDealing(next);
    const wallet = unstaked.wallet.address;
    await expect(next.deal(1)).to.be.revertedWithCustomError(next.ceremony, "NotSeated").withArgs(wallet, 1);
    await next.dealAll([1]);
    await register(next, unstaked);
    await next.deal(1);
  });

  it("gives one seat in a re-key to an account that has brought two from release 3", async () => {
    const from = await deployMesh(4, 5, 0, { deploy: release3 });
    const [, leaving, , twice, reserve] = from.members as [Member, Member, Member, Member, Member];
    await from.ceremony.startKeyGeneration();
    await from.acceptAll([leaving, twice]);
    for (const { wallet } of [leaving, reserve]) await from.registry.connect(wallet).exit();
    await from.advanceLate();
    // The same key for both places.
    for (const place of [2, 4]) {
      from.useRandomness();
      await from.accept(place, twice);
    }
    await from.seatAll();
    await from.dealAll();
    await from.advance();
    await from.advanceLate();
    await takeOffice(from, await from.derive());
    const next = await prepare(from, [leaving, reserve]);
    await next.groupKeys.takeOver();
    next.incumbents = from.incumbents;
    await startRekey(next);
    expect((await next.invited()).filter((member) => member === twice)).to.have.length(1);
  });

  it("creates no other keys before the move, and leaves no ceremony in which its members would be slashed", async () => {
    const from = await founded(release1);
    const next = await prepare(from);
    await expect(next.ceremony.startKeyGeneration())
      .to.be.revertedWithCustomError(next.ceremony, "KeysExist")
      .withArgs(1n);

    await refreshAll(from);
    await takeTurn(from);
    await startResharing(from);
    await from.acceptAll();
    const busy = () =>
      expect(next.groupKeys.takeOver()).to.be.revertedWithCustomError(next.groupKeys, "PredecessorBusy").withArgs(2n);
    // All have accepted, so any account may start the deal phase.
    await busy();
    await from.advance();
    await busy();
    // No member deals: the next attempt invites again, and no member has accepted it yet.
    await from.advanceLate();
    expect((await from.status()).phase).to.equal(Phase.Accept);
    await next.groupKeys.takeOver();
    expect(await next.groupKeys.epoch()).to.equal(2n);
  });
});
