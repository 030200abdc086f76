/** Changes at the former contracts of a mesh after its records were copied. */
import { expect } from "chai";
import { MaxUint256, getBytes, keccak256 } from "ethers";

import {
  DAY,
  FAR,
  type Mesh,
  type Signer,
  addressBytes,
  connection,
  deployMesh,
  gasOf,
  officeOf,
  openMesh,
  passProbation,
  word,
} from "./mesh.js";
import {
  FIRST_BATCH,
  adoptAll,
  begin,
  confirm,
  deploySuccessor,
  nameSuccessor,
  prepare,
  register,
  removeValidator,
  reportTwoHeads,
  revoke,
  use,
} from "./move-fixture.js";
import { ALL_RELEASES } from "./releases.js";
import { HOLDERS, mapOf } from "./shard-map-fixture.js";

const { ethers, networkHelpers } = connection;
const { loadFixture, time } = networkHelpers;

/** The tick that has just begun. */
async function currentTick({ anchor }: Mesh): Promise<bigint> {
  return (BigInt(await time.latest()) - (await anchor.start())) / (await anchor.parameters()).tickSeconds;
}

async function jailedUntil(mesh: Mesh, i: number): Promise<bigint> {
  return (await mesh.registry.validator(mesh.members[i] as Signer)).jailedUntil;
}

async function rotate({ shards, registrar }: Mesh, version: bigint, root = word(version)): Promise<void> {
  const validFrom = BigInt(await time.latest());
  await shards.connect(registrar).rotate(1, mapOf({ version, root, validFrom, validUntil: validFrom + DAY }), HOLDERS);
}

