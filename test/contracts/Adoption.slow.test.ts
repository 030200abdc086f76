/** Moves of a mesh to other contracts: copied records, who can prevent a move, and which statements are valid where. */
import { expect } from "chai";
import { ZeroAddress, getBytes, hexlify, keccak256, toUtf8Bytes } from "ethers";

import { domainSeparator } from "../../src/base/statements/eip712.js";
import {
  DAY,
  FAR,
  PARAMETERS,
  ROOT_SECRET,
  SCOPES,
  type Genesis,
  type Mesh,
  type Signer,
  addressBytes,
  connection,
  deployMesh,
  genesisDigest,
  genesisOf,
  officeOf,
  openMesh,
  passProbation,
  postHead,
  rootSign,
  word,
} from "./mesh.js";
import {
  batchesOf,
  begin,
  confirm,
  deploySuccessor,
  install,
  move,
  nameSuccessor,
  prepare,
  register,
  reportTwoHeads,
  revoke,
  use,
} from "./move-fixture.js";
import { release1, release2 } from "./releases.js";
import { HOLDERS, POLICY, mapOf } from "./shard-map-fixture.js";

const { ethers, networkHelpers } = connection;
const { loadFixture, time } = networkHelpers;

async function oldMesh(): Promise<Mesh> {
  return use(await openMesh(connection, 1n, { deploy: release1(connection) }));
}

async function secondMesh(): Promise<Mesh> {
  return use(await openMesh(connection, 1n, { deploy: release2(connection) }));
}

async function newMesh(): Promise<Mesh> {
  return use(await openMesh(connection));
}

async function prepared(): Promise<{ from: Mesh; next: Mesh }> {
  const from = await oldMesh();
  return { from, next: await prepare(from) };
}

async function prepared2(): Promise<{ from: Mesh; next: Mesh }> {
  const from = await newMesh();
  return { from, next: await prepare(from) };
}

async function moved(): Promise<{ from: Mesh; next: Mesh }> {
  const from = await oldMesh();
  return { from, next: await move(from) };
}

/** A grant of `indexes` devices to the registrar, signed by the swarm. */
async function grantOf(mesh: Mesh, indexes = 1_000n) {
  const grant = {
    registrar: mesh.registrar.address,
    scopes: SCOPES,
    indexes,
    candidates: 0n,
    expiry: FAR,
    salt: word(1),
  };
  const scopesHash = keccak256(ethers.AbiCoder.defaultAbiCoder().encode(["string[]"], [SCOPES]));
  const { registrar, salt, indexes: count, candidates, expiry } = grant;
  const signature = await mesh.swarmSign(mesh.fleets, "Grant", {
    indexes: count,
    candidates,
    expiry,
    registrar: addressBytes(registrar),
    scopesHash: getBytes(scopesHash),
    salt: getBytes(salt),
  });
  return [grant, signature] as const;
}

