/** The contracts that a mesh has left still obey retired keys and former registrars. */
import { expect } from "chai";
import { getBytes, id, keccak256 } from "ethers";

import {
  FAR,
  GROUP_SECRET,
  type Mesh,
  ROOT_SECRET,
  type Signer,
  blsSign,
  connection,
  officeOf,
  openMesh,
  rootSign,
  secretOf,
} from "./mesh.js";
import { FIRST_BATCH, install, move, removeValidator, reportTwoHeads, revoke, use } from "./move-fixture.js";
import { newest, release4 } from "./releases.js";
import { HOLDERS, mapOf } from "./shard-map-fixture.js";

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
      await next.registry.adoptAgain(next.members);

      expect(await answersOf(next)).to.deep.equal(before);
      await expect(next.rotation.refresh(RANKS)).to.emit(next.rotation, "WeightChanged");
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
