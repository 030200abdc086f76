/** Deadlines that any account enforces, with proofs by the code of members. */
import { expect } from "chai";
import { hexlify, solidityPacked } from "ethers";

import { ENFORCED_AT_ONCE, enforceCall } from "../../src/attestation/ledger/attestation-holds.js";
import { DeadlineTable, type Heartbeat, passedIn } from "../../src/attestation/core/attestation-deadlines.js";
import { numbers } from "../fuzz-inputs.js";
import { enforce, fullTable, logDeadlines, withLog } from "./attestation-log-fixture.js";
import { FAR, connection, gasOf } from "./mesh.js";
import { BATCH } from "./shard-map-fixture.js";

const { networkHelpers } = connection;
const { loadFixture, time } = networkHelpers;

const POLICY = "0x821901";
/** A complete transaction that holds devices of one word, all of which have a deadline. */
const WORD_CEILING = 120_000n;
const TRANSACTION_CEILING = 3_000_000n;

async function fixture() {
  const { mesh, log } = await withLog(connection);
  await log.connect(mesh.registrar).changePolicy(1, POLICY);
  return { mesh, log, now: await time.latest() };
}

const beat = (index: number, issued: number, deadline: number, term = 1): Heartbeat => ({
  index,
  fleetId: 1,
  term,
  issued,
  deadline,
});
const entries = (word: number, mask: bigint): string => solidityPacked(["uint32", "uint256"], [word, mask]);

