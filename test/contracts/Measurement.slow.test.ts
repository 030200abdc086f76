import { expect } from "chai";
import { AbiCoder, ZeroHash, getBytes, keccak256 } from "ethers";

import { sampleOf } from "../../src/committee/core/measurement-round.js";
import { candidateWeight } from "../../src/base/statements/weight.js";
import { packClasses as packed, unpackClasses as unpacked } from "../../src/base/statements/classes.js";
import { MINIMUM_OPEN_COMMITTEE, quorumOf } from "../../src/base/statements/quorum.js";
import {
  FAR,
  PARAMETERS,
  addressBytes,
  connection,
  deployMesh,
  gasOf,
  genesisOf,
  officeOf,
  opened,
  submit,
  word,
} from "./mesh.js";
import {
  EPOCH,
  SALT,
  commitmentOf,
  contractsOf,
  hold,
  member,
  type Measured,
  type View,
} from "./measurement-fixture.js";
import { move, use } from "./move-fixture.js";

const { ethers, networkHelpers } = connection;
const { loadFixture, takeSnapshot, time } = networkHelpers;

/** A commitment, a report, and the end of a round for eight candidates, by four members. */
const CEILING = { commit: 170_000n, reveal: 110_000n, settle: 200_000n };

const PHASE = { none: 0n, commit: 1n, reveal: 2n, settle: 3n, settled: 4n };
const POOL = 10n ** 18n;

async function measured() {
  return contractsOf(await opened());
}

function classes(count: number, value: number): number[] {
  return Array.from({ length: count }, () => value);
}

const ALL_GOOD: View = { qualities: [15, 15, 15, 15, 15, 15, 15, 15], participation: [15, 15, 15, 15] };

function all(view: View): Map<number, View> {
  return new Map([1, 2, 3, 4].map((seat) => [seat, view]));
}

async function qualities({ measurement }: Measured): Promise<number[]> {
  return Promise.all(Array.from({ length: 8 }, async (_, rank) => Number(await measurement.qualityOf(rank))));
}

