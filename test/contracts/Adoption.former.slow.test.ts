/** The contracts that a mesh has left still obey retired keys and former registrars. */
import { expect } from "chai";
import { getBytes, id, keccak256 } from "ethers";

import {
  FAR,
  GROUP_SECRET,
  type Mesh,
  PARAMETERS,
  ROOT_SECRET,
  SCOPES,
  type Signer,
  blsSign,
  connection,
  officeOf,
  openMesh,
  rootSign,
  secretOf,
  word,
} from "./mesh.js";
import {
  FIRST_BATCH,
  begin,
  deploySuccessor,
  install,
  move,
  nameSuccessor,
  prepare,
  register,
  removeValidator,
  reportTwoHeads,
  revoke,
  use,
} from "./move-fixture.js";
import { newest, release4 } from "./releases.js";
import { saveTransactionTime } from "./savings.js";
import { HOLDERS, POLICY, mapOf } from "./shard-map-fixture.js";

const { ethers, networkHelpers } = connection;
const RANKS = [0, 1, 2];

/** Has `log` registered as the attestation log by the first group keys. */
async function follow(mesh: Mesh, log: Signer): Promise<void> {
  const digest = await mesh.digest(log, "AttestedValidators", { fleetId: 1, decision: 1, expiry: FAR });
  await mesh.rotation.connect(log).followAttestations(1, 1, FAR, blsSign(GROUP_SECRET, digest));
}

async function certify(mesh: Mesh, certificate: string): Promise<void> {
  const values = { generation: 1, certificateHash: getBytes(keccak256(certificate)) };
  const digest = await mesh.digest(mesh.anchor, "KeyCertification", values);
  await mesh.anchor.certifyKeys(1, certificate, ...rootSign(ROOT_SECRET, digest));
}

/** Has the stranger admitted as the gateway with index 3. @param first the contracts in whose domain that is signed */
async function admitGateway(mesh: Mesh, first = mesh, expiry = FAR) {
  const values = { account: getBytes(mesh.stranger.address), index: 3, expiry };
  const signature = await first.swarmSign(first.registry, "DeviceAdmission", values);
  return mesh.registry.connect(mesh.stranger).admitDevice(FIRST_BATCH, 3, expiry, signature);
}

/** Disables the group keys in the name of the recovery. */
async function declareStolen({ groupKeys }: Mesh): Promise<void> {
  const recovery = await groupKeys.recovery();
  await networkHelpers.setBalance(recovery, 10n ** 20n);
  await groupKeys.connect(await ethers.getImpersonatedSigner(recovery)).disableKeys();
}

/** Reads every view whose counterpart the test changes at the former contracts. */
async function answersOf({ anchor, registry, rotation, revocations, shards, members }: Mesh) {
  return Promise.all([
    anchor.certificateHash(1),
    registry.eligibleAmong(members),
    rotation.attestations(),
    ...RANKS.map(async (rank) => (await rotation.currentWeightOf(rank)).weight),
    revocations.effective(0),
    shards.latestVersion(1, 4),
    shards.scopeLimit(1, id("geo:u33")),
    shards.deviceLimit(1, 3),
    shards.statusAt(1, 0, 3, 0),
  ]);
}

