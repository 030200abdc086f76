/** Copies the records of a mesh to the contracts to which it moves, like `mesh migrate`. */
import { expect } from "chai";
import { getAddress, getBytes, id } from "ethers";

import { TransactionSender } from "../../../src/ledger/sender.js";
import { type MeshLedger, assertNotMoving, openMeshLedger, withLedger } from "../../../src/committee/client/ledger.js";
import { type Adoption, adoptAll, adoptLate, adoptionOf } from "../../../src/operator/mesh/adoption.js";
import { expectEnoughMembers, migrateMesh } from "../../../src/operator/mesh/migration.js";
import type { OperatorFolder } from "../../../src/operator/mesh/operator-folder.js";
import { whyOutdated } from "../../../src/operator/mesh/successor-review.js";
import { CANCELLATION } from "../../../src/operator/proposals/kinds/cancellation.js";
import { REKEY } from "../../../src/operator/proposals/kinds/rekey.js";
import { DAY, FAR, ROOT_SECRET, SCOPES, type Mesh, officeOf, passProbation, word } from "../../contracts/mesh.js";
import {
  FIRST_BATCH,
  batchesOf,
  deploySuccessor,
  install,
  nameSuccessor,
  register,
  removeValidator,
  reportTwoHeads,
  revoke,
} from "../../contracts/move-fixture.js";
import { type Deployer, release1, release2, release4 } from "../../contracts/releases.js";
import { HOLDERS, POLICY, mapOf } from "../../contracts/shard-map-fixture.js";
import { type MovingMesh, movingMesh, walletOf } from "../../ledger/support/moving-mesh.js";
import { newestVersion } from "../../../src/shards/client/registrar/newest-version.js";
import { ShardMapState } from "../../../src/shards/ledger/shard-map-state.js";
import { RECENT_BLOCKS } from "../../../src/ledger/node-history.js";

let moving: MovingMesh;
let from: Mesh;
let next: Mesh;
let ledger: MeshLedger;
let adoption: Adoption;
let said: string[];

/** Gives each test of the suite the mesh right after the naming, and an account without a role to copy with. */
function withMove(former: Deployer, successor?: Deployer): void {
  before(async () => {
    moving = await movingMesh(former, successor);
    ({ from, next } = moving);
  });
  after(() => moving.close());
  beforeEach(async () => {
    await moving.reset();
    ledger = await openMeshLedger(moving.file);
    const addresses = ledger.places.next?.addresses;
    if (addresses === undefined) throw new Error("the ledger names no successor");
    const sender = new TransactionSender({ endpoint: ledger.endpoint, wallet: walletOf(10), pollMs: 20 });
    said = [];
    adoption = adoptionOf(ledger, addresses, sender, { say: (text) => void said.push(text), Shards: ShardMapState });
  });
  afterEach(() => {
    adoption.sender.close();
    ledger.close();
  });
}

async function takeOver(): Promise<void> {
  for (let i = 0; i < 3; i++) await register(next, i);
  await next.groupKeys.takeOver();
}

/** Runs the command as the account that deployed the next contracts; their naming needs no validators any more. */
function migrate(): ReturnType<typeof migrateMesh> {
  const operator = { wallet: walletOf(0), meshFile: async () => moving.file } as unknown as OperatorFolder;
  return migrateMesh(operator, { proposalPath: "", waitSeconds: 1, say: adoption.say, Shards: ShardMapState });
}