describe("Measurement", () => {
  it("moves each class halfway to the median, within its gas limit, and each phase ends once all have acted", async () => {
    const fixture = await loadFixture(measured);
    const { mesh, measurement, committee } = fixture;
    const own = member(mesh, 1);
    const view = packed(ALL_GOOD.qualities);
    const part = packed(ALL_GOOD.participation);
    expect(
      await gasOf(measurement.connect(own).commitReport(EPOCH, commitmentOf(own.address, view, part))),
    ).to.be.at.most(CEILING.commit);
    for (const seat of [2, 3, 4]) {
      const { address } = member(mesh, seat);
      await measurement.connect(member(mesh, seat)).commitReport(EPOCH, commitmentOf(address, view, part));
    }
    for (const seat of [1, 2, 3, 4]) {
      const sent = measurement.connect(member(mesh, seat)).revealReport(EPOCH, view, part, SALT);
      expect(await gasOf(sent)).to.be.at.most(CEILING.reveal);
    }
    const sent = measurement.settle(EPOCH, committee);
    await expect(sent)
      .to.emit(measurement, "RoundSettled")
      .withArgs(EPOCH, 0b11110n, true, packed(classes(8, 8)), part);
    expect(await gasOf(sent)).to.be.at.most(CEILING.settle);
    expect(await qualities(fixture)).to.deep.equal(classes(8, 8));
  });

  it("counts every report, and no colluding minority moves a class beyond the honest reports", async () => {
    const honest: View = { qualities: [3, 4, 5, 6, 7, 8, 9, 10], participation: [10, 10, 10, 10] };
    for (const lie of [0, 15]) {
      const fixture = await loadFixture(measured);
      const liar: View = { qualities: classes(8, lie), participation: classes(4, lie) };
      await hold(fixture, all(honest).set(4, liar));
      const [, participation] = await fixture.measurement.participation(EPOCH);
      // From class 0, halfway up.
      expect(await qualities(fixture)).to.deep.equal(honest.qualities.map((value) => Math.floor((value + 1) / 2)));
      expect(unpacked(participation, 4)).to.deep.equal(honest.participation);
    }
  });

  it("ignores a member's report on itself", async () => {
    const fixture = await loadFixture(measured);
    const honest: View = { qualities: [2, 2, 2, 2, 2, 2, 2, 2], participation: [4, 4, 4, 4] };
    const vain: View = { qualities: [15, 2, 2, 2, 2, 2, 2, 2], participation: [15, 4, 4, 4] };
    await hold(fixture, all(honest).set(1, vain));
    expect((await qualities(fixture))[0]).to.equal(1);
  });

  it("is complete with f members unavailable, also by the median of the others' reports", async () => {
    const fixture = await loadFixture(measured);
    const { measurement } = fixture;
    const view: View = { qualities: [15, 13, 11, 9, 7, 5, 3, 1], participation: [15, 15, 15, 0] };
    await hold(fixture, new Map([1, 2, 3].map((seat) => [seat, view])));
    expect(await qualities(fixture)).to.deep.equal([8, 7, 6, 5, 4, 3, 2, 1]);
    expect(unpacked((await measurement.participation(EPOCH)).classes, 4)).to.deep.equal(view.participation);
  });

  it("changes no class, reputation or reward with fewer than n - f reports", async () => {
    const fixture = await loadFixture(measured);
    const { measurement, reputation, pool, committee } = fixture;
    await pool.payIn(1n, { value: POOL });
    await expect(hold(fixture, new Map([1, 2].map((seat) => [seat, ALL_GOOD]))))
      .to.emit(measurement, "RoundSettled")
      .withArgs(EPOCH, 0b110n, false, 0n, 0n);
    expect(await qualities(fixture)).to.deep.equal(classes(8, 0));
    expect((await measurement.participation(EPOCH)).isMeasured).to.equal(false);
    for (const call of [() => reputation.credit(EPOCH, committee), () => pool.allot(EPOCH, committee)]) {
      await expect(call()).to.be.revertedWithCustomError(reputation, "NotMeasured").withArgs(EPOCH);
    }
  });

  it("reserves a quarter of the epoch for probing, and reports when a round may begin", async () => {
    const mesh = await loadFixture(opened);
    const measurement = await ethers.getContractAt("Measurement", await mesh.rotation.measurement());
    const from = (await mesh.groupKeys.since()) + BigInt(PARAMETERS.epochSeconds / 4);
    const own = measurement.connect(member(mesh, 1));
    await time.setNextBlockTimestamp(from - 1n);
    await expect(own.commitReport(EPOCH, SALT))
      .to.be.revertedWithCustomError(measurement, "TooEarly")
      .withArgs(EPOCH, from);
    await time.setNextBlockTimestamp(from);
    await own.commitReport(EPOCH, SALT);
  });

  it("measures all of up to 64 candidates, and of more an aligned group of 64 that the new shares select", async () => {
    for (const [nonce, candidates] of [
      [4n, 64],
      [5n, 127],
    ] as const) {
      const mesh = await deployMesh(connection, nonce);
      const founders = mesh.members.map(({ address }) => address);
      const accounts = [
        ...founders,
        ...Array.from({ length: candidates }, (_, i) => `0x${word(0x10000 + i).slice(-40)}`),
      ];
      const members = accounts.slice(0, candidates).map((account, i) => ({ account, operator: word(i + 1) }));
      await submit(mesh, await genesisOf(mesh, {}, { members }));
      const measurement = await ethers.getContractAt("Measurement", await mesh.rotation.measurement());
      const foretold = measurement.sampleOf(EPOCH);
      await expect(foretold).to.be.revertedWithCustomError(measurement, "NotThisEpoch").withArgs(EPOCH, 0n);

      await mesh.ceremony.install(officeOf(mesh));
      const seed = AbiCoder.defaultAbiCoder().encode(["bytes32", "uint64"], [officeOf(mesh).verificationRoot, EPOCH]);
      const first = Number(BigInt(keccak256(seed)) % BigInt(Math.ceil(candidates / 64))) * 64;
      const sample = [first, Math.min(64, candidates - first)].map(BigInt);
      expect(await measurement.sampleOf(EPOCH)).to.deep.equal(sample);
      const offLedger = sampleOf(candidates, getBytes(officeOf(mesh).verificationRoot), EPOCH);
      expect([offLedger.first, offLedger.sampled].map(BigInt), "as members compute it").to.deep.equal(sample);
      await time.increase(PARAMETERS.epochSeconds / 4);
      await measurement.connect(member(mesh, 1)).commitReport(EPOCH, SALT);

      // Candidates that are admitted after the round began do not change the sample.
      const [account, operator] = [mesh.stranger.address, word(1_000)];
      const values = { account: addressBytes(account), operator: getBytes(operator), expiry: FAR };
      await mesh.registry.admit(account, operator, FAR, await mesh.swarmSign(mesh.registry, "Admission", values));
      expect(await measurement.sampleOf(EPOCH)).to.deep.equal(sample);
    }
  });

  it("keeps reports secret until all are committed: a commitment is valid only for its author, epoch and salt", async () => {
    const { mesh, measurement } = await loadFixture(measured);
    const [one, two] = [member(mesh, 1), member(mesh, 2)];
    const commitment = commitmentOf(one.address, 5n, 5n);
    await measurement.connect(one).commitReport(EPOCH, commitment);
    await measurement.connect(two).commitReport(EPOCH, commitment);
    await time.increase(PARAMETERS.phaseSeconds);
    await measurement.connect(one).revealReport(EPOCH, 5n, 5n, SALT);
    await expect(measurement.connect(two).revealReport(EPOCH, 5n, 5n, SALT))
      .to.be.revertedWithCustomError(measurement, "WrongReport")
      .withArgs(EPOCH, 2n, commitment);
    // This member has not committed to a report.
    await expect(measurement.connect(member(mesh, 3)).revealReport(EPOCH, 5n, 5n, SALT))
      .to.be.revertedWithCustomError(measurement, "WrongReport")
      .withArgs(EPOCH, 3n, ZeroHash);
  });

  it("refuses calls that are early, late, repeated, by other accounts or for another epoch, and names the expected value", async () => {
    const fixture = await loadFixture(measured);
    const { mesh, measurement, committee } = fixture;
    const own = measurement.connect(member(mesh, 1));
    const refused = (call: Promise<unknown>, error: string, ...args: unknown[]) =>
      expect(call)
        .to.be.revertedWithCustomError(measurement, error)
        .withArgs(...args);
    await refused(measurement.settle(EPOCH, committee), "WrongPhase", EPOCH, PHASE.none, PHASE.settle);
    await refused(own.revealReport(EPOCH, 1n, 1n, SALT), "WrongPhase", EPOCH, PHASE.none, PHASE.reveal);
    await refused(own.commitReport(2n, SALT), "NotThisEpoch", 2n, EPOCH);
    await refused(own.commitReport(0n, SALT), "NotThisEpoch", 0n, EPOCH);
    const { stranger } = mesh;
    await refused(measurement.connect(stranger).commitReport(EPOCH, SALT), "NotInOffice", stranger.address);
    await refused(measurement.connect(stranger).revealReport(EPOCH, 1n, 1n, SALT), "NotInOffice", stranger.address);

    await own.commitReport(EPOCH, commitmentOf(member(mesh, 1).address, 1n, 1n));
    await refused(own.commitReport(EPOCH, SALT), "AlreadyDone", EPOCH, 1n);
    await refused(own.revealReport(EPOCH, 1n, 1n, SALT), "WrongPhase", EPOCH, PHASE.commit, PHASE.reveal);
    await time.increase(PARAMETERS.phaseSeconds);
    const late = measurement.connect(member(mesh, 2)).commitReport(EPOCH, SALT);
    await refused(late, "WrongPhase", EPOCH, PHASE.reveal, PHASE.commit);
    await refused(measurement.settle(EPOCH, committee), "WrongPhase", EPOCH, PHASE.reveal, PHASE.settle);
    await own.revealReport(EPOCH, 1n, 1n, SALT);
    const hash = keccak256(AbiCoder.defaultAbiCoder().encode(["address[]"], [committee]));
    await refused(measurement.settle(EPOCH, committee.slice(1)), "WrongCommittee", EPOCH, hash);
    await measurement.settle(EPOCH, committee);
    await refused(measurement.settle(EPOCH, committee), "WrongPhase", EPOCH, PHASE.settled, PHASE.settle);
  });

  it("is settled also after the committee left office, until the next one's round begins and replaces its reports", async () => {
    const fixture = await loadFixture(measured);
    const { mesh, measurement, committee } = fixture;
    const own = measurement.connect(member(mesh, 1));
    await own.commitReport(EPOCH, commitmentOf(member(mesh, 1).address, 1n, 1n));
    await mesh.ceremony.install(officeOf(mesh, 2n));
    await expect(own.revealReport(EPOCH, 1n, 1n, SALT))
      .to.be.revertedWithCustomError(measurement, "NotThisEpoch")
      .withArgs(EPOCH, 2n);
    await time.increase(PARAMETERS.epochSeconds / 4);
    const snapshot = await takeSnapshot();
    await measurement.settle(EPOCH, committee);
    expect((await measurement.round(EPOCH)).settled).to.equal(true);

    await snapshot.restore();
    await own.commitReport(2n, SALT);
    await expect(measurement.settle(EPOCH, committee))
      .to.be.revertedWithCustomError(measurement, "WrongPhase")
      .withArgs(EPOCH, PHASE.none, PHASE.settle);
    // A report of the seat in the last epoch does not count in this one.
    await time.increase(3 * PARAMETERS.phaseSeconds);
    await measurement.settle(2n, committee);
    expect((await measurement.round(2n)).reports).to.equal(0n);
  });
});

