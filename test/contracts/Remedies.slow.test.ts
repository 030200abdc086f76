/** Cancelled grants, transferred fleets and removed validators: in all contracts that they concern, and across a move. */
import { expect } from "chai";
import { ZeroAddress } from "ethers";

import {
  DAY,
  FAR,
  PARAMETERS,
  SCOPES,
  type Mesh,
  type Signer,
  connection,
  opened,
  registrationOf,
  secretOf,
  word,
} from "./mesh.js";
import {
  FIRST_BATCH,
  cancelGrant,
  giveGrant,
  move,
  prepare,
  register,
  removeValidator,
  transferFleet,
  use,
} from "./move-fixture.js";
import { HOLDERS, POLICY, mapOf } from "./shard-map-fixture.js";

const { ethers, networkHelpers } = connection;
const { loadFixture, time } = networkHelpers;

/** The mesh of `use`, with grant 2 of the stranger. */
async function used(): Promise<Mesh> {
  const mesh = await use(await opened());
  await giveGrant(mesh, mesh.stranger.address);
  return mesh;
}

/** Returns the registrar's calls for fleet 1 that an account can make. */
async function rightsOf(mesh: Mesh, account: Signer): Promise<string[]> {
  const [fleets, list, shards] = [
    mesh.fleets.connect(account),
    mesh.revocations.connect(account),
    mesh.shards.connect(account),
  ];
  const validFrom = BigInt(await time.latest());
  const map = mapOf({ version: 4n, validFrom, validUntil: validFrom + 1_000n });
  const calls = {
    append: fleets.appendBatch.staticCall(1, word(12), 1_024, 1),
    offer: fleets.offerFleet.staticCall(1, account),
    hold: list.hold.staticCall(FIRST_BATCH, [0], [8n]),
    release: list.release.staticCall(FIRST_BATCH, [0], [4n]),
    rotate: shards.rotate.staticCall(1, map, HOLDERS),
    invalidate: shards.invalidate.staticCall(1, 0, 3),
    limit: shards.limitDevice.staticCall(FIRST_BATCH, 0, validFrom),
    holder: shards.addHolder.staticCall(FIRST_BATCH, 0, word(1), "gateway.example:1"),
  };
  const results = await Promise.allSettled(Object.values(calls));
  return Object.keys(calls).filter((_, i) => results[i]?.status === "fulfilled");
}
const ALL = ["append", "offer", "hold", "release", "rotate", "invalidate", "limit", "holder"];

describe("a cancellation, a transfer and a removal", () => {
  it("are refused with the swarm's signature over another statement", async () => {
    const mesh = await loadFixture(used);
    const { fleets, registry } = mesh;
    const other = await mesh.swarmSign(fleets, "GrantCancellation", { grantId: 2n, expiry: FAR });
    for (const send of [
      () => fleets.cancelGrant(1, FAR, other),
      () => fleets.transferFleet(1, 2, SCOPES, POLICY, 0, FAR, other),
      () => registry.remove(mesh.members[0] as Signer, ZeroAddress, FAR, other),
    ]) {
      await expect(send()).to.be.revertedWithCustomError(fleets, "InvalidSwarmSignature");
    }
  });
});

describe("a cancelled grant", () => {
  it("leaves its registrar no right, and its devices as they are", async () => {
    const mesh = await loadFixture(used);
    const { fleets, registrar } = mesh;
    expect(await rightsOf(mesh, registrar)).to.deep.equal(ALL);
    await expect(cancelGrant(mesh, 1n)).to.emit(fleets, "GrantCancelled").withArgs(1n, registrar.address);
    expect(await rightsOf(mesh, registrar)).to.deep.equal([]);
    await expect(fleets.connect(registrar).registerFleet(1, SCOPES, POLICY, word(12), 1_024, 1))
      .to.be.revertedWithCustomError(fleets, "CancelledGrant")
      .withArgs(1n);
    const { remaining, candidates } = await fleets.grantOf(1);
    expect([remaining, candidates, await mesh.revocations.effective(0)]).to.deep.equal([0n, 0n, 6n]);
  });

  it("may have expired, but has to exist, and is cancelled once", async () => {
    const mesh = await loadFixture(used);
    await giveGrant(mesh, mesh.registrar.address, { expiry: BigInt(await time.latest()) + DAY });
    await time.increase(2n * DAY);
    await cancelGrant(mesh, 3n);
    await expect(cancelGrant(mesh, 3n, FAR + 1n)).to.be.revertedWithCustomError(mesh.fleets, "CancelledGrant");
    await expect(cancelGrant(mesh, 4n)).to.be.revertedWithCustomError(mesh.fleets, "UnknownGrant");
  });

  it("ends the offers of its fleets", async () => {
    const mesh = await loadFixture(used);
    await mesh.fleets.connect(mesh.registrar).offerFleet(1, mesh.stranger);
    await cancelGrant(mesh, 1n);
    await expect(mesh.fleets.connect(mesh.stranger).takeFleet(1, 2, SCOPES, POLICY)).to.be.revertedWithCustomError(
      mesh.fleets,
      "CancelledGrant",
    );
  });
});