describe("a mesh that moves to other contracts", () => {
  for (const [release, before] of [
    ["1", oldMesh],
    ["2", secondMesh],
    ["3", newMesh],
  ] as const) {
    it(`keeps committee, candidates, grants, devices, revocations and shard maps of release ${release}`, async () => {
      const from = await loadFixture(before);
      const office = await from.groupKeys.office();
      const next = await prepare(from);
      await expect(next.groupKeys.takeOver())
        .to.emit(next.groupKeys, "OfficeTaken")
        .and.to.emit(next.fleets, "AdoptionClosed")
        .withArgs(769n, 769n, 2n);

      const taken = await next.groupKeys.office();
      expect(taken.epoch).to.equal(office.epoch + 1n);
      for (const name of ["generation", "ceremony", "blsKey", "edKey", "verificationRoot", "committee"] as const) {
        expect(taken[name], name).to.deep.equal(office[name]);
      }
      expect(await next.anchor.meshId()).to.equal(from.meshId);
      expect(await next.anchor.start()).to.equal(await from.anchor.start());
      const { blockNumber, deployedIn, time: at } = await next.groupKeys.move();
      expect([blockNumber, at]).to.deep.equal([BigInt(await time.latestBlock()), BigInt(await time.latest())]);
      const deployment = await next.groupKeys.deploymentTransaction()?.wait();
      expect(deployedIn).to.equal(BigInt(deployment?.blockNumber ?? 0));

      expect([...(await next.registry.candidates())]).to.deep.equal([...(await from.registry.candidates())]);
      const { operator } = await next.registry.validator(next.members[7] as Signer);
      expect(operator).to.equal(word(8));
      expect([...(await next.fleets.grantOf(1))]).to.deep.equal([...(await from.fleets.grantOf(1))]);
      for (const fleet of [1, 2]) {
        expect([...(await next.fleets.fleetOf(fleet))]).to.deep.equal([...(await from.fleets.fleetOf(fleet))]);
      }
      expect(await batchesOf(next)).to.deep.equal(await batchesOf(from));
      expect(await next.revocations.effectiveRange(0, 4)).to.deep.equal([6n, 0n, 1n, 0n]);
      expect([await next.revocations.revoked(0), await next.revocations.held(0)]).to.deep.equal([2n, 4n]);
      expect(await next.revocations.latestHead()).to.deep.equal(await from.revocations.latestHead());
      for (const version of [2, 3]) {
        expect(await next.shards.mapOf(1, 0, version)).to.deep.equal(await from.shards.mapOf(1, 0, version));
      }
      expect(await next.shards.latestVersion(1, 0)).to.equal(3n);

      // The mesh continues: with a head, a revocation, devices, a map and a committee.
      await postHead(next, 4n);
      await revoke(next, [1], [1n]);
      await next.fleets.connect(next.registrar).appendBatch(2, word(12), 1_024, 1);
      const validFrom = BigInt(await time.latest());
      const terms = mapOf({ version: 4n, validFrom, validUntil: validFrom + 1_000n });
      await next.shards.connect(next.registrar).rotate(1, terms, HOLDERS);
      await install(next, officeOf(next, office.epoch + 2n));
      expect(await next.groupKeys.inProbation()).to.equal(true);
      await passProbation(next);
    });
  }

  it("keeps the domains that devices and members know, over two moves, and has its own for statements that change one contract", async () => {
    const first = await loadFixture(oldMesh);
    const second = await move(first);
    const third = await move(second);
    for (const part of ["anchor", "registry", "revocations"] as const) {
      for (const place of [second, third]) {
        expect(await place[part].domainSeparator()).to.equal(await first[part].domainSeparator());
        expect((await place[part].eip712Domain()).verifyingContract).to.equal(first[part].target);
      }
    }
    for (const part of ["fleets", "shards", "rotation", "ceremony"] as const) {
      const { chainId, meshId } = third;
      const domain = { chainId, meshId: getBytes(meshId), verifyingContract: addressBytes(third[part].target) };
      expect(await third[part].domainSeparator()).to.equal(hexlify(domainSeparator(domain)));
    }
    expect(await third.anchor.predecessor()).to.equal(second.anchor.target);
    expect([await second.anchor.release(), await third.anchor.release()]).to.deep.equal([5n, 5n]);
    expect((await third.groupKeys.office()).epoch).to.equal(3n);
  });

  describe("requires both keys", () => {
    it("copies nothing and takes no office before the swarm has named it, or if it named another", async () => {
      const from = await loadFixture(oldMesh);
      const [next, other] = [await deploySuccessor(from), await deploySuccessor(from)];
      await begin(next);
      const expectRefused = async () => {
        for (const [contract, sent] of [
          [next.registry, () => next.registry.adopt(1)],
          [next.fleets, () => next.fleets.adoptGrants(1)],
          [next.fleets, () => next.fleets.adoptBatches([])],
          [next.revocations, () => next.revocations.adopt(0, 1)],
          [next.revocations, () => next.revocations.revokeUncopied(1)],
          [next.registry, () => next.registry.adoptAgain([])],
          [next.shards, () => next.shards.adopt(1, [0])],
          [next.groupKeys, () => next.groupKeys.takeOver()],
        ] as const) {
          await expect(sent()).to.be.revertedWithCustomError(contract, "NotSuccessor");
        }
      };
      await expectRefused();
      await nameSuccessor(from, other);
      expect([await next.anchor.isSuccessor(), await other.anchor.isSuccessor()]).to.deep.equal([false, true]);
      await expectRefused();
      await expect(other.groupKeys.takeOver()).to.be.revertedWithCustomError(other.anchor, "GenesisMissing");
    });

    it("refuses a genesis that the root CA signed for another anchor of the mesh, whoever submits it first", async () => {
      const from = await loadFixture(newMesh);
      const [next, other] = [await deploySuccessor(from), await deploySuccessor(from)];
      const genesis = await genesisOf(next, {}, { members: [], registrars: [] });
      for (const signed of [from, other]) {
        const signature = rootSign(ROOT_SECRET, await genesisDigest(signed, genesis));
        await expect(
          next.anchor.connect(next.stranger).submitGenesis(genesis, ...signature),
        ).to.be.revertedWithCustomError(next.anchor, "InvalidRootSignature");
      }
      const signature = rootSign(ROOT_SECRET, await genesisDigest(next, genesis));
      await next.anchor.connect(next.stranger).submitGenesis(genesis, ...signature);
    });

    it("refuses a genesis that contradicts the existing mesh", async () => {
      const next = await deploySuccessor(await loadFixture(oldMesh));
      const empty = { members: [], registrars: [] };
      const cases: [Promise<Genesis>, string, unknown[]][] = [
        [genesisOf(next), "InvalidMemberCount", [8n, 0n, 0n]],
        [genesisOf(next, {}, { members: [] }), "InvalidParameter", ["registrars", 1n]],
        [genesisOf(next, { tickSeconds: 60 }, empty), "InvalidParameter", ["tickSeconds", 60n]],
        [genesisOf(next, { certificatePeriodSeconds: 5 }, empty), "InvalidParameter", ["certificatePeriodSeconds", 5n]],
      ];
      for (const [made, error, args] of cases) {
        const genesis = await made;
        const signature = rootSign(ROOT_SECRET, await genesisDigest(next, genesis));
        await expect(next.anchor.submitGenesis(genesis, ...signature))
          .to.be.revertedWithCustomError(next.anchor, error)
          .withArgs(...args);
      }
    });

    it("has as its predecessor an anchor of the same mesh with a genesis", async () => {
      const from = await loadFixture(newMesh);
      const notBegun = await deployMesh(connection);
      for (const predecessor of [from.stranger.address, from.registry.target, notBegun.anchor.target]) {
        const deployment = ethers.deployContract("TrustAnchor", [
          ...(await from.anchor.rootKey()),
          word(1),
          predecessor,
        ]);
        await expect(deployment).to.be.revertedWithCustomError(from.anchor, "InvalidPredecessor").withArgs(predecessor);
      }
      const other = ethers.deployContract("TrustAnchor", [...(await from.anchor.rootKey()), word(2), from.anchor]);
      await expect(other).to.be.revertedWithCustomError(from.anchor, "InvalidPredecessor");
    });
  });

  describe("cannot be prevented or manipulated", () => {
    it("moves once, when everything is copied and enough members of the committee have a stake", async () => {
      const from = await loadFixture(oldMesh);
      const next = await deploySuccessor(from);
      const { groupKeys, registry, fleets, revocations } = next;
      await begin(next);
      await nameSuccessor(from, next);
      const expectMissing = (contract: { target: unknown }, done: bigint, end: bigint) =>
        expect(groupKeys.takeOver())
          .to.be.revertedWithCustomError(registry, "AdoptionIncomplete")
          .withArgs(contract.target, done, end);
      await expect(groupKeys.takeOver()).to.be.revertedWithCustomError(groupKeys, "TooFewStaked").withArgs(0n, 3n);
      await registry.adopt(4);
      for (let i = 0; i < 3; i++) await register(next, i);
      await expectMissing(registry, 4n, 8n);
      await registry.adopt(100);
      await expectMissing(fleets, 0n, 1n);
      await fleets.adoptGrants(5);
      await expectMissing(fleets, 0n, 769n);
      const batches = await batchesOf(from);
      await fleets.adoptBatches(batches.slice(0, 2));
      await expectMissing(fleets, 513n, 769n);
      // The first two are skipped.
      await fleets.adoptBatches(batches);
      await expectMissing(revocations, 0n, 4n);
      await revocations.adopt(2, 2);
      await expectMissing(revocations, 0n, 4n);
      await revocations.adopt(0, 3);
      await expectMissing(revocations, 3n, 4n);
      await revocations.adopt(3, 1_000);
      expect([...(await revocations.adoption())]).to.deep.equal([4n, 4n]);
      await groupKeys.takeOver();

      await expect(groupKeys.takeOver()).to.be.revertedWithCustomError(registry, "MoveOver");
      for (const send of [() => registry.adopt(1), () => fleets.adoptGrants(1), () => fleets.adoptBatches([])]) {
        await expect(send()).to.be.revertedWithCustomError(registry, "MoveOver");
      }
    });

    it("copies only existing batches, unchanged and in order", async () => {
      const from = await loadFixture(oldMesh);
      const { fleets } = await (async () => {
        const next = await deploySuccessor(from);
        await begin(next);
        await nameSuccessor(from, next);
        return next;
      })();
      const [first, second, third] = await batchesOf(from);
      if (first === undefined || second === undefined || third === undefined)
        throw new Error("there are three batches");
      await expect(fleets.adoptBatches([first])).to.be.revertedWithCustomError(fleets, "BeyondAdoption");
      await fleets.adoptGrants(1);
      await expect(fleets.adoptBatches([second]))
        .to.be.revertedWithCustomError(fleets, "BaseMoved")
        .withArgs(512n, 0n);
      await expect(fleets.adoptBatches([{ ...first, count: 299n }])).to.be.revertedWithCustomError(
        fleets,
        "UnknownBatch",
      );
      await expect(fleets.adoptBatches([first, third])).to.be.revertedWithCustomError(fleets, "BaseMoved");
      await expect(fleets.adoptBatches([first, second, third, { ...third, base: 1_024n }]))
        .to.be.revertedWithCustomError(fleets, "BeyondAdoption")
        .withArgs(1_024n, 769n);
    });

    it("is not delayed by a tenant that continues to register devices, and assigns no index twice", async () => {
      const { from, next } = await loadFixture(prepared);
      const old = from.fleets.connect(from.registrar);
      await old.appendBatch(1, word(13), 1_024, 7);
      await old.registerFleet(1, SCOPES, POLICY, word(14), 1_280, 1);
      await expect(next.groupKeys.takeOver()).to.emit(next.fleets, "AdoptionClosed").withArgs(769n, 1_281n, 3n);

      expect(await next.fleets.batchHash(1, 2)).to.equal(word(0));
      await expect(next.fleets.connect(next.registrar).registerFleet(1, SCOPES, POLICY, word(14), 1_536, 1))
        .to.emit(next.fleets, "FleetRegistered")
        .withArgs(4n, 1n, (policy: unknown) => policy !== undefined);
      // Word 6 is of other devices at each place.
      await old.appendBatch(1, word(15), 1_536, 1);
      await revoke(from, [6], [1n]);
      await confirm(next, (member) => next.revocations.connect(member).adoptLate([{ word: 6, revoked: 1n, held: 1n }]));
      expect(await next.revocations.effective(6)).to.equal(0n);
    });

    it("moves to the successor that the swarm named last, until it has moved", async () => {
      const { from, next } = await loadFixture(prepared2);
      const other = await deploySuccessor(from);
      await nameSuccessor(from, other);
      await expect(next.groupKeys.takeOver()).to.be.revertedWithCustomError(next.registry, "NotSuccessor");
      const last = await move(from);
      expect(await from.anchor.hasMovedOn()).to.equal(true);
      await expect(nameSuccessor(from, other, FAR - 2n))
        .to.be.revertedWithCustomError(from.anchor, "SuccessorAlreadyNamed")
        .withArgs(last.anchor.target);
    });

    it("lets no account copy revocations, holds, shard maps or limits after the move", async () => {
      const { next } = await loadFixture(moved);
      for (const copy of [
        () => next.revocations.adopt(0, 4),
        () => next.shards.adopt(1, [0]),
        () => next.shards.adoptLimits(1, [], [3]),
      ]) {
        await expect(copy()).to.be.revertedWithCustomError(next.registry, "MoveOver");
      }
      expect(await next.fleets.trustsFormerRegistrars()).to.equal(false);
    });

    it("separates a tenant's shard maps from those of a fleet with the same number at the old contracts", async () => {
      const { from, next } = await loadFixture(moved);
      const old = from.fleets.connect(from.registrar);
      await old.registerFleet(1, SCOPES, POLICY, word(14), 1_024, 1);
      await next.fleets.connect(next.registrar).registerFleet(1, SCOPES, POLICY, word(15), 1_024, 1);
      expect([await from.fleets.fleetCount(), await next.fleets.fleetCount()]).to.deep.equal([3n, 3n]);
      const validFrom = BigInt(await time.latest());
      const terms = mapOf({ validFrom, validUntil: validFrom + 1_000n });
      await from.shards.connect(from.registrar).rotate(3, terms, HOLDERS);
      await from.shards.connect(from.registrar).limitScope(3, "grp:city", validFrom + 900n);

      const scope = keccak256(toUtf8Bytes("grp:city"));
      expect([await next.shards.latestVersion(3, 0), await next.shards.scopeLimit(3, scope)]).to.deep.equal([0n, 0n]);
      await next.shards.connect(next.registrar).rotate(3, terms, HOLDERS);
      // A fleet that was copied keeps its limits.
      expect(await next.shards.scopeLimit(1, scope))
        .to.equal(await from.shards.scopeLimit(1, scope))
        .and.not.to.equal(0n);
    });

    it("is not delayed by members that do not register again, as long as the others can sign", async () => {
      const { next } = await loadFixture(prepared);
      const staked = next.members.slice(0, 3) as Signer[];
      await next.registry.connect(staked[0] as Signer).exit();
      await expect(next.groupKeys.takeOver())
        .to.be.revertedWithCustomError(next.groupKeys, "TooFewStaked")
        .withArgs(2n, 3n);
      await register(next, 3);
      await next.groupKeys.takeOver();
    });

    it("permits no other changes while records are copied", async () => {
      const { next } = await loadFixture(prepared);
      const batch = { fleetId: 1, batch: 0, manifestRoot: word(9), base: 0, count: 300 };
      const { fleets, revocations, shards } = next;
      const by = next.registrar;
      for (const send of [
        () => fleets.connect(by).appendBatch(1, word(12), 1_024, 1),
        () => fleets.connect(by).registerFleet(1, SCOPES, POLICY, word(9), 1_024, 1),
        () => revocations.connect(by).hold(batch, [0], [1n]),
        () => revocations.connect(by).release(batch, [0], [4n]),
        () => shards.connect(by).rotate(1, mapOf({ version: 4n }), HOLDERS),
        () => shards.connect(by).invalidate(1, 0, 3),
      ]) {
        await expect(send()).to.be.revertedWithCustomError(fleets, "MovePending");
      }
    });

    it("accepts no other keys before the move, and only its group keys end the copying", async () => {
      const { from, next } = await loadFixture(prepared);
      expect([await next.groupKeys.generation(), await next.groupKeys.epoch()]).to.deep.equal([1n, 0n]);
      for (const generation of [1n, 2n]) {
        await expect(install(next, officeOf(next, 1n, generation))).to.be.revertedWithCustomError(
          next.registry,
          "MovePending",
        );
      }
      for (const contract of [next.registry, next.fleets, next.revocations]) {
        await expect(contract.closeAdoption()).to.be.revertedWithCustomError(contract, "WrongCaller");
      }
      // A new mesh has nothing to take over.
      const alone = await deployMesh(connection, 5n);
      await expect(alone.groupKeys.takeOver()).to.be.revertedWithCustomError(next.registry, "NotSuccessor");
      expect([...(await from.groupKeys.committee())]).to.have.length(4);
    });

    it("waits for the end of a probation, so that no failed committee takes over", async () => {
      const { from, next } = await loadFixture(prepared);
      await from.ceremony.install(officeOf(from, 2n));
      await expect(next.groupKeys.takeOver())
        .to.be.revertedWithCustomError(next.groupKeys, "PredecessorBusy")
        .withArgs(0n);
      await passProbation(from);
      await next.groupKeys.takeOver();
      expect(await next.groupKeys.epoch()).to.equal(3n);
    });

    it("copies holds, revocations and versions again if they changed", async () => {
      const { from, next } = await loadFixture(prepared);
      const batch = { fleetId: 1, batch: 0, manifestRoot: word(9), base: 0, count: 300 };
      await from.revocations.connect(from.registrar).hold(batch, [1], [8n]);
      await from.shards.connect(from.registrar).invalidate(1, 0, 3);
      await expect(next.revocations.adopt(0, 4))
        .to.emit(next.revocations, "Held")
        .withArgs(0n, ZeroAddress, `0x00000001${word(8).slice(2)}`);
      await next.shards.adopt(1, [0]);
      expect((await next.shards.mapOf(1, 0, 3)).invalidated).to.equal(true);

      await revoke(from, [0], [16n]);
      await expect(next.revocations.adopt(0, 4))
        .to.emit(next.revocations, "Revoked")
        .withArgs(word(0), 0n, `0x00000000${word(16).slice(2)}`);
      expect([await next.revocations.revoked(0), await next.revocations.held(0)]).to.deep.equal([18n, 4n]);
    });
  });

  describe("has statements that are valid at one place", () => {
    it("refuses a grant, admission, resize or successor that was signed for the previous contracts", async () => {
      const { from, next } = await loadFixture(moved);
      const [grant, granted] = await grantOf(from);
      await expect(next.fleets.giveGrant(grant, granted)).to.be.revertedWithCustomError(
        next.fleets,
        "InvalidSwarmSignature",
      );
      const admission = { account: addressBytes(from.stranger.address), operator: getBytes(word(50)), expiry: FAR };
      const admitted = await from.swarmSign(from.registry, "Admission", admission);
      await expect(next.registry.admit(from.stranger, word(50), FAR, admitted)).to.be.revertedWithCustomError(
        next.registry,
        "InvalidSwarmSignature",
      );
      const other = { chainId: 10n, anchor: from.stranger.address, meshId: from.meshId, expiry: FAR };
      const values = { ...other, anchor: addressBytes(other.anchor), meshId: getBytes(other.meshId) };
      const named = await from.swarmSign(from.anchor, "Successor", values);
      await expect(next.anchor.nameSuccessor(other, named)).to.be.revertedWithCustomError(
        next.anchor,
        "InvalidSwarmSignature",
      );
    });

    it("accepts its grant even if another account submitted it to the previous contracts", async () => {
      const { from, next } = await loadFixture(moved);
      const [grant, signature] = await grantOf(next);
      await expect(from.fleets.connect(from.stranger).giveGrant(grant, signature)).to.be.revertedWithCustomError(
        from.fleets,
        "InvalidSwarmSignature",
      );
      await next.fleets.giveGrant(grant, signature);
      expect(await next.fleets.grantCount()).to.equal(2n);
    });

    it("revokes a device even if the statement was used at the previous contracts", async () => {
      const { from, next } = await loadFixture(moved);
      await revoke(from, [0], [32n]);
      await revoke(next, [0], [32n]);
      expect(await next.revocations.revoked(0)).to.equal(34n);
    });

    it("keeps the root CA's certificate of the keys", async () => {
      const from = await loadFixture(oldMesh);
      const certificate = toUtf8Bytes("certificate");
      const certificateHash = keccak256(certificate);
      const certify = async (mesh: Mesh) => {
        const values = { generation: 1n, certificateHash: getBytes(certificateHash) };
        const digest = await mesh.digest(mesh.anchor, "KeyCertification", values);
        return mesh.anchor.certifyKeys(1, certificate, ...rootSign(ROOT_SECRET, digest));
      };
      await certify(from);
      const next = await move(from);
      expect(await next.anchor.certificateHash(1)).to.equal(certificateHash);
      await certify(next);
    });
  });

  describe("leaves the stakes at the previous contracts", () => {
    it("which members can withdraw once the successor has taken office, also those of the committee", async () => {
      const from = await loadFixture(newMesh);
      const member = from.members[0] as Signer;
      const registry = from.registry.connect(member);
      const next = await prepare(from);
      expect(await from.groupKeys.isBound(member)).to.equal(true);
      await next.groupKeys.takeOver();
      expect([await from.groupKeys.isBound(member), await next.groupKeys.isBound(member)]).to.deep.equal([false, true]);
      await registry.exit();
      await time.increase(DAY + 1n);
      await expect(registry.withdraw()).to.changeEtherBalance(ethers, member, PARAMETERS.minimumStake);
    });

    it("which stay bonded if the successor is not a contract or is on another chain", async () => {
      for (const chainId of [undefined, 10n]) {
        const from = await loadFixture(newMesh);
        const next = {
          chainId: chainId ?? from.chainId,
          anchor: from.stranger.address,
          meshId: from.meshId,
          expiry: FAR,
        };
        const values = { ...next, anchor: addressBytes(next.anchor), meshId: getBytes(next.meshId) };
        await from.anchor.nameSuccessor(next, await from.swarmSign(from.anchor, "Successor", values));
        expect(await from.groupKeys.isBound(from.members[0] as Signer)).to.equal(true);
        expect(await from.groupKeys.isBound(from.stranger)).to.equal(false);
      }
    });

    it("but keeps jail terms", async () => {
      const from = await loadFixture(oldMesh);
      await reportTwoHeads(from, 5, 2n);
      const { jailedUntil } = await from.registry.validator(from.members[5] as Signer);
      const next = await move(from);
      await register(next, 5);
      expect((await next.registry.validator(next.members[5] as Signer)).jailedUntil).to.equal(jailedUntil);
      expect(await next.registry.eligibleAmong([next.members[5] as Signer])).to.equal(0n);
      await time.increaseTo(jailedUntil);
      await next.registry.connect(next.members[5]).unjail();
      expect(await next.registry.eligibleAmong([next.members[5] as Signer])).to.equal(1n);
    });
  });
});