describe("Reputation", () => {
  it("moves halfway to each epoch's participation, and keeps the members' history", async () => {
    const fixture = await loadFixture(measured);
    const { mesh, reputation, committee } = fixture;
    await expect(reputation.credit(EPOCH, committee))
      .to.be.revertedWithCustomError(reputation, "NotMeasured")
      .withArgs(EPOCH);
    await hold(fixture, all({ qualities: classes(8, 9), participation: [15, 8, 4, 0] }));
    const sent = reputation.credit(EPOCH, committee);
    for (const [i, [seen, score]] of [
      [15, 12],
      [8, 8],
      [4, 6],
      [0, 4],
    ].entries()) {
      await expect(sent).to.emit(reputation, "Credited").withArgs(committee[i], EPOCH, seen, score);
      expect(await reputation.recordOf(committee[i] as string)).to.deep.equal([score, 1, seen, EPOCH]);
    }
    expect(await reputation.scoreOf(mesh.stranger)).to.equal(8n);
    await expect(reputation.credit(EPOCH, committee))
      .to.be.revertedWithCustomError(reputation, "NotTheNext")
      .withArgs(EPOCH, EPOCH);
  });

  it("credits measured epochs in order, so that none is lost for its members", async () => {
    const fixture = await loadFixture(measured);
    const { mesh, reputation, pool, committee } = fixture;
    await pool.payIn(3n, { value: POOL });
    await hold(fixture, all(ALL_GOOD));
    await mesh.ceremony.install(officeOf(mesh, 2n));
    await time.increase(PARAMETERS.epochSeconds / 4);
    await hold(fixture, all(ALL_GOOD), 2n);
    for (const [contract, call] of [
      [reputation, "credit"],
      [pool, "allot"],
    ] as const) {
      const of = (epoch: bigint) => contract.getFunction(call)(epoch, committee);
      await expect(of(2n), call).to.be.revertedWithCustomError(fixture.measurement, "EarlierFirst").withArgs(2n, EPOCH);
      await of(EPOCH);
      await of(2n);
      expect(await contract.lastEpoch()).to.equal(2n);
    }
  });

  it("skips an epoch that was not credited while the next committee was in office", async () => {
    const fixture = await loadFixture(measured);
    const { mesh, reputation, committee } = fixture;
    await hold(fixture, all(ALL_GOOD));
    await mesh.ceremony.install(officeOf(mesh, 2n));
    await time.increase(PARAMETERS.epochSeconds / 4);
    await hold(fixture, all(ALL_GOOD), 2n);
    await mesh.ceremony.install(officeOf(mesh, 3n));
    await reputation.credit(2n, committee);
    expect((await reputation.recordOf(committee[0] as string)).epochs).to.equal(1n);
  });

  it("is kept if the mesh moves to other contracts", async () => {
    const from = await contractsOf(await use(await opened()));
    await hold(from, all({ qualities: classes(8, 9), participation: [15, 8, 4, 0] }));
    await from.reputation.credit(EPOCH, from.committee);
    const next = await contractsOf(await move(from.mesh));
    const scores = () => Promise.all(from.committee.map((account) => next.reputation.scoreOf(account)));
    expect(await scores()).to.deep.equal([12n, 8n, 6n, 4n]);
    const epoch = await next.mesh.groupKeys.epoch();
    await hold(next, all(ALL_GOOD), epoch);
    await next.reputation.credit(epoch, next.committee);
    expect(await scores()).to.deep.equal([14n, 12n, 11n, 10n]);
  });

  it("accepts only the committee of the epoch", async () => {
    const fixture = await loadFixture(measured);
    await hold(fixture, all(ALL_GOOD));
    await expect(fixture.reputation.credit(EPOCH, fixture.committee.toReversed())).to.be.revertedWithCustomError(
      fixture.reputation,
      "WrongCommittee",
    );
  });
});