describe("holds of the AttestationLog", () => {
  it("lets anyone put a device on hold from the second of its attestation deadline", async () => {
    const { mesh, log, now } = await loadFixture(fixture);
    const table = new DeadlineTable().after([
      beat(3, now, now + 100),
      beat(4, now, now + 900),
      beat(299, now, now + 900),
    ]);
    await logDeadlines(mesh, log, table);
    await time.setNextBlockTimestamp(now + 99);
    await expect(enforce(mesh, log, table)).to.be.revertedWithCustomError(log, "NothingToEnforce");
    await time.setNextBlockTimestamp(now + 100);
    await expect(enforce(mesh, log, table))
      .to.emit(log, "AttestationHeld")
      .withArgs(entries(0, 1n << 3n));
    expect([await log.isHeld(3), await log.isHeld(4), await log.isHeld(5)]).to.deep.equal([true, false, false]);
    expect(await log.isHeld(2n ** 40n + 3n), "an index whose word has more than 32 bits").to.equal(false);
    await expect(enforce(mesh, log, table)).to.be.revertedWithCustomError(log, "NothingToEnforce");
  });

  it("lifts only the attestation hold, not the registrar's, after a passing record", async () => {
    const { mesh, log, now } = await loadFixture(fixture);
    const failed = new DeadlineTable().after([beat(3, now, now)]);
    await logDeadlines(mesh, log, failed);
    await enforce(mesh, log, failed);
    const own = mesh.revocations.connect(mesh.registrar);
    await own.release(BATCH, [0], [8n]);
    expect(await log.isHeld(3), "after a release by the registrar").to.equal(true);
    await own.hold(BATCH, [0], [8n]);

    const repaired = failed.after([beat(3, now + 1, now + 900)]);
    await logDeadlines(mesh, log, repaired);
    await expect(enforce(mesh, log, repaired))
      .to.emit(log, "AttestationReleased")
      .withArgs(entries(0, 8n));
    expect([await log.isHeld(3), await mesh.revocations.isRevoked(3)]).to.deep.equal([false, true]);
    await expect(enforce(mesh, log, failed))
      .to.be.revertedWithCustomError(log, "WrongDeadlines")
      .withArgs(0, hexlify(repaired.root));
  });

  it("lifts attestation holds for good when the fleet's policy is removed", async () => {
    const { mesh, log, now } = await loadFixture(fixture);
    const table = new DeadlineTable().after([beat(3, now, now)]);
    await logDeadlines(mesh, log, table);
    const own = log.connect(mesh.registrar);
    await own.changePolicy(1, "0x821902");
    await expect(enforce(mesh, log, table), "after a change").to.emit(log, "AttestationHeld");
    await own.changePolicy(1, "0x");
    await expect(enforce(mesh, log, table)).to.emit(log, "AttestationReleased");
    await own.changePolicy(1, POLICY);
    await expect(enforce(mesh, log, table)).to.be.revertedWithCustomError(log, "NothingToEnforce");
  });

  it("enforces only attestation deadlines that are proven under the committee's signed root", async () => {
    const { mesh, log, now } = await loadFixture(fixture);
    const table = new DeadlineTable().after([3, 256, 512].map((index) => beat(index, now, now + 900)));
    await logDeadlines(mesh, log, table);
    const call = log.interface.decodeFunctionData("enforce", enforceCall(table, [{ word: table.words[1] as never }]));
    const { word, fleetId, term, deadlines, issuedHash, position, words, path } = call[0][0];
    const proof = { word, fleetId, term, deadlines: [...deadlines], issuedHash, position, words, path: [...path] };
    const earlier = proof.deadlines.with(0, 1n << 224n);
    for (const change of [{ word: 0 }, { fleetId: 2 }, { term: 2 }, { position: 0 }, { deadlines: earlier }]) {
      await expect(log.enforce([{ ...proof, ...change }])).to.be.revertedWithCustomError(log, "WrongDeadlines");
    }
    await expect(log.enforce([{ ...proof, path: [] }])).to.be.revertedWithCustomError(log, "InvalidPathLength");
    await expect(log.enforce([proof])).to.be.revertedWithCustomError(log, "NothingToEnforce");
    await expect(log.enforce([])).to.be.revertedWithCustomError(log, "NothingToEnforce");
    await expect(log.enforce(Array.from({ length: 65 }, () => proof)))
      .to.be.revertedWithCustomError(log, "TooManyProofs")
      .withArgs(65);
  });

  it("holds the same devices that members compute, for random deadlines", async () => {
    const { mesh, log, now } = await loadFixture(fixture);
    const below = numbers(22);
    const indexes = [0, 255, ...Array.from({ length: 700 }, () => below(5 * 256))];
    const table = new DeadlineTable().after(indexes.map((index) => beat(index, 1, now - 500 + below(1_000))));
    await logDeadlines(mesh, log, table);
    // A deadline that passed between the estimate and the block would need more gas.
    await time.setNextBlockTimestamp((await time.latest()) + 1);
    await enforce(mesh, log, table);
    for (const word of table.words) expect(await log.held(word.word)).to.equal(passedIn(word, await time.latest()));
  });

  it("enforces attestation deadlines within the gas ceilings", async () => {
    const { mesh, log, now } = await loadFixture(fixture);
    const table = fullTable(ENFORCED_AT_ONCE + 1, now);
    await logDeadlines(mesh, log, table);
    expect(await gasOf(enforce(mesh, log, table, table.words.slice(0, 1)))).to.be.below(WORD_CEILING);
    expect(await gasOf(enforce(mesh, log, table, table.words.slice(1)))).to.be.below(TRANSACTION_CEILING);
  });
});

describe("the AttestationLog's decision on attested validators", () => {
  it("requires attested validators only on a new committee decision for a fleet with a policy", async () => {
    const { mesh, log } = await loadFixture(fixture);
    const sign = (fleetId: number, decision: number) =>
      mesh.swarmSign(log, "AttestedValidators", { fleetId, decision, expiry: FAR });
    const decide = async (fleetId: number, signature: ReturnType<typeof sign>) =>
      log.connect(mesh.stranger).requireAttestedValidators(fleetId, FAR, await signature);
    await expect(decide(2, sign(2, 1)))
      .to.be.revertedWithCustomError(log, "NoAppraisalPolicy")
      .withArgs(2);
    await expect(decide(1, sign(0, 1))).to.be.revertedWithCustomError(log, "InvalidSwarmSignature");
    await expect(decide(1, sign(1, 1)))
      .to.emit(log, "ValidatorFleetChanged")
      .withArgs(1);
    await expect(decide(0, sign(0, 1)), "an earlier decision").to.be.revertedWithCustomError(
      log,
      "InvalidSwarmSignature",
    );
    expect(await log.validatorFleet()).to.equal(1n);
    await decide(0, sign(0, 2));
    expect([await log.validatorFleet(), await log.decisions()]).to.deep.equal([0n, 2n]);
  });
});