for (const [release, deployer] of ALL_RELEASES) {
  describe(`late changes at contracts of release ${release}, from which a mesh moves`, () => {
    const used = async (): Promise<Mesh> => use(await openMesh(connection, 1n, { deploy: deployer(connection) }));
    async function prepared(): Promise<{ from: Mesh; next: Mesh }> {
      const from = await loadFixture(used);
      return { from, next: await prepare(from) };
    }

    it("include exits of members in office, which are copied, unlike other candidates that exit", async () => {
      const from = await loadFixture(used);
      for (const i of [0, 1, 4]) await from.registry.connect(from.members[i]).exit();
      const next = await deploySuccessor(from);
      await begin(next);
      await nameSuccessor(from, next);
      await adoptAll(from, next);
      for (const i of [0, 1, 2, 3]) await register(next, i);
      await expect(register(next, 4)).to.be.revertedWithCustomError(next.registry, "WrongState");
      await next.groupKeys.takeOver();
      expect(await next.groupKeys.epoch()).to.equal(2n);
    });

    it("cannot be cut off by an account that has no part in the move", async () => {
      const from = await loadFixture(used);
      const [deployedBy, member] = [from.members[7], from.members[3]] as [Signer, Signer];
      const deploy = (name: string, args: unknown[]) => ethers.deployContract(name, args, deployedBy);
      const next = await prepare(from, await deployMesh(connection, 1n, { from, deploy: deploy as never }));
      for (const other of [next.stranger, next.registrar, next.members[4] as Signer]) {
        await expect(next.groupKeys.connect(other).takeOver())
          .to.be.revertedWithCustomError(next.groupKeys, "NotDeployerOrMember")
          .withArgs(other.address, deployedBy.address);
      }
      await next.groupKeys.connect(member).takeOver.staticCall();
      await expect(next.groupKeys.connect(deployedBy).takeOver()).to.emit(next.groupKeys, "OfficeTaken");
    });

    it("are copied after the move if they revoke or hold, and no copy undoes a release", async () => {
      const { from, next } = await loadFixture(prepared);
      await revoke(from, [0], [1n << 4n]);
      await from.revocations.connect(from.registrar).hold(FIRST_BATCH, [0], [1n << 5n]);
      await next.groupKeys.takeOver();
      await from.revocations.connect(from.registrar).release(FIRST_BATCH, [0], [1n << 5n]);
      const list = next.revocations;
      const copy = (held: bigint) =>
        confirm(next, (member) => list.connect(member).adoptLate([{ word: 0, revoked: 1n << 4n, held }]));
      await list.connect(next.registrar).release(FIRST_BATCH, [0], [1n << 2n]);
      await copy((1n << 2n) | (1n << 5n));
      expect([await list.revoked(0), await list.held(0)]).to.deep.equal([2n | (1n << 4n), 1n << 5n]);

      await list.connect(next.registrar).release(FIRST_BATCH, [0], [1n << 5n]);
      await expect(copy(1n << 5n)).not.to.emit(list, "Held");
    });

    it("are copied after the move only if t members confirm them, and revoke no more than the former list", async () => {
      const { from, next } = await loadFixture(prepared);
      await revoke(from, [0], [1n << 4n]);
      await next.groupKeys.takeOver();
      await revoke(from, [0], [1n << 6n]);
      const list = next.revocations;
      const change = { word: 0, revoked: (1n << 4n) | (1n << 7n), held: 0n };
      const by = (i: number, item = change) => list.connect(next.members[i]).adoptLate([item]);
      await expect(by(4)).to.be.revertedWithCustomError(list, "NotMember").withArgs(next.members[4]);
      await expect(by(0)).not.to.emit(list, "Revoked");
      await expect(by(0)).to.be.revertedWithCustomError(list, "NothingToConfirm");
      await expect(by(1, { ...change, revoked: 1n << 6n })).not.to.emit(list, "Revoked");
      const item = keccak256(
        ethers.AbiCoder.defaultAbiCoder().encode(["uint32", "uint256", "uint256"], Object.values(change)),
      );
      expect(await list.confirmations(item)).to.equal(1n << 1n);

      // Fewer than t members, here f + 1, put no device on hold.
      for (const i of [0, 1]) await expect(by(i, { ...change, held: MaxUint256 })).not.to.emit(list, "Held");
      await expect(by(2)).not.to.emit(list, "Revoked");
      await by(3);
      expect([await list.revoked(0), await list.held(0)]).to.deep.equal([2n | (1n << 4n), 1n << 2n]);
    });

    it("are copied after the move if they invalidate or shorten a copied shard map", async () => {
      const { from, next } = await loadFixture(prepared);
      const { validUntil, graceSeconds } = (await from.shards.mapOf(1, 0, 3)).terms;
      const former = from.shards.connect(from.registrar);
      await former.shorten(1, 0, 3, validUntil - 10n, graceSeconds - 1n);
      await former.invalidate(1, 0, 3);
      await next.groupKeys.takeOver();
      await next.shards.connect(next.registrar).shorten(1, 0, 3, validUntil - 20n, graceSeconds);
      // From here on a number means another version at each place.
      await rotate(next, 4n);
      await rotate(from, 4n, word(44));
      await former.invalidate(1, 0, 4);

      const { shards } = next;
      const copy = (version: number, grace: bigint) =>
        confirm(next, (member) =>
          shards
            .connect(member)
            .adoptLate([{ fleetId: 1, subject: 0, version, validUntil: 0, graceSeconds: grace, invalidated: true }]),
        );
      await copy(4, 0n);
      await expect(copy(3, 0n))
        .to.emit(shards, "MapInvalidated")
        .withArgs(1n, 0n, 3n)
        .and.to.emit(shards, "MapShortened")
        .withArgs(1n, 0n, 3n, validUntil - 20n, graceSeconds - 1n);
      expect((await shards.mapOf(1, 0, 3)).invalidated).to.equal(true);
      const own = await shards.mapOf(1, 0, 4);
      expect([own.terms.root, own.invalidated]).to.deep.equal([word(4), false]);
      expect((await (await copy(3, 1n)).wait())?.logs).to.deep.equal([]);
    });

    it("cannot block a limit on shards", async () => {
      const { from, next } = await loadFixture(prepared);
      await next.groupKeys.takeOver();
      const soon = (await time.latest()) + 100;
      for (const limit of [
        ({ shards, registrar }: Mesh, until: number) => shards.connect(registrar).limitScope(1, "geo:u33", until),
        ({ shards, registrar }: Mesh, until: number) => shards.connect(registrar).limitDevice(FIRST_BATCH, 3, until),
      ]) {
        await limit(from, soon);
        await limit(next, soon + 50);
        await expect(limit(next, soon + 60))
          .to.be.revertedWithCustomError(next.shards, "NotSooner")
          .withArgs(soon + 50);
      }
    });

    it("cannot block the first version of a shard map, even after another move", async () => {
      const { from, next } = await loadFixture(prepared);
      await next.groupKeys.takeOver();
      const validFrom = BigInt(await time.latest());
      const post = ({ shards, registrar }: Mesh, index: number, version: bigint) =>
        shards
          .connect(registrar)
          .rotateDevice(FIRST_BATCH, index, mapOf({ version, validFrom, validUntil: validFrom + DAY }), HOLDERS);
      for (const index of [3, 4]) for (const version of [1n, 2n]) await post(from, index, version);
      for (const version of [0n, 2n ** 31n + 1n]) {
        await expect(post(next, 3, version)).to.be.revertedWithCustomError(next.shards, "WrongVersion");
      }
      await post(next, 3, 1n);
      for (const version of [1n, 3n]) {
        await expect(post(next, 3, version))
          .to.be.revertedWithCustomError(next.shards, "WrongVersion")
          .withArgs(version, 2n);
      }

      const third = await prepare(next);
      await third.groupKeys.takeOver();
      await expect(post(third, 4, 3n)).to.emit(third.shards, "MapRotated");
    });

    it("end a copied version of a shard map that two newer ones have replaced", async () => {
      const { from, next } = await loadFixture(prepared);
      await rotate(from, 4n);
      await rotate(from, 5n);
      await from.shards.connect(from.registrar).invalidate(1, 0, 3);
      await next.shards.adopt(1, [0]);
      const states = await Promise.all([3, 4, 5].map((version) => next.shards.mapOf(1, 0, version)));
      expect(states.map(({ invalidated }) => invalidated)).to.deep.equal([true, false, false]);
    });

    it("include jail terms, which the move itself copies", async () => {
      const { from, next } = await loadFixture(prepared);
      for (const i of [3, 5]) await reportTwoHeads(from, i, 2n);
      await next.groupKeys.takeOver();
      for (const i of [3, 5]) {
        expect(await jailedUntil(next, i))
          .to.equal(await jailedUntil(from, i))
          .and.not.to.equal(0n);
      }

      const account = next.members[5] as Signer;
      await register(next, 5);
      expect(await next.registry.eligibleAmong([account])).to.equal(0n);
      await time.increaseTo(await jailedUntil(from, 5));
      await next.registry.connect(account).unjail();
      expect(await next.registry.eligibleAmong([account])).to.equal(1n);
    });

    it("give no protection from slashing by a copied jail term, and no term for a report after the move", async () => {
      const { from, next } = await loadFixture(prepared);
      await reportTwoHeads(from, 1, 2n);
      await register(next, 3);
      await next.groupKeys.takeOver();
      await time.increase(90);
      const tick = await currentTick(next);
      await expect(reportTwoHeads(next, 1, tick)).to.emit(next.registry, "Slashed");
      await expect(reportTwoHeads(next, 1, tick - 1n)).to.be.revertedWithCustomError(next.registry, "AlreadyJailed");

      await reportTwoHeads(from, 2, 2n);
      const copy = next.registry.adoptAgain([next.members[2] as Signer]);
      await expect(copy).to.be.revertedWithCustomError(next.registry, "MoveOver");
    });

    if (release >= 3) {
      it("include removals, which the move itself copies", async () => {
        const { from, next } = await loadFixture(prepared);
        await register(next, 5);
        const removed = [3, 5].map((i) => (from.members[i] as Signer).address);
        for (const account of removed) await removeValidator(from, account);
        await next.groupKeys.takeOver();
        await expect(register(next, 3)).to.be.revertedWithCustomError(next.registry, "WrongState");
        expect(await next.registry.eligibleAmong(removed)).to.equal(0n);
      });
    }

    it("include a new committee, whose members are copied if they were admitted late", async () => {
      const { from, next } = await loadFixture(prepared);
      const late = [from.stranger, from.registrar];
      for (const { address } of late) {
        const operator = keccak256(address);
        const values = { account: addressBytes(address), operator: getBytes(operator), expiry: FAR };
        await from.registry.admit(address, operator, FAR, await from.swarmSign(from.registry, "Admission", values));
      }
      await expect(next.registry.adoptAgain(late), "without a seat").not.to.emit(next.registry, "ValidatorAdmitted");
      const office = officeOf(from, 2n);
      const committee = [...office.committee, ...late.map(({ address }) => address)];
      await from.ceremony.install({ ...office, committee });
      await passProbation(from);

      await expect(next.registry.adoptAgain([from.stranger])).to.emit(next.registry, "ValidatorAdmitted");
      await register(next, 3);
      await expect(next.groupKeys.takeOver())
        .to.emit(next.registry, "ValidatorAdmitted")
        .withArgs(from.registrar.address, keccak256(from.registrar.address));
    });

    it("do not prevent further moves if they include new devices", async () => {
      let { from, next } = await loadFixture(prepared);
      // The first two gaps in the indexes are adjacent, and a batch precedes the third.
      for (const base of [1_024, 1_280, 1_792]) {
        if (base === 1_792) {
          await from.fleets.connect(from.registrar).appendBatch(1, word(20), 1_536, 1);
          next = await prepare(from);
        } else if (base === 1_280) next = await prepare(from);
        await from.fleets.connect(from.registrar).appendBatch(1, word(base), base, 5);
        await next.groupKeys.takeOver();
        from = next;
      }
      const last = await prepare(from);
      await last.groupKeys.takeOver();
      expect([...(await last.revocations.effectiveRange(4, 4))]).to.deep.equal([31n, 31n, 0n, 31n]);
      expect(await last.fleets.nextIndex()).to.equal(1_797n);
    });

    it("include new devices, which the move revokes, and any account those beyond its 64 words", async () => {
      const { from, next } = await loadFixture(prepared);
      const list = next.revocations.connect(next.stranger);
      const fleets = from.fleets.connect(from.registrar);
      await expect(list.revokeUncopied(10)).not.to.emit(list, "Revoked");
      await fleets.appendBatch(1, word(13), 1_024, 7);
      await list.revokeUncopied(10);
      const end = 1_280n + 66n * 256n + 3n;
      await fleets.appendBatch(1, word(14), 1_280, end - 1_280n);
      expect(await gasOf(next.groupKeys.takeOver())).to.be.below(3_000_000n);
      expect([...(await list.effectiveRange(3, 3))]).to.deep.equal([0n, 127n, MaxUint256]);
      expect([...(await list.uncopied())]).to.deep.equal([1_280n + 64n * 256n, end]);

      // The next indexes belong to other devices at each place.
      await fleets.appendBatch(1, word(15), end + 253n, 1);
      await next.fleets.connect(next.registrar).appendBatch(1, word(16), end + 253n, 1);
      await list.revokeUncopied(1_000);
      expect([...(await list.effectiveRange(70, 3))]).to.deep.equal([MaxUint256, 7n, 0n]);
      expect([...(await list.uncopied())]).to.deep.equal([end, end]);
    });
  });
}