describe("the records of a mesh that moves", () => {
  withMove(release1);

  it("are copied by any account until the contracts have all, and not twice", async () => {
    expect(() => assertNotMoving(ledger))
      .to.throw(/is moving to other contracts/)
      .with.property("code", "mesh-moving");
    await adoptAll(adoption);
    expect([...(await next.registry.candidates())]).to.deep.equal([...(await from.registry.candidates())]);
    expect(await next.fleets.nextIndex()).to.equal(await from.fleets.nextIndex());
    expect([...(await next.revocations.effectiveRange(0, 4))]).to.deep.equal([6n, 0n, 1n, 0n]);
    expect((await next.shards.mapOf(1, 0, 3)).terms.version).to.equal(3n);
    const copied = ["candidates", "grants", "batches", "revocations", "shard", "limits"];
    expect(said.map((line) => line.split(" ")[0])).to.deep.equal(copied);
    await adoptAll(adoption);
    expect(said).to.have.length(copied.length);
  });

  it("are copied again if they have changed, also the revocation of a device that is held", async () => {
    await adoptAll(adoption);
    await revoke(from, [0, 3], [1n << 2n, 1n]);
    await from.shards.connect(from.registrar).replaceHolders(1, 0, 3, "0x80");
    await reportTwoHeads(from, 5, 2n);
    await adoptAll(adoption);
    expect([await next.revocations.revoked(0), await next.revocations.revoked(3)]).to.deep.equal([6n, 1n]);
    expect(await next.shards.mapOf(1, 0, 3)).to.deep.equal(await from.shards.mapOf(1, 0, 3));
    expect((await next.registry.validator(walletOf(5))).jailedUntil).not.to.equal(0n);
    expect((await adoption.late.differences()).calls).to.deep.equal([]);
  });

  it("are copied and compared without the events of old blocks", async () => {
    const age = () => from.on.networkHelpers.mine(RECENT_BLOCKS + 1, { interval: 0 });
    await age();
    await adoptAll(adoption);
    expect((await next.shards.mapOf(1, 0, 3)).terms.version).to.equal(3n);
    await revoke(from, [3], [1n]);
    await reportTwoHeads(from, 5, 2n);
    await age();
    await adoptAll(adoption);
    expect(await next.revocations.revoked(3)).to.equal(1n);
    expect((await next.registry.validator(walletOf(5))).jailedUntil).not.to.equal(0n);
  });

  it("do not include a fleet that was registered late: its shard map stops nothing, and its devices are revoked", async () => {
    await adoptAll(adoption);
    await from.fleets.connect(from.registrar).registerFleet(1, SCOPES, POLICY, word(14), 1_024, 300);
    const validFrom = BigInt(await from.on.networkHelpers.time.latest());
    await from.shards.connect(from.registrar).rotate(3, mapOf({ validFrom, validUntil: validFrom + DAY }), HOLDERS);
    await adoptAll(adoption);
    await takeOver();
    expect([await next.revocations.isRevoked(1_323), await next.revocations.isRevoked(1_324)]).to.deep.equal([
      true,
      false,
    ]);
  });

  it("include limits of shards, also from old blocks", async () => {
    const until = (await from.on.networkHelpers.time.latest()) + 9_000;
    await from.shards.connect(from.registrar).limitDevice(FIRST_BATCH, 7, until);
    await from.on.networkHelpers.mine(RECENT_BLOCKS + 1, { interval: 0 });
    await adoptAll(adoption);
    await from.shards.connect(from.registrar).limitDevice(FIRST_BATCH, 8, until);
    await adoptAll(adoption);
    await takeOver();
    const limits = ({ shards }: Mesh) =>
      Promise.all([shards.deviceLimit(1, 7), shards.deviceLimit(1, 8), shards.scopeLimit(1, id("grp:city"))]);
    expect(await limits(next)).to.deep.equal(await limits(from));
    expect(await limits(next)).not.to.include(0n);
  });
});

