/** The end of a mesh, and the return of its stakes. */
import { expect } from "chai";
import { ZeroAddress, getBytes } from "ethers";

import { Dealer } from "../attestation/anonymous/dealer.js";
import { withCredentials } from "./credentials-fixture.js";
import {
  DAY,
  FAR,
  GROUP_SECRET,
  type Mesh,
  PARAMETERS,
  ROOT_SECRET,
  type Signer,
  blsSign,
  connection,
  deployMesh,
  genesisOf,
  officeOf,
  opened,
  postHead,
  rootSign,
  secretOf,
  submit,
} from "./mesh.js";
import { giveGrant, prepare, use } from "./move-fixture.js";

const { ethers, networkHelpers } = connection;
const { loadFixture, time } = networkHelpers;
const PAID = 10n ** 18n;
const MISSING_DEALING = 2;

const poolOf = async ({ rotation }: Mesh) => ethers.getContractAt("RewardPool", await rotation.rewards());

async function used(): Promise<Mesh> {
  const mesh = await use(await opened());
  await (await poolOf(mesh)).payIn(1, { value: PAID });
  return mesh;
}

async function dissolve(mesh: Mesh, { root = ROOT_SECRET, group = GROUP_SECRET, to = mesh.registrar.address } = {}) {
  const digest = await mesh.digest(mesh.anchor, "Dissolution", { beneficiary: getBytes(to), expiry: FAR });
  return mesh.anchor.dissolve(to, FAR, ...rootSign(root, digest), blsSign(group, digest));
}

describe("the dissolution of a mesh", () => {
  it("ends the last key for anonymous credentials, which no later epoch would", async () => {
    const { mesh, credentials, setKey } = await withCredentials(connection);
    await setKey(new Dealer());
    expect(await credentials.isInForce(1)).to.equal(true);
    await dissolve(mesh);
    expect(await credentials.isInForce(1)).to.equal(false);
  });

  it("is refused to a thief of the root key, and to a thief of the group keys", async () => {
    const mesh = await loadFixture(used);
    const other = secretOf(99n);
    await expect(dissolve(mesh, { group: other })).to.be.revertedWithCustomError(mesh.anchor, "InvalidSwarmSignature");
    await expect(dissolve(mesh, { root: other })).to.be.revertedWithCustomError(mesh.anchor, "InvalidRootSignature");
    await expect(dissolve(mesh, { to: ZeroAddress })).to.be.revertedWithCustomError(mesh.anchor, "InvalidBeneficiary");
  });

  it("returns every stake, and gives the reward pool to the beneficiary", async () => {
    const mesh = await loadFixture(used);
    const pool = await poolOf(mesh);
    await expect(dissolve(mesh)).to.emit(mesh.anchor, "Dissolved").withArgs(mesh.registrar.address);
    const validators = mesh.members.slice(0, 6);
    for (const validator of validators) await mesh.registry.connect(validator).exit();
    // A stopped validator misses its dealing in a ceremony that another account advances.
    await mesh.ceremony.slash(validators[0] as Signer, MISSING_DEALING);
    await time.increase(PARAMETERS.unbondingSeconds);
    for (const validator of validators) {
      await expect(mesh.registry.connect(validator).withdraw()).to.changeEtherBalance(
        ethers,
        validator,
        PARAMETERS.minimumStake,
      );
    }
    await expect(pool.connect(mesh.registrar).claim()).to.changeEtherBalance(ethers, mesh.registrar, PAID);
    expect([await ethers.provider.getBalance(mesh.registry), await ethers.provider.getBalance(pool)]).to.deep.equal([
      0n,
      0n,
    ]);
  });

  it("is final: no statement, payment, new key or pending move is accepted afterwards", async () => {
    const mesh = await loadFixture(used);
    const next = await prepare(mesh);
    const pool = await poolOf(mesh);
    await dissolve(mesh);
    await expect(giveGrant(mesh, mesh.stranger.address)).to.be.revertedWithCustomError(
      mesh.fleets,
      "InvalidSwarmSignature",
    );
    await expect(pool.payIn(1, { value: 1n })).to.be.revertedWithCustomError(pool, "MeshClosed");
    await expect(mesh.ceremony.install(officeOf(mesh, 2n, 2n))).to.be.revertedWithCustomError(pool, "MeshClosed");
    await expect(next.groupKeys.takeOver()).to.be.revertedWithCustomError(next.registry, "NotSuccessor");
    await expect(dissolve(mesh)).to.be.revertedWithCustomError(mesh.anchor, "AnchorNotInOffice");
  });
});

describe("a committee that nobody replaces", () => {
  it("gets its stakes back 90 days after the end of its epoch, without any signature", async () => {
    const mesh = await loadFixture(used);
    const member = mesh.members[0] as Signer;
    const registry = mesh.registry.connect(member);
    await registry.exit();
    const end = (await mesh.groupKeys.since()) + BigInt(PARAMETERS.epochSeconds) + 90n * DAY;
    await time.setNextBlockTimestamp(end);
    await expect(registry.withdraw()).to.be.revertedWithCustomError(registry, "InOffice");
    await time.increaseTo(end + 1n);
    await expect(registry.withdraw()).to.emit(registry, "ExitStarted");
    await time.increase(PARAMETERS.unbondingSeconds);
    await expect(registry.withdraw()).to.changeEtherBalance(ethers, member, PARAMETERS.minimumStake);
  });

  it("stays bound in a mesh without rotation until 90 days after its last head", async () => {
    const mesh = await deployMesh(connection, 2n);
    await submit(mesh, await genesisOf(mesh, { epochSeconds: 0 }));
    await mesh.ceremony.install(officeOf(mesh));
    await postHead(mesh, (100n * DAY) / BigInt(PARAMETERS.tickSeconds));
    const member = mesh.members[0] as Signer;
    await time.increase(89n * DAY);
    expect(await mesh.groupKeys.isBound(member)).to.equal(true);
    await time.increase(2n * DAY);
    expect(await mesh.groupKeys.isBound(member)).to.equal(false);
  });
});

describe("the reward pool of a mesh that moves", () => {
  it("passes its rest on in the transaction of the move, and takes no further payment", async () => {
    const mesh = await loadFixture(used);
    const former = await poolOf(mesh);
    await expect(former.close()).to.be.revertedWithCustomError(former, "PoolInUse");
    const next = await prepare(mesh);
    const pool = await poolOf(next);
    await expect(pool.payIn(1, { value: 1n })).to.be.revertedWithCustomError(next.registry, "MovePending");
    await next.groupKeys.takeOver();
    expect([await pool.unallotted(), await ethers.provider.getBalance(pool)]).to.deep.equal([PAID, PAID]);
    expect([await former.totalOwed(), await ethers.provider.getBalance(former)]).to.deep.equal([0n, 0n]);
    await expect(former.payIn(1, { value: 1n })).to.be.revertedWithCustomError(former, "MeshClosed");
    await expect(mesh.stranger.sendTransaction({ to: pool, value: 1n })).to.be.revertedWithCustomError(
      pool,
      "WrongCaller",
    );
  });
});
