/** The effect of a naming on the contracts: only with the root CA's signature, and only for a time and a generation. */
import { expect } from "chai";
import { ZeroAddress, concat, getCreateAddress } from "ethers";

import { deployLog } from "./attestation-log-fixture.js";
import { impostorOf } from "./false-successors.js";
import { DAY, FAR, type Mesh, SCOPES, connection, officeOf, openMesh, secretOf } from "./mesh.js";
import { begin, deploySuccessor, nameSuccessor, prepare, renewNaming, use } from "./move-fixture.js";
import { type Deployer, newest, release1, release3 } from "./releases.js";
import { POLICY } from "./shard-map-fixture.js";

const { loadFixture, time } = connection.networkHelpers;

async function prepared(deployer: Deployer) {
  const from = await use(await openMesh(connection, 1n, { deploy: deployer(connection) }));
  return { from, next: await prepare(from) };
}
const fromRelease3 = () => prepared(release3);
const fromNewest = () => prepared(newest);

const replaceKeys = (mesh: Mesh) => mesh.ceremony.install(officeOf(mesh, 2n, 2n, secretOf(8n)));
const takeFleet = ({ fleets, registrar }: Mesh) => fleets.connect(registrar).takeFleet(1, 1, SCOPES, POLICY);
const expectEnded = (next: Mesh) =>
  expect(next.groupKeys.takeOver()).to.be.revertedWithCustomError(next.registry, "NotSuccessor");

/** Names a contract that claims to have taken over, and presents the signature of the genuine successor. */
async function nameImpostor(from: Mesh, next: Mesh): Promise<void> {
  const impostor = await impostorOf(from);
  await impostor.fill();
  await impostor.answer("signedGenesis()", concat([...(await next.anchor.signedGenesis())]));
  await nameSuccessor(from, impostor);
}

describe("the naming of a successor", () => {
  it("has no effect without the root CA's signature for that address", async () => {
    const { from, next } = await loadFixture(fromNewest);
    await nameImpostor(from, next);
    expect((await from.anchor.successor()).anchor).to.equal(ZeroAddress);
    expect(await from.groupKeys.isBound(await from.groupKeys.memberAt(1))).to.equal(true);
    await takeFleet(from);
    await nameSuccessor(from, next, FAR - 1n);
  });

  it("blocks the handover of fleets for 7 days, after which the move cannot be completed", async () => {
    const { from, next } = await loadFixture(fromNewest);
    await time.increase(6n * DAY);
    await expect(takeFleet(from)).to.be.revertedWithCustomError(from.fleets, "MeshMoving");
    await time.increase(DAY);
    await takeFleet(from);
    await expectEnded(next);
  });

  it("ends with its generation, also on another chain, unless the mesh has moved", async () => {
    for (const chainId of [31_337n, 10n]) {
      const { from, next } = await loadFixture(fromNewest);
      await nameSuccessor({ ...from, chainId }, next, FAR - 1n);
      await replaceKeys(from);
      expect((await from.anchor.successor()).anchor).to.equal(ZeroAddress);
    }
    const { from, next } = await loadFixture(fromNewest);
    await next.groupKeys.takeOver();
    await replaceKeys(from);
    await time.increase(365n * DAY);
    expect([await from.anchor.hasMovedOn(), await next.anchor.isSuccessor()]).to.deep.equal([true, true]);
  });

  it("cannot be repeated by a thief of the group keys once the move is abandoned or has lapsed", async () => {
    for (const fixture of [fromRelease3, fromNewest]) {
      const { from, next } = await loadFixture(fixture);
      await nameSuccessor(from, { anchor: from.stranger });
      await time.increase(8n * DAY);
      await nameSuccessor(from, next, FAR - 1n);
      await expectEnded(next);
      await expect(next.registry.adoptAgain([])).to.be.revertedWithCustomError(next.registry, "NotSuccessor");
    }
  });

  it("cannot be replayed, or signed again with the expiry to which it was shortened", async () => {
    const { from, next } = await loadFixture(fromNewest);
    const { expiry } = await from.anchor.successor();
    await nameSuccessor(from, { anchor: from.stranger });
    for (const again of [FAR, expiry]) {
      await expect(nameSuccessor(from, next, again)).to.be.revertedWithCustomError(from.anchor, "StatementUsed");
    }
  });

  it("cannot be replayed as its own renewal after a move from release 1 has lapsed", async () => {
    const { from, next } = await prepared(release1);
    await time.increase(31n * DAY);
    await expect(renewNaming(from, next, FAR)).to.be.revertedWithCustomError(next.anchor, "StatementUsed");
    await expectEnded(next);
    await renewNaming(from, next);
    await next.groupKeys.takeOver();
  });

  describe("by contracts of release 3", () => {
    it("ends with its generation, at its expiry, and 30 days after the deployment", async () => {
      const expire = async (from: Mesh, next: Mesh) => {
        await nameSuccessor(from, next, BigInt(await time.latest()) + 60n);
        await time.increase(60);
      };
      for (const end of [replaceKeys, expire, () => time.increase(30n * DAY)]) {
        const { from, next } = await loadFixture(fromRelease3);
        await end(from, next);
        await expectEnded(next);
        await expect(renewNaming(from, next)).to.be.revertedWithCustomError(next.anchor, "NamingNotRenewable");
      }
    });

    it("does not count for contracts that are deployed at the named address later", async () => {
      const { from } = await loadFixture(fromRelease3);
      const deployer = await connection.ethers.provider.getSigner();
      const address = getCreateAddress({ from: deployer.address, nonce: (await deployer.getNonce()) + 2 });
      await nameSuccessor(from, { anchor: from.anchor.attach(address) });
      await replaceKeys(from);
      const next = await deploySuccessor(from);
      await begin(next);
      expect(next.anchor.target).to.equal(address);
      await expectEnded(next);
    });

    it("does not redirect a companion without the root CA's signature", async () => {
      const { from, next } = await loadFixture(fromRelease3);
      const log = await deployLog(from);
      await nameImpostor(from, next);
      await log.connect(from.registrar).changePolicy(1, "0x01");
    });
  });
});