describe("the records of a mesh that moves from contracts of release 4", () => {
  withMove(release4);

  it("include a removal after the first copy", async () => {
    await adoptAll(adoption);
    await removeValidator(from, walletOf(5).address);
    await adoptAll(adoption);
    expect((await next.registry.validator(walletOf(5))).operator).to.equal(word(0));
    expect((await adoption.late.differences()).calls).to.deep.equal([]);
  });

  it("are reported as lost if the move missed the removal of a candidate, until that is repeated", async () => {
    const accounts = Array.from({ length: 60 }, (_, i) => getAddress(id(`candidate ${i}`).slice(0, 42)));
    for (const account of accounts) {
      const values = { account: getBytes(account), operator: getBytes(id(account)), expiry: FAR };
      await from.registry.admit(account, id(account), FAR, await from.swarmSign(from.registry, "Admission", values));
    }
    const [compared, missed, later] = [0, 58, 59].map((i) => accounts[i]) as [string, string, string];
    await adoptAll(adoption);
    for (const account of [compared, missed]) await removeValidator(from, account);
    await takeOver();
    await removeValidator(from, later);
    expect((await adoptLate(adoption)).lost).to.deep.equal([
      `the removal of ${missed} was not copied: the founder proposes \`mesh remove --account ${missed}\` again`,
    ]);
    await removeValidator(next, missed);
    expect((await adoptLate(adoption)).lost).to.deep.equal([]);
  });

  it("are not used by a program if the successor is named again after the move was given up", async () => {
    await adoptAll(adoption);
    await nameSuccessor(from, { anchor: from.stranger });
    await nameSuccessor(from, next, FAR - 1n);
    const named = await withLedger(moving.file, async ({ places }) => places.next);
    expect([named?.addresses, named?.obstacle?.reason]).to.deep.equal([
      undefined,
      "it has the copies of a move that was given up",
    ]);
  });

  it("go to no contracts that an account has bound to an earlier naming, even without a copy", async () => {
    const addresses = ledger.places.next?.addresses ?? expect.fail("no successor");
    await next.anchor.permitCopy();
    await nameSuccessor(from, { anchor: from.stranger });
    expect(await withLedger(moving.file, (now) => whyOutdated(now, addresses))).to.contain("was given up");
  });

  it("are reported as missing if they changed just before the move, and ignored if they changed after it", async () => {
    await adoptAll(adoption);
    await from.revocations.connect(from.registrar).hold(FIRST_BATCH, [0], [1n << 5n]);
    await from.shards.connect(from.registrar).invalidate(1, 0, 3);
    await takeOver();
    await from.revocations.connect(from.registrar).hold(FIRST_BATCH, [0], [1n << 6n]);
    const missing = ["the hold of devices 5", "the invalidation of version 3 of the shard map of fleet 1"];
    expect(await adoptLate(adoption)).to.deep.equal({ words: 0, lost: [], missing });

    await next.revocations.connect(next.registrar).hold(FIRST_BATCH, [0], [1n << 5n]);
    await next.shards.connect(next.registrar).invalidate(1, 0, 3);
    expect((await adoptLate(adoption)).missing).to.deep.equal([]);
  });

  it("include the committee's revocation after the move, unless its keys are retired", async () => {
    await adoptAll(adoption);
    await takeOver();
    await revoke(from, [0], [1n << 9n]);
    await adoptLate(adoption);
    expect(await next.revocations.isRevoked(9)).to.equal(true);
    await install(next, officeOf(next, 3n, 2n, ROOT_SECRET));
    await revoke(from, [0], [1n << 10n]);
    expect(await adoption.late.differences()).to.deep.equal({ isMoved: true, calls: [], unconfirmed: [], lost: [] });
  });

  it("are reported as lost if a revocation after the move has expired", async () => {
    await adoptAll(adoption);
    await takeOver();
    await revoke(from, [0], [1n << 9n]);
    await from.on.networkHelpers.time.increaseTo(FAR);
    expect(String((await adoptLate(adoption)).lost)).to.contain("`revoke --device index:9`");
  });

  it("continue the numbering of a shard map that was not copied", async () => {
    await next.registry.adopt(1_000);
    await next.fleets.adoptGrants(1_000);
    await next.fleets.adoptBatches(await batchesOf(from));
    await next.revocations.adopt(0, 1_000);
    await takeOver();
    const validFrom = BigInt(await from.on.networkHelpers.time.latest());
    const terms = mapOf({ version: 4n, validFrom, validUntil: validFrom + DAY });
    await from.shards.connect(from.registrar).rotate(1, terms, HOLDERS);
    expect(await withLedger(moving.file, (moved) => newestVersion(moved, 1))).to.equal(3);
  });
});

