import { expect } from "chai";
import { hexlify, sha256 } from "ethers";

import { append, deployLog, headOf, loggedBatch, signBatch, withLog } from "./attestation-log-fixture.js";
import { install, move, use } from "./move-fixture.js";
import { DAY, connection, deployMesh, gasOf, officeOf, openMesh, secretOf, word } from "./mesh.js";
import { ALL_RELEASES, release1 } from "./releases.js";

const { ethers, networkHelpers } = connection;
const { loadFixture } = networkHelpers;

/** A complete transaction for a batch of 1,024 records: 250 gas for each. The number of records does not change it. */
const BATCH_CEILING = 256_000n;
/** The first batch pays for storage. */
const FIRST_BATCH_CEILING = 300_000n;
const POLICY = "0x821901";

const fixture = () => withLog(connection);

describe("AttestationLog", () => {
  it("links each batch of attestation records to the previous one's hash and block", async () => {
    const { mesh, log } = await loadFixture(fixture);
    expect([...(await log.head())]).to.deep.equal([0n, 0n, 0n, word(0)]);
    const head = hexlify(await headOf(mesh, log, loggedBatch()));
    await expect(append(mesh, log, loggedBatch()))
      .to.emit(log, "RecordsAppended")
      .withArgs(1n, head, word(1), 3n, word(5), 7n, 0n);
    const block = BigInt(await ethers.provider.getBlockNumber());
    expect([...(await log.head())]).to.deep.equal([1n, block, 3n, head]);

    const second = loggedBatch({ number: 2n, previousHead: head, root: word(2), records: 2n ** 32n - 1n });
    const next = hexlify(await headOf(mesh, log, second));
    await expect(append(mesh, log, second))
      .to.emit(log, "RecordsAppended")
      .withArgs(2n, next, word(2), 2n ** 32n - 1n, word(5), 7n, block);
    expect([...(await log.head())]).to.deep.equal([2n, block + 1n, 2n ** 32n + 2n, next]);
  });

  it("accepts only one of two signed batches with the same number", async () => {
    const { mesh, log } = await loadFixture(fixture);
    await append(mesh, log, loggedBatch());
    await expect(append(mesh, log, loggedBatch({ root: word(2) })))
      .to.be.revertedWithCustomError(log, "WrongNumber")
      .withArgs(1n, 2n);
    const other = hexlify(await headOf(mesh, log, loggedBatch({ root: word(2) })));
    await expect(append(mesh, log, loggedBatch({ number: 2n, previousHead: other })))
      .to.be.revertedWithCustomError(log, "WrongHead")
      .withArgs(other, (await log.head()).digest);
  });

  it("accepts only a batch that the committee signed for this log and mesh", async () => {
    const { mesh, log } = await loadFixture(fixture);
    const batch = loggedBatch();
    const refused = async (sent: ReturnType<typeof append>, what: string) =>
      expect(sent, what).to.be.revertedWithCustomError(log, "InvalidSwarmSignature");
    await refused(append(mesh, log, loggedBatch({ root: word(3) }), batch), "another root");
    await refused(append(mesh, log, loggedBatch({ records: 4n }), batch), "another count");
    await refused(append(mesh, log, loggedBatch({ deadlines: word(6) }), batch), "other deadlines");
    await refused(append(mesh, log, loggedBatch({ policyBlock: 8n }), batch), "another block");
    await refused(append(mesh, log, batch, loggedBatch({ previousHead: word(9) })), "another history");
    const elsewhere = await signBatch(mesh, await deployLog(mesh), batch);
    await refused(log.append(1, word(0), word(1), 3, word(5), 7, elsewhere), "another log");
    const otherMesh = await openMesh(connection, 2n);
    const byOthers = await signBatch(otherMesh, await deployLog(otherMesh), batch);
    await refused(log.append(1, word(0), word(1), 3, word(5), 7, byOthers), "another mesh");
    await append(mesh, log, batch);
  });

  it("refuses an empty batch of attestation records", async () => {
    const { mesh, log } = await loadFixture(fixture);
    for (const rest of [{ root: word(0) }, { records: 0n }]) {
      await expect(append(mesh, log, loggedBatch(rest))).to.be.revertedWithCustomError(log, "EmptyBatch");
    }
  });

  it("appends a batch within the gas ceiling, whatever its number of records", async () => {
    const { mesh, log } = await loadFixture(fixture);
    const root = sha256("0x00");
    const first = loggedBatch({ root, records: 1_024n });
    expect(await gasOf(append(mesh, log, first))).to.be.lessThan(FIRST_BATCH_CEILING);
    let previousHead = hexlify(await headOf(mesh, log, first));
    for (const [i, records] of [1_024n, 2n ** 32n - 1n].entries()) {
      const batch = loggedBatch({ number: BigInt(i + 2), previousHead, root, records, deadlines: sha256(word(i)) });
      expect(await gasOf(append(mesh, log, batch))).to.be.lessThan(BATCH_CEILING);
      previousHead = hexlify(await headOf(mesh, log, batch));
    }
  });

  describe("policies", () => {
    it("lets a registrar set and remove its fleet's appraisal policy", async () => {
      const { mesh, log } = await loadFixture(fixture);
      const own = log.connect(mesh.registrar);
      expect([...(await log.policyOf(1))]).to.deep.equal([0n, 0n, 0n, word(0)]);
      const time = (await networkHelpers.time.latest()) + 10;
      await networkHelpers.time.setNextBlockTimestamp(time);
      await expect(own.changePolicy(1, POLICY))
        .to.emit(log, "PolicyChanged")
        .withArgs(1n, 1n, 1n, sha256(POLICY), time, 0n, POLICY);
      const block = BigInt(await ethers.provider.getBlockNumber());
      expect([...(await log.policyOf(1))]).to.deep.equal([1n, block, 1n, sha256(POLICY)]);
      await networkHelpers.time.setNextBlockTimestamp(time + 10);
      await expect(own.changePolicy(1, "0x"))
        .to.emit(log, "PolicyChanged")
        .withArgs(1n, 2n, 0n, word(0), time + 10, block, "0x");
      expect([...(await log.policyOf(1))]).to.deep.equal([2n, block + 1n, 0n, word(0)]);
    });

    it("refuses an appraisal policy from another account, for an unknown fleet, or above 64 KiB", async () => {
      const { mesh, log } = await loadFixture(fixture);
      await expect(log.connect(mesh.stranger).changePolicy(1, POLICY))
        .to.be.revertedWithCustomError(log, "NotRegistrar")
        .withArgs(mesh.stranger.address, mesh.registrar.address);
      const own = log.connect(mesh.registrar);
      for (const fleetId of [0n, 2n, 2n ** 64n - 1n]) {
        await expect(own.changePolicy(fleetId, POLICY))
          .to.be.revertedWithCustomError(log, "UnknownFleet")
          .withArgs(fleetId);
      }
      await expect(own.changePolicy(1, new Uint8Array(65_537)))
        .to.be.revertedWithCustomError(log, "PolicyTooLong")
        .withArgs(65_537n);
      await own.changePolicy(1, new Uint8Array(65_536).fill(255));
    });
  });

  for (const [release, deployer] of ALL_RELEASES.slice(1)) {
    it(`keeps an attestation log of release ${release} in use when the mesh moves to new contracts`, async () => {
      const deploy = deployer(connection);
      const mesh = await use(await openMesh(connection, 1n, { deploy }));
      const log = await deploy("AttestationLog", [mesh.anchor]);
      await append(mesh, log, loggedBatch());
      await log.connect(mesh.registrar).changePolicy(1, POLICY);
      const next = await move(mesh);
      // The next generation of keys, and new fleets, exist only there.
      await install(next, officeOf(next, (await next.groupKeys.epoch()) + 1n, 2n, secretOf(99n)));
      const second = loggedBatch({ number: 2n, previousHead: (await log.head()).digest });
      await expect(append(mesh, log, second)).to.be.revertedWithCustomError(log, "InvalidSwarmSignature");
      await log.connect(mesh.registrar).changePolicy(1, "0x");
      expect((await log.policyOf(1)).version).to.equal(2n);
    });
  }

  it("adds an attestation log to a mesh with contracts of the first release", async () => {
    const mesh = await openMesh(connection, BigInt(DAY), { deploy: release1(connection) });
    const log = await deployLog(mesh);
    await append(mesh, log, loggedBatch());
    await expect(log.connect(mesh.registrar).changePolicy(1, POLICY)).to.be.revertedWithCustomError(
      log,
      "UnknownFleet",
    );
  });

  it("refuses attestation batches before the mesh has a committee", async () => {
    const mesh = await deployMesh(connection);
    const log = await deployLog(mesh);
    await expect(append(mesh, log, loggedBatch())).to.revert(ethers);
  });
});
