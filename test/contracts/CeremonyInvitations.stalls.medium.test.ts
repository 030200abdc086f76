/** Drawn candidates that accept a handover's shares, and then keep it from being activated. */
import { expect } from "chai";

import { type CeremonyMesh, type Member, Phase } from "./ceremony-fixture.js";
import { generationsOf, startRekey } from "./generations-fixture.js";
import { reshareToDealing } from "./rotation-fixture.js";
import { savedInOffice } from "./saved-meshes.js";
import { saveTransactionTime } from "./savings.js";

type Stall = "acknowledge a wrong outcome" | "withhold their signatures";

/** Runs an attempt that `faulty` make fail, and seats the receivers of the next one. */
async function stall(mesh: CeremonyMesh, faulty: readonly Member[], how: Stall): Promise<void> {
  const seats = how === "withhold their signatures" ? [] : faulty.map((member) => mesh.seated.indexOf(member) + 1);
  await mesh.dealAll();
  await mesh.advance();
  await mesh.acknowledgeAll(seats);
  await mesh.acknowledge(seats, new Uint8Array(32).fill(1));
  await mesh.advance();
  await mesh.advanceLate();
  mesh.attempt++;
  await mesh.seatAll();
}

describe("f + 1 drawn candidates", () => {
  saveTransactionTime();

  for (const how of ["acknowledge a wrong outcome", "withhold their signatures"] as const) {
    it(`are not seated in the next attempt if they ${how}`, async () => {
      const mesh = await savedInOffice(4, 8);
      await reshareToDealing(mesh);
      const faulty = mesh.seated.slice(0, 2);
      await stall(mesh, faulty, how);
      expect(mesh.seated.filter((member) => faulty.includes(member))).to.deep.equal([]);
    });
  }

  it("cannot stall a handover for ever if there is only one other candidate", async () => {
    const mesh = await savedInOffice(4, 5);
    await reshareToDealing(mesh);
    const drawn = await mesh.rotation.drawn(0, 2);
    // The first two of the draw are the first to be invited again among candidates that have failed.
    const faulty = mesh.members.filter(({ wallet }) => drawn.includes(wallet.address));
    while (faulty.every((member) => mesh.seated.includes(member))) {
      expect(mesh.attempt).to.be.below(8);
      await stall(mesh, faulty, "acknowledge a wrong outcome");
    }
  });

  it("cannot prevent a re-key, which abandons a handover once an attempt has failed", async () => {
    const mesh = await savedInOffice(4);
    await reshareToDealing(mesh);
    await expect(startRekey(mesh)).to.be.revertedWithCustomError(mesh.ceremony, "CeremonyRunning");
    await stall(mesh, mesh.seated.slice(0, 2), "withhold their signatures");
    const handover = mesh.id;
    await startRekey(mesh);
    const generations = await generationsOf(mesh);
    expect(await generations.queryFilter(generations.filters.RekeyStarted(handover + 1n))).to.have.length(1);
    expect((await mesh.status()).phase).to.equal(Phase.Accept);
  });
});