describe("the records of a mesh that moved to contracts of release 4", () => {
  withMove(release1, release4);

  it("are copied after the move if they restrict, once, and as long as the group keys are the same", async () => {
    await adoptAll(adoption);
    await takeOver();
    expect(await adoptLate(adoption)).to.deep.equal({ words: 0, lost: [], missing: [] });
    await revoke(from, [0], [1n << 9n]);
    await from.revocations.connect(from.registrar).hold(FIRST_BATCH, [1], [1n]);
    await from.shards.connect(from.registrar).invalidate(1, 0, 3);
    expect(await adoptLate(adoption)).to.deep.equal({ words: 2, lost: [], missing: [] });
    expect([await next.revocations.isRevoked(9), await next.revocations.isRevoked(256)]).to.deep.equal([true, true]);
    expect((await next.shards.mapOf(1, 0, 3)).invalidated).to.equal(true);

    await next.revocations.connect(next.registrar).release(FIRST_BATCH, [1], [1n]);
    expect((await adoption.late.differences()).calls).to.deep.equal([]);
    await install(next, officeOf(next, 3n, 2n, ROOT_SECRET));
    await revoke(from, [0], [1n << 10n]);
    expect((await adoption.late.differences()).calls).to.deep.equal([]);
  });
});

describe("the records of a mesh that moved to contracts of release 2", () => {
  withMove(release1, release2);

  it("are reported if those contracts cannot copy them, until the registrar has repeated them", async () => {
    await adoptAll(adoption);
    await revoke(from, [0], [1n << 4n]);
    await from.revocations.connect(from.registrar).hold(FIRST_BATCH, [0], [0b11n << 5n]);
    await from.shards.connect(from.registrar).invalidate(1, 0, 3);
    await from.fleets.connect(from.registrar).appendBatch(1, word(13), 1_024, 7);
    await takeOver();
    // Copied, and then released: not lost.
    await next.revocations.connect(next.registrar).release(FIRST_BATCH, [0], [1n << 2n]);

    const { words, lost } = await adoptLate(adoption);
    expect([words, await next.revocations.isRevoked(4)]).to.deep.equal([1, true]);
    expect(lost).to.have.length(3);
    expect(said.filter((line) => line.startsWith("lost")).join("\n"))
      .to.contain("devices 1024 to 1030 were registered too late")
      .and.to.contain("`revoke --hold --device index:5 index:6`")
      .and.to.contain("the invalidation of version 3 of the shard map of fleet 1");

    await next.revocations.connect(next.registrar).hold(FIRST_BATCH, [0], [0b11n << 5n]);
    await next.shards.connect(next.registrar).invalidate(1, 0, 3);
    const again = adoptionOf(ledger, ledger.places.next?.addresses ?? ledger.addresses, adoption.sender, {
      ...adoption,
      Shards: ShardMapState,
    });
    expect((await adoptLate(again)).lost).to.deep.equal(lost.slice(0, 1));
  });

  it("are reported also after the group keys were replaced", async () => {
    await adoptAll(adoption);
    await from.revocations.connect(from.registrar).hold(FIRST_BATCH, [0], [1n << 5n]);
    await takeOver();
    await install(next, officeOf(next, 3n, 2n, ROOT_SECRET));
    // Whoever has the former keys can sign this: it is not copied, and hides no hold.
    await revoke(from, [0], [0b11n << 5n]);
    const { words, lost } = await adoptLate(adoption);
    expect(words).to.equal(0);
    expect(lost.join()).to.contain("`revoke --hold --device index:5`");
  });

  it("are complete for a move once a handover has replaced the members that exit", async () => {
    for (const i of [0, 1]) await from.registry.connect(from.members[i]).exit();
    await adoptAll(adoption);
    for (const i of [2, 3, 4, 5]) await register(next, i);
    expect(await migrate().catch((error: unknown) => error)).to.have.property("code", "migration-waits");
    const committee = from.members.slice(2, 6).map(({ address }) => address);
    await from.ceremony.install({ ...officeOf(from, 2n), committee });
    await passProbation(from);
    expect((await migrate()).to.release).to.equal(2);
  });
});