describe("RewardPool", () => {
  it("pays members by their participation, and keeps the rest", async () => {
    const fixture = await loadFixture(measured);
    const { mesh, pool, committee } = fixture;
    await expect(pool.payIn(3n, { value: POOL }))
      .to.emit(pool, "PaidIn")
      .withArgs(mesh.members[0]?.address, 3n, POOL, POOL);
    await expect(pool.allot(EPOCH, committee)).to.be.revertedWithCustomError(pool, "NotMeasured").withArgs(EPOCH);
    await hold(fixture, all({ qualities: classes(8, 9), participation: [15, 15, 3, 0] }));
    await pool.allot(EPOCH, committee);
    const share = POOL / 100n / 4n;
    expect(await pool.owed(committee[0] as string)).to.equal(share);
    expect(await pool.owed(committee[2] as string)).to.equal(share / 5n);
    expect(await pool.owed(committee[3] as string)).to.equal(0n);
    expect(await pool.totalOwed()).to.equal(2n * share + share / 5n);
    expect(await pool.unallotted()).to.equal(POOL - 2n * share - share / 5n);
    await expect(pool.allot(EPOCH, committee)).to.be.revertedWithCustomError(pool, "NotTheNext");

    for (const epoch of [2n, 3n]) await mesh.ceremony.install(officeOf(mesh, epoch));
    await expect(pool.allot(2n, committee)).to.be.revertedWithCustomError(pool, "NotMeasured").withArgs(2n);
    const own = pool.connect(member(mesh, 1));
    await expect(own.claim()).to.changeEtherBalance(ethers, member(mesh, 1), share);
    await expect(own.claim()).to.be.revertedWithCustomError(pool, "NothingOwed").withArgs(member(mesh, 1).address);
    expect(await ethers.provider.getBalance(pool)).to.equal((await pool.unallotted()) + (await pool.totalOwed()));
  });

  it("does not pay an old epoch from later payments", async () => {
    const fixture = await loadFixture(measured);
    const { mesh, pool, committee } = fixture;
    await hold(fixture, all(ALL_GOOD));
    // The pool is empty, so the epoch can still be paid later.
    await pool.allot(EPOCH, committee);
    expect(await pool.lastEpoch()).to.equal(0n);
    for (const epoch of [2n, 3n]) await mesh.ceremony.install(officeOf(mesh, epoch));
    await pool.payIn(3n, { value: POOL });
    await expect(pool.allot(EPOCH, committee)).to.be.revertedWithCustomError(pool, "TooLate").withArgs(EPOCH, 3n);
  });

  it("refuses empty payments, and all payments in a mesh without rewards, which could never pay them out", async () => {
    const { pool } = await loadFixture(measured);
    await expect(pool.payIn(1n)).to.be.revertedWithCustomError(pool, "NothingPaid");
    const mesh = await deployMesh(connection, 3n);
    await submit(mesh, await genesisOf(mesh, { rewardBps: 0 }));
    const unmeasured = await deployMesh(connection, 4n);
    await submit(unmeasured, await genesisOf(unmeasured, { probesPerEpoch: 0 }));
    for (const without of [await contractsOf(mesh), await contractsOf(unmeasured)]) {
      for (const call of [
        () => without.pool.payIn(1n, { value: POOL }),
        () => without.pool.allot(EPOCH, without.committee),
      ]) {
        await expect(call()).to.be.revertedWithCustomError(pool, "RewardsOff");
      }
    }
  });
});

