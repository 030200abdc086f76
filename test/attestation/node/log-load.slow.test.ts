/** The log of attestation records beside devices that ask too few members or too often, and at its full capacity. */
import { expect } from "chai";
import { getBytes, sha256 } from "ethers";

import { ATTESTATION_REASON } from "../../../src/ca/core/attestation-record.js";
import { ENFORCED_AT_ONCE } from "../../../src/attestation/ledger/attestation-holds.js";
import { CHAINS } from "../../../src/committee/client/chains.js";
import {
  PAGE_RECORDS,
  decodeBatchContent,
  decodeBatchProposal,
  decodePendingPage,
  encodeBatchAnswer,
  encodePendingPage,
} from "../../../src/attestation/core/attestation-batches.js";
import { MAXIMUM_BATCH } from "../../../src/attestation/core/attestation-chain.js";
import { systemClock } from "../../../src/base/runtime/clock.js";
import { MAXIMUM_OF_DEVICE } from "../../../src/attestation/node/pending-records.js";
import { leafOf } from "../../../src/attestation/node/record-summary.js";
import { PARAMETERS } from "../../contracts/mesh.js";
import { codeOf } from "../../errors.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { EPOCH_SECONDS, LogWorld } from "./log-world.js";
import { payloadAt, payloadsAt } from "./payloads.js";

const FAILED = { reason: ATTESTATION_REASON.measurement, detail: "pcr7" } as const;
const ALL = [1, 2, 3, 4];
const DAY = 86_400;