describe("mesh migrate", () => {
  withMove(release2);

  it("moves a mesh of release 2 with members that exit, and repeats a late revocation when it is run again", async () => {
    for (const i of [0, 1]) await from.registry.connect(from.members[i]).exit();
    await adoptAll(adoption);
    for (const i of [0, 1, 2, 3]) await register(next, i);
    await from.revocations.connect(from.registrar).hold(FIRST_BATCH, [0], [1n << 5n]);
    const moved = await migrate();
    expect([moved.from.release, moved.to.release, moved.late, moved.unregistered]).to.deep.equal([2, 5, 0, []]);
    const blockTag = (await next.groupKeys.move()).blockNumber;
    expect(await next.revocations.isRevoked(5, { blockTag })).to.equal(true);

    await revoke(from, [0], [1n << 9n]);
    expect(await migrate().catch((error: unknown) => error)).to.have.property("code", "nothing-to-migrate");
    expect(await next.revocations.isRevoked(9)).to.equal(true);
  });

  it("revokes a large batch that was registered too late only after the move, so that it delays nothing", async () => {
    await adoptAll(adoption);
    await from.fleets.connect(from.registrar).appendBatch(1, word(13), 1_024, 70 * 256);
    for (const i of [0, 1, 2, 3]) await register(next, i);
    await migrate();
    const blockTag = (await next.groupKeys.move()).blockNumber;
    const last = 1_024 + 70 * 256 - 1;
    expect(await next.revocations.isRevoked(last, { blockTag })).to.equal(false);
    expect(await next.revocations.isRevoked(last)).to.equal(true);
  });

  it("has no successor named while too few members would count there", async () => {
    await from.registry.connect(from.members[0]).exit();
    await reportTwoHeads(from, 1, 2n);
    await expectEnoughMembers(ledger);
    await reportTwoHeads(from, 2, 2n);
    const error = await expectEnoughMembers(ledger).catch((cause: unknown) => cause);
    expect(error).to.have.property("code", "committee-cannot-move");
    expect(String(error))
      .to.contain("requires 3 of the 4")
      .and.to.contain(`${walletOf(2).address} is jailed`);
  });

  it("does not stand in the way of a re-key, or of the cancellation of a recovery", async () => {
    const common = { meshId: word(1), chainId: from.chainId, ...ledger.addresses };
    const { sender } = adoption;
    const validators = undefined as never;
    // This mesh has no contract for recoveries.
    const recovery = { standing: async () => ({ number: 1n }) } as never;
    const requested = { ...ledger, contracts: { ...ledger.contracts, recovery } };
    // Proposals for another mesh are refused by the next check, before any validator is asked.
    for (const submit of [
      () => REKEY.submit(ledger, validators, sender, { ...common, generation: 2n, ceremony: 0n, expiry: FAR }),
      () => CANCELLATION.submit(requested, validators, sender, { ...common, number: 1n }),
    ]) {
      expect(await submit().catch((error: unknown) => error)).to.have.property("code", "wrong-mesh");
    }
  });

  it("stops no registration by a successor without a genesis", async () => {
    await nameSuccessor(from, await deploySuccessor(from));
    const now = await openMeshLedger(moving.file);
    now.close();
    expect(now.places.next).not.to.equal(undefined);
    expect(() => assertNotMoving(now)).not.to.throw();
  });
});