for (const [release, deployer] of [
  [4, release4],
  [5, newest],
] as const) {
  describe(`contracts of release ${release} that a mesh has left`, () => {
    saveTransactionTime();

    const used = async (): Promise<Mesh> => use(await openMesh(connection, 1n, { deploy: deployer(connection) }));

    it("give retired group keys, the root key and a former registrar no say at the new contracts", async () => {
      const from = await networkHelpers.loadFixture(used);
      await certify(from, "0x3001");
      const next = await move(from);
      await install(next, officeOf(next, 3n, 2n, secretOf(77n)));
      const before = await answersOf(next);
      expect(before[0]).to.equal(keccak256("0x3001"));

      await follow(from, from.stranger);
      await removeValidator(from, (from.members[0] as Signer).address);
      await reportTwoHeads(from, 1, 2n);
      await revoke(from, [0], [1n << 9n]);
      await certify(from, "0x3002");
      const validFrom = BigInt(await networkHelpers.time.latest());
      const shards = from.shards.connect(from.registrar);
      await shards.rotateDevice(FIRST_BATCH, 3, mapOf({ validFrom, validUntil: validFrom + 1_000n }), HOLDERS);
      await shards.limitScope(1, "geo:u33", validFrom + 100n);
      await shards.limitDevice(FIRST_BATCH, 3, validFrom + 100n);
      await shards.invalidate(1, 0, 3);
      await from.revocations.connect(from.registrar).hold(FIRST_BATCH, [0], [1n << 10n]);
      await expect(next.registry.adoptAgain(next.members)).to.be.revertedWithCustomError(next.registry, "MoveOver");

      expect(await answersOf(next)).to.deep.equal(before);
      await expect(next.rotation.refresh(RANKS)).to.emit(next.rotation, "WeightChanged");
    });

    for (const [when, close] of [
      ["once the keys are declared stolen", declareStolen],
      ["twice the unbonding time after the move", () => networkHelpers.time.increase(2 * PARAMETERS.unbondingSeconds)],
    ] as const) {
      it(`pass nothing on through the seats of a thief of the keys ${when}`, async () => {
        const from = await networkHelpers.loadFixture(used);
        const next = await move(from);
        await close(next);
        await revoke(from, [0], [1n << 9n]);
        const member = next.members[0] as Signer;
        const map = { fleetId: 1, subject: 0, version: 3, validUntil: 0, graceSeconds: 0, invalidated: true };
        for (const call of [
          () => next.revocations.connect(member).adoptLate([{ word: 0, revoked: 1n << 9n, held: 0n }]),
          () => next.shards.connect(member).adoptLate([map]),
        ]) {
          await expect(call()).to.be.revertedWithCustomError(next.revocations, "ConfirmationsClosed");
        }
      });
    }

    it("leave a gateway no second use of its admission", async () => {
      const from = await networkHelpers.loadFixture(used);
      const next = await prepare(from);
      await admitGateway(from);
      await next.groupKeys.takeOver();
      await expect(admitGateway(next, from)).to.be.revertedWithCustomError(next.registry, "StatementUsed");
      await expect(admitGateway(next, from, FAR - 1n)).to.emit(next.registry, "ValidatorAdmitted");
    });

    it("pass on no device and no gateway for which the copied grant has not paid", async () => {
      const from = await openMesh(connection, 1n, { deploy: deployer(connection) });
      const next = await deploySuccessor(from);
      await begin(next);
      await nameSuccessor(from, next);
      await next.fleets.adoptGrants(1);
      await from.fleets.connect(from.registrar).registerFleet(1, SCOPES, POLICY, word(9), 0, 300);
      await admitGateway(from);
      await next.fleets.adoptGrants(1);
      await expect(next.fleets.adoptBatches([FIRST_BATCH])).to.be.revertedWithCustomError(
        next.fleets,
        "BeyondAdoption",
      );
      await next.registry.adopt(1_000);
      for (const i of [0, 1, 2]) await register(next, i);
      await next.groupKeys.takeOver();
      expect([...(await next.registry.candidates())]).not.to.include(from.stranger.address);
      expect([...(await next.revocations.effectiveRange(0, 2))]).to.deep.equal([2n ** 256n - 1n, 2n ** 44n - 1n]);

      // The gap in the indexes does not prevent the next move.
      const last = await deploySuccessor(next);
      await begin(last);
      await nameSuccessor(next, last);
      await last.fleets.adoptGrants(1);
      await last.fleets.adoptBatches([]);
      await last.registry.adopt(1_000);
      await last.revocations.adopt(0, 2);
      for (const i of [0, 1, 2]) await register(last, i);
      await last.groupKeys.takeOver();
    });

    it("pass on the attestation log that they had at the move", async () => {
      const from = await networkHelpers.loadFixture(used);
      await follow(from, from.registrar);
      const next = await move(from);
      await follow(from, from.stranger);
      expect(await next.rotation.attestations()).to.equal(from.registrar.address);
    });

    it("pass on the scores that they had at the move, also the lowest", async () => {
      const from = await networkHelpers.loadFixture(used);
      const former = await from.rotation.reputation();
      // Writes a record of one credited epoch, as a settled round would; `_records` is in slot 1.
      const credit = (account: Signer, score: bigint) => {
        const slot = keccak256(ethers.AbiCoder.defaultAbiCoder().encode(["address", "uint256"], [account.address, 1]));
        return networkHelpers.setStorageAt(former, slot, (1n << 8n) | score);
      };
      const accounts = [0, 1, 5].map((i) => from.members[i]) as [Signer, Signer, Signer];
      await credit(accounts[0], 0n);
      await credit(accounts[2], 13n);
      const reputation = await ethers.getContractAt("Reputation", await (await move(from)).rotation.reputation());
      await credit(accounts[1], 15n);
      expect(await Promise.all(accounts.map((account) => reputation.scoreOf(account)))).to.deep.equal([0n, 8n, 13n]);
    });
  });
}