describe("the log of attestation records under load", () => {
  let world: LogWorld;

  afterEach(async () => {
    await world.close();
    await removeScratchFolders();
  });

  const leavesOf = async (batch: number): Promise<string[]> =>
    decodeBatchContent(await world.member(1).keeper.content(batch)).map(leafOf);
  const sizes = (): number[] => world.members.map(({ pending }) => pending.size);
  const pass = async (seconds: number): Promise<void> => {
    await world.mesh.on.networkHelpers.time.increase(seconds);
    await world.read();
  };

  it("logs a failure at once although 64 devices have asked each member alone, also in journals of Swarmkeep 0.2.0", async () => {
    world = await LogWorld.open(systemClock);
    const first = await world.addFleet(64);
    for (const member of world.members) {
      // The release stored every record, and kept the newest ones of a device in memory.
      const parts = payloadsAt(world.now, first, 64, MAXIMUM_OF_DEVICE + 2);
      await Promise.all(parts.map((payload) => member.journal.append(Uint8Array.of(0, ...payload))));
      await member.restart();
    }
    await world.read();
    expect(sizes()).to.deep.equal([2_048, 2_048, 2_048, 2_048]);
    const failure = await world.attest(ALL, FAILED);
    await world.interval();
    expect(await leavesOf(1)).to.deep.equal([leafOf(failure)]);

    // No further member can sign the parts once their revocation head has expired.
    await pass(PARAMETERS.headLifetimeSeconds);
    expect(sizes()).to.deep.equal([0, 0, 0, 0]);
    for (const member of world.members) await member.restart();
    expect(sizes()).to.deep.equal([0, 0, 0, 0]);
    const next = await world.attest(ALL, { index: first });
    await world.read();
    await world.interval();
    expect(await leavesOf(2)).to.deep.equal([leafOf(next)]);
  });

  it("keeps a failure for a day for a member that does not answer, and any record until it expires without a quorum", async () => {
    world = await LogWorld.open();
    await world.attest([1], FAILED);
    await world.attest([4], { expires: world.now + 3 * DAY });
    world.member(4).side = 1;
    await pass(DAY);
    expect(sizes()).to.deep.equal([1, 0, 0, 1]);
    await pass(DAY);
    expect(sizes()).to.deep.equal([0, 0, 0, 1]);
    await pass(DAY + PARAMETERS.headSeconds);
    expect(sizes()).to.deep.equal([0, 0, 0, 0]);
  });

  it("logs a failure that is followed by more records than its device may have", async () => {
    world = await LogWorld.open();
    const failure = await world.attest(ALL, FAILED);
    await world.attestAll(ALL, payloadsAt(world.now, 256, 1, MAXIMUM_OF_DEVICE - 1));
    for (const seat of ALL) expect(await codeOf(world.attest([seat]))).to.equal("records-waiting");
    await world.interval();
    expect(await leavesOf(1)).to.include(leafOf(failure));
    expect(await codeOf(world.attest(ALL))).to.equal("done");
  });

  it("logs all records of a fleet with the next batch while another fleet has more than a batch of older ones", async () => {
    world = await LogWorld.open(systemClock);
    const first = await world.addFleet(520);
    await world.attestAll(ALL, payloadsAt(world.now - 1, first, 520, MAXIMUM_OF_DEVICE));
    const others = payloadsAt(world.now, 0, 300, 2);
    await world.attestAll([2, 3, 4], others);
    await world.interval();
    const leaves = new Set(await leavesOf(1));
    expect(leaves.size).to.equal(MAXIMUM_BATCH);
    expect(others.filter((payload) => !leaves.has(leafOf(payload)))).to.have.length(0);
    expect(sizes(), "the rest follows in the same interval").to.deep.equal([0, 0, 0, 0]);
  });

  it("logs a record that a dishonest member refuses, who also vouches for parts that others cannot confirm", async () => {
    world = await LogWorld.open(systemClock);
    const record = await world.attest([1, 2, 3]);
    const proposer = 4 - ((Math.floor(world.now / PARAMETERS.headSeconds) + 1) % 4);
    const liar = world.member(proposer === 4 ? 3 : 4);
    const vouched = payloadsAt(world.now, 1, 1, 3);
    await world.attestAll([proposer], vouched);
    liar.lie = (honest) => async (path, body) => {
      if (body !== undefined) {
        const position = decodeBatchProposal(body).payloads.map(leafOf).indexOf(leafOf(record));
        return position < 0 ? honest(path, body) : encodeBatchAnswer({ unknown: [position] });
      }
      // Only the proposer's first request gets the parts.
      const { payloads } = decodePendingPage(await honest(path));
      return encodePendingPage({ payloads: [...payloads, ...vouched.splice(0)], next: null });
    };
    await pass(PARAMETERS.headSeconds - (world.now % PARAMETERS.headSeconds));
    expect((await world.log.head()).records).to.equal(1n);
  });

  it("makes smaller batches if too few members answer a large one", async () => {
    let giveUp = (): void => undefined;
    world = await LogWorld.open({
      now: () => systemClock.now(),
      // The proposer's patience ends as soon as a member has refused, and lasts otherwise.
      sleep: (milliseconds, signal) =>
        new Promise((resolve, reject) => {
          if (milliseconds >= 30_000) giveUp = resolve;
          systemClock.sleep(milliseconds, signal).then(resolve, reject);
        }),
    });
    for (const member of world.members) {
      member.lie = (honest) => async (path, body) => {
        if (body === undefined || decodeBatchProposal(body).payloads.length <= PAGE_RECORDS) return honest(path, body);
        giveUp();
        throw new Error("the body exceeds the limit of this path");
      };
    }
    await world.attestAll(ALL, payloadsAt(world.now, 0, 300, 7));
    await world.interval();
    expect([(await leavesOf(1)).length, (await leavesOf(2)).length]).to.deep.equal([PAGE_RECORDS, 52]);
  });

  it("holds a fleet's device at once while another fleet has more holds than fit into a transaction", async () => {
    world = await LogWorld.open(systemClock);
    const words = 4 * ENFORCED_AT_ONCE + 1;
    const [many, few] = [await world.addFleet(256 * words), await world.addFleet(1)];
    for (const fleet of [2, 3]) await world.log.connect(world.mesh.registrar).changePolicy(fleet, "0x821901");
    await world.read();
    const indexes = [...Array.from({ length: words }, (_, word) => many + 256 * word), few];
    const policy = getBytes(sha256("0x821901"));
    await world.attestAll(
      ALL,
      indexes.map((index) => payloadAt(world.now, { ...FAILED, index, policy })),
    );
    await world.interval();
    expect(await world.log.isHeld(few)).to.equal(true);
  });

  it("logs a million records a day with Ethereum's time to finality", async () => {
    world = await LogWorld.open(systemClock);
    const { finalitySeconds } = CHAINS.ethereum.pace;
    const ofEpoch = Math.ceil((1_000_000 * EPOCH_SECONDS) / DAY);
    const first = await world.addFleet(6 * ofEpoch);
    await world.log.connect(world.mesh.registrar).changePolicy(2, "0x821901");
    await world.read();
    const policy = getBytes(sha256("0x821901"));
    // The log is under load already.
    await world.attestAll(ALL, payloadsAt(world.now, 0, 256, PAGE_RECORDS / 256));
    while ((await world.log.head()).number === 0n) await world.epoch();
    const logged: number[] = [];
    for (let epoch = 0; epoch < 6; epoch++) {
      const from = first + epoch * ofEpoch;
      const payloads = Array.from({ length: ofEpoch }, (_, i) => payloadAt(world.now, { index: from + i, policy }));
      await world.attestAll([1, 2, 3], payloads);
      await world.epoch();
      logged.push((Number((await world.log.head()).records) - PAGE_RECORDS) / ofEpoch);
    }
    expect(finalitySeconds).to.equal(3 * EPOCH_SECONDS);
    expect(logged, "epochs whose records are on the ledger").to.deep.equal([0, 0, 3, 3, 3, 6]);
  });
});