describe("a transfer by the swarm", () => {
  it("moves all rights to one fleet, and charges only later batches", async () => {
    const mesh = await loadFixture(used);
    const { fleets, registrar, stranger } = mesh;
    const log = await ethers.deployContract("AttestationLog", [mesh.anchor]);
    await expect(transferFleet(mesh, 1n, 2n))
      .to.emit(fleets, "FleetTransferred")
      .withArgs(1n, 2n, stranger.address);
    expect([await rightsOf(mesh, registrar), await rightsOf(mesh, stranger)]).to.deep.equal([[], ALL]);
    await log.connect(stranger).changePolicy(1, "0x01");
    await expect(log.connect(registrar).changePolicy(1, "0x")).to.be.revertedWithCustomError(log, "NotRegistrar");
    await fleets.connect(stranger).appendBatch(1, word(12), 1_024, 20);
    expect([(await fleets.grantOf(2)).remaining, (await fleets.fleetOf(2)).grantId]).to.deep.equal([980n, 1n]);
  });

  it("needs a valid grant with the fleet's scopes, and its true policy", async () => {
    const mesh = await loadFixture(used);
    const refused = (sent: Promise<unknown>, error: string) =>
      expect(sent).to.be.revertedWithCustomError(mesh.fleets, error);
    const scopes = ["grp:other"];
    await giveGrant(mesh, mesh.stranger.address, { scopes });
    await giveGrant(mesh, mesh.stranger.address, { expiry: BigInt(await time.latest()) + DAY });
    await time.increase(2n * DAY);
    await cancelGrant(mesh, 2n);
    await refused(transferFleet(mesh, 1n, 2n), "CancelledGrant");
    await refused(transferFleet(mesh, 1n, 3n, { scopes }), "ScopeNotGranted");
    await refused(transferFleet(mesh, 1n, 3n), "WrongGrantScopes");
    await refused(transferFleet(mesh, 1n, 3n, { scopes, policy: { ...POLICY, scopes } }), "WrongPolicy");
    await refused(transferFleet(mesh, 1n, 4n), "GrantExpired");
    await refused(transferFleet(mesh, 1n, 5n), "UnknownGrant");
    await refused(transferFleet(mesh, 3n, 1n), "UnknownFleet");
  });

  it("is not stopped by a thief's handover or by other decisions, and never undoes a later transfer", async () => {
    const mesh = await loadFixture(used);
    const { fleets, registrar } = mesh;
    await giveGrant(mesh, registrar.address);
    await fleets.connect(registrar).takeFleet(1, 3, SCOPES, POLICY);
    await fleets.connect(registrar).offerFleet(1, registrar);
    await transferFleet(mesh, 2n, 2n, { decisions: 0n });
    await transferFleet(mesh, 1n, 2n, { decisions: 0n });
    await expect(transferFleet(mesh, 1n, 3n, { decisions: 1n }))
      .to.be.revertedWithCustomError(fleets, "TransferOutdated")
      .withArgs(1n, 2n);
    await expect(fleets.connect(registrar).takeFleet(1, 3, SCOPES, POLICY)).to.be.revertedWithCustomError(
      fleets,
      "NotOffered",
    );
    await transferFleet(mesh, 1n, 3n, { decisions: 2n });
  });
});

describe("a handover", () => {
  it("needs the registrar's offer, and the other one's call with a grant of its own", async () => {
    const mesh = await loadFixture(used);
    const [own, other] = [mesh.fleets.connect(mesh.registrar), mesh.fleets.connect(mesh.stranger)];
    const refused = (sent: Promise<unknown>, error: string) => expect(sent).to.be.revertedWithCustomError(own, error);
    await refused(other.offerFleet(1, mesh.stranger), "NotRegistrar");
    await refused(own.takeFleet(1, 2, SCOPES, POLICY), "NotRegistrar");
    await own.offerFleet(1, mesh.stranger);
    await own.offerFleet(1, ZeroAddress);
    await refused(other.takeFleet(1, 2, SCOPES, POLICY), "NotOffered");
    await expect(own.offerFleet(1, mesh.stranger)).to.emit(own, "FleetOffered").withArgs(1n, mesh.stranger.address);
    await refused(other.takeFleet(2, 2, SCOPES, POLICY), "NotOffered");
    await refused(other.takeFleet(1, 1, SCOPES, POLICY), "NotRegistrar");
    await other.takeFleet(1, 2, SCOPES, POLICY);
    expect([await rightsOf(mesh, mesh.registrar), await rightsOf(mesh, mesh.stranger)]).to.deep.equal([[], ALL]);
    await refused(own.takeFleet(1, 1, SCOPES, POLICY), "NotOffered");
  });
});

