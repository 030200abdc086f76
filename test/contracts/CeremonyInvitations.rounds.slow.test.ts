/** Invited candidates that let their window pass, exit, or are removed. */
import { expect } from "chai";
import { ZeroAddress, getBytes } from "ethers";

import { type CeremonyMesh, type Member, Phase, deployMesh, present } from "./ceremony-fixture.js";
import { FAR, startRekey } from "./generations-fixture.js";
import { ALL_RELEASES } from "./releases.js";
import {
  newKeysToAcknowledge,
  refreshAll,
  resize,
  startResharing,
  swarmSign,
  takeOffice,
  takeTurn,
} from "./rotation-fixture.js";
import { savedInOffice } from "./saved-meshes.js";
import { saveTransactionTime } from "./savings.js";

const exit = (mesh: CeremonyMesh, { wallet }: Member) => mesh.registry.connect(wallet).exit();

function remove(mesh: CeremonyMesh, { wallet }: Member) {
  const values = { account: getBytes(wallet.address), replacement: getBytes(ZeroAddress), expiry: FAR };
  return mesh.registry.remove(wallet.address, ZeroAddress, FAR, swarmSign(mesh, mesh.registry, "Removal", values));
}

/** The candidates at places 2 and 4 do not accept, and the first of them leaves. @returns the places of the other */
async function placesAfterLeaving(mesh: CeremonyMesh, leave: typeof exit): Promise<number[]> {
  const invited = await mesh.invited();
  const [leaving, staying] = [present(invited[1], "candidate"), present(invited[3], "candidate")];
  await mesh.acceptAll([leaving, staying]);
  await leave(mesh, leaving);
  await mesh.advanceLate();
  return (await mesh.invited()).flatMap((member, i) => (member === staying ? [i + 1] : []));
}

async function startHandover(mesh: CeremonyMesh): Promise<void> {
  await refreshAll(mesh);
  await takeTurn(mesh);
  await startResharing(mesh);
}

describe("the second round of invitations", () => {
  saveTransactionTime();

  it("gives no account two seats in a re-key when another invited member exits", async () => {
    const mesh = await savedInOffice(7);
    await startRekey(mesh);
    expect(await placesAfterLeaving(mesh, exit)).to.deep.equal([2]);
    await mesh.acceptAll();
    await mesh.advanceLate();
    await mesh.takeSeats();
    expect([(await mesh.status()).phase, mesh.seated.length, new Set(mesh.seated).size]).to.deep.equal([
      Phase.Deal,
      6,
      6,
    ]);
  });

  it("gives no account two seats in a handover when another invited candidate is removed", async () => {
    const mesh = await savedInOffice(4);
    await startHandover(mesh);
    expect(await placesAfterLeaving(mesh, remove)).to.deep.equal([2]);
  });

  it("withdraws the invitation of a candidate that has exited", async () => {
    const mesh = await savedInOffice(4);
    await startHandover(mesh);
    const leaving = present((await mesh.invited())[1], "candidate");
    await mesh.acceptAll([leaving]);
    await exit(mesh, leaving);
    await mesh.advanceLate();
    await expect(mesh.accept(2, leaving)).to.be.revertedWithCustomError(mesh.ceremony, "NotSeated");
  });

  for (const [release, deploy] of ALL_RELEASES) {
    const isFaulty = release >= 2 && release <= 4;
    it(`invites an account to ${isFaulty ? "two places" : "one place"} of a founding at release ${release}`, async () => {
      const mesh = await deployMesh(4, 4, 0, { deploy });
      await mesh.ceremony.startKeyGeneration();
      expect(await placesAfterLeaving(mesh, exit)).to.have.length(isFaulty ? 2 : 1);
    });
  }

  it("lets a re-key abandon a handover whose new candidates never accept", async () => {
    const mesh = await savedInOffice(4, 7);
    await resize(mesh, 7n);
    await startHandover(mesh);
    await mesh.acceptAll(mesh.members.filter((member) => !mesh.seated.includes(member)));
    await expect(startRekey(mesh)).to.be.revertedWithCustomError(mesh.ceremony, "CeremonyRunning");
    await mesh.advanceLate();
    const handover = mesh.id;
    await startRekey(mesh);
    expect(mesh.id).to.equal(handover + 1n);
  });

  it("does not let a re-key abandon a handover that it has filled", async () => {
    const mesh = await savedInOffice(4);
    await startHandover(mesh);
    await mesh.advanceLate();
    await mesh.seatAll();
    await expect(startRekey(mesh)).to.be.revertedWithCustomError(mesh.ceremony, "CeremonyRunning");
  });
});

describe("a candidate that is removed after its invitation", () => {
  saveTransactionTime();

  it("takes no office by accepting, and is not invited to the next attempt", async () => {
    const mesh = await savedInOffice(4, 5);
    await startHandover(mesh);
    const removed = present((await mesh.invited())[0], "candidate");
    await remove(mesh, removed);
    const attempt = async () => takeOffice(mesh, await newKeysToAcknowledge(mesh));
    await expect(attempt()).to.be.revertedWithCustomError(mesh.groupKeys, "MemberRemoved");
    await mesh.advanceLate();
    mesh.attempt++;
    await attempt();
    expect([await mesh.groupKeys.epoch(), await mesh.groupKeys.seatOf(removed.wallet)]).to.deep.equal([2n, 0n]);
  });
});