describe("the rules of measurement", () => {
  it("give the same weight on and off the ledger", async () => {
    const harness = await ethers.deployContract("MeasureHarness");
    expect(await harness.MINIMUM_OPEN_COMMITTEE()).to.equal(MINIMUM_OPEN_COMMITTEE);
    const minimumStake = 10n ** 18n;
    for (const stake of [0n, 1n, minimumStake / 2n, minimumStake, 3n * minimumStake + 7n, 500n * minimumStake]) {
      for (const [quality, reputation] of [
        [0, 0],
        [15, 15],
        [7, 8],
        [0, 15],
        [15, 0],
        [3, 11],
      ] as const) {
        const { weight } = candidateWeight({ stake, minimumStake, quality, reputation });
        expect(await harness.weightOf(stake, minimumStake, quality, reputation)).to.equal(weight);
      }
    }
    const best = candidateWeight({ stake: minimumStake, minimumStake, quality: 15, reputation: 15 });
    expect(best.weight).to.equal(1_000);
    expect(candidateWeight({ stake: minimumStake, minimumStake, quality: 0, reputation: 15 }).weight).to.equal(500);
    expect(() => candidateWeight({ stake: 1n, minimumStake, quality: 16, reputation: 0 })).to.throw(RangeError, "16");
    expect(() => candidateWeight({ stake: 1n, minimumStake: 0n, quality: 1, reputation: 0 })).to.throw(RangeError);
  });

  it("use a median that f faulty members cannot move beyond the others' reports, however many of them are absent", async () => {
    const harness = await ethers.deployContract("MeasureHarness");
    const next = numbers(12_345);
    for (let run = 0; run < 60; run++) {
      const { n, f } = quorumOf(4 + (next() % 29));
      const away = next() % (f + 1);
      const honest = Array.from({ length: n - f - 1 }, () => next() % 16);
      const liars = Array.from({ length: f - away }, () => (run % 3 === 0 ? 15 : run % 3 === 1 ? 0 : next() % 16));
      const position = next() % 64;
      const own = 15n << BigInt(4 * position);
      const reports = [own, ...[...liars, ...honest].map((value) => BigInt(value) << BigInt(4 * position))];
      expect(Number(await harness.median(reports, position, 0))).to.be.within(Math.min(...honest), Math.max(...honest));
    }
  });

  it("move a class by half of the difference, at least by one, until it is reached", async () => {
    const harness = await ethers.deployContract("MeasureHarness");
    for (const [before, seen, after] of [
      [0, 15, 8],
      [8, 15, 12],
      [14, 15, 15],
      [15, 0, 7],
      [1, 0, 0],
      [9, 9, 9],
    ] as const) {
      expect(await harness.moved(before, seen)).to.equal(after);
    }
  });
});

/** Returns a repeatable sequence of numbers (a linear congruential generator; Numerical Recipes). */
function numbers(seed: number): () => number {
  let state = seed;
  return () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state >>> 8;
  };
}