describe("a move of the mesh", () => {
  for (const when of ["before", "after"]) {
    it(`keeps cancellations and transfers from ${when} the copy`, async () => {
      const mesh = await loadFixture(used);
      const early = when === "after" ? await prepare(mesh) : undefined;
      await cancelGrant(mesh, 1n);
      await transferFleet(mesh, 1n, 2n);
      const next = early ?? (await prepare(mesh));
      await next.groupKeys.takeOver();
      expect([await rightsOf(next, mesh.registrar), await rightsOf(next, mesh.stranger)]).to.deep.equal([[], ALL]);
      await expect(
        next.fleets.connect(mesh.registrar).appendBatch(2, word(12), 1_024, 1),
      ).to.be.revertedWithCustomError(next.fleets, "CancelledGrant");
      await transferFleet(next, 2n, 2n);
    });
  }

  it("keeps a handover that followed a transfer, and allows none meanwhile", async () => {
    const mesh = await loadFixture(used);
    await transferFleet(mesh, 1n, 2n);
    await mesh.fleets.connect(mesh.stranger).offerFleet(1, mesh.registrar);
    const fleets = mesh.fleets.connect(mesh.registrar);
    await fleets.takeFleet(1, 1, SCOPES, POLICY);
    await fleets.offerFleet(1, mesh.stranger);
    const next = await prepare(mesh);
    await expect(mesh.fleets.connect(mesh.stranger).takeFleet(1, 2, SCOPES, POLICY)).to.be.revertedWithCustomError(
      fleets,
      "MeshMoving",
    );
    await next.groupKeys.takeOver();
    expect((await next.fleets.fleetOf(1)).grantId).to.equal(1n);
  });

  it("copies the replacement of a removed member, and not that member, although it is in office", async () => {
    const mesh = await loadFixture(used);
    const lost = (mesh.members[3] as Signer).address;
    await removeValidator(mesh, lost, mesh.stranger.address);
    const { registry } = await move(mesh);
    expect([await registry.candidateOf(word(4)), (await registry.validator(lost)).state]).to.deep.equal([
      mesh.stranger.address,
      0n,
    ]);
  });
});

describe("a removed validator", () => {
  it("is replaced under its operator, which its withdrawal does not free", async () => {
    const mesh = await loadFixture(used);
    const { registry, stranger } = mesh;
    const lost = mesh.members[4] as Signer;
    await expect(removeValidator(mesh, lost.address, stranger.address))
      .to.emit(registry, "ValidatorRemoved")
      .withArgs(lost.address, word(5))
      .and.to.emit(registry, "ValidatorAdmitted")
      .withArgs(stranger.address, word(5));
    const registration = await registrationOf(mesh, stranger.address, secretOf(200n), 0x2000n);
    await registry.connect(stranger).register(registration, { value: PARAMETERS.minimumStake });
    expect(await registry.eligibleAmong([lost, stranger])).to.equal(2n);
    await time.increase(PARAMETERS.unbondingSeconds);
    await expect(registry.connect(lost).withdraw()).to.changeEtherBalance(ethers, lost, PARAMETERS.minimumStake);
    expect(await registry.candidateOf(word(5))).to.equal(stranger.address);
  });

  it("answers for its seat with its stake", async () => {
    const mesh = await loadFixture(used);
    const lost = mesh.members[0] as Signer;
    await expect(removeValidator(mesh, lost.address)).to.emit(mesh.registry, "ExitStarted").withArgs(lost.address, 0n);
    await expect(mesh.registry.connect(lost).withdraw()).to.be.revertedWithCustomError(mesh.registry, "InOffice");
    expect(await mesh.registry.candidateOf(word(1))).to.equal(ZeroAddress);
  });

  it("may be only admitted, or exiting, and is removed once", async () => {
    const mesh = await loadFixture(used);
    const [exiting, admitted] = mesh.members.slice(5) as [Signer, Signer];
    await mesh.registry.connect(exiting).exit();
    await expect(removeValidator(mesh, exiting.address)).not.to.emit(mesh.registry, "ExitStarted");
    await removeValidator(mesh, admitted.address);
    await expect(register(mesh, 6)).to.be.revertedWithCustomError(mesh.registry, "WrongState");
    for (const account of [exiting.address, admitted.address, mesh.stranger.address, ZeroAddress]) {
      await expect(removeValidator(mesh, account, ZeroAddress, FAR + 1n))
        .to.be.revertedWithCustomError(mesh.registry, "NotCandidate")
        .withArgs(account);
    }
  });
});
