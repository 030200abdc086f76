/** Devices that never attest under their fleet's policy, on a chain in this process. */
import { expect } from "chai";

import { standingIn } from "../../../src/attestation/client/attestation-standing.js";
import { absenceNotice } from "../../../src/attestation/core/absence-notice.js";
import {
  decodeBatchAnswer,
  decodeBatchProposal,
  encodeBatchAnswer,
  encodeBatchProposal,
} from "../../../src/attestation/core/attestation-batches.js";
import { DeadlineTable } from "../../../src/attestation/core/attestation-deadlines.js";
import { encodePolicy, policyDigest } from "../../../src/attestation/evidence/policy.js";
import { AttestationLogState } from "../../../src/attestation/ledger/attestation-log-state.js";
import { policyNewsFor } from "../../../src/attestation/ledger/policy-schedule.js";
import { dueNotices, trueNotices } from "../../../src/attestation/node/absences.js";
import { isNotice, summaryOf } from "../../../src/attestation/node/record-summary.js";
import { toHex0x } from "../../../src/base/encoding/hex.js";
import { Projection } from "../../../src/ledger/projection.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { ledgerEvent, registerFleet } from "../../ledger/support/events.js";
import { LogWorld } from "./log-world.js";

const [HOUR, DAY] = [3_600, 86_400];

function policyWith(maximumAge: number): Uint8Array {
  const measurements = [{ name: "kernel", values: [new Uint8Array(32)] }];
  return encodePolicy({
    maximumAge,
    kinds: [{ kind: 6, measurements, versions: [], statuses: [], acceptsDebug: false }],
  });
}
const POLICY = policyWith(HOUR);

describe("the first deadline under an appraisal policy", () => {
  let world: LogWorld;

  async function setPolicy(policy: Uint8Array): Promise<void> {
    await world.log.connect(world.mesh.registrar).changePolicy(1, policy);
    await world.read();
  }
  const attest = (index: number) => world.attest([1, 2, 3], { index, policy: policyDigest(POLICY) });
  async function heldAfter(seconds: number, among = [1, 2, 257, 299, 300]): Promise<number[]> {
    if (seconds > 0) await world.mesh.on.networkHelpers.time.increase(seconds);
    await world.interval();
    const bits = await Promise.all(among.map((index) => world.log.isHeld(index)));
    return among.filter((_, position) => bits[position]);
  }

  beforeEach(async () => {
    world = await LogWorld.open();
    await setPolicy(POLICY);
  });
  afterEach(async () => {
    await world.close();
    await removeScratchFolders();
  });

  it("holds every device that has never attested, until it does", async () => {
    await attest(1);
    expect(await heldAfter(DAY - HOUR)).to.deep.equal([]);
    expect(await heldAfter(2 * HOUR)).to.deep.equal([2, 257, 299]);
    const { table } = world.member(4).deadlines;
    expect(standingIn(table, 2, { fleetId: 1, term: 1 }, world.now).state).to.equal("never-attested");
    expect(await heldAfter(300 * DAY)).to.deep.equal([1, 2, 257, 299]);
    expect((await world.log.head()).number, "one batch of notices").to.equal(2n);
    await attest(257);
    expect(await heldAfter(0)).to.deep.equal([1, 2, 299]);
  });

  it("counts from the first policy of a term, even if the log has no record at all", async () => {
    expect(await heldAfter(DAY)).to.deep.equal([]);
    await setPolicy(policyWith(2 * HOUR));
    expect(await heldAfter(HOUR)).to.deep.equal([1, 2, 257, 299]);
    await setPolicy(new Uint8Array());
    await setPolicy(policyWith(7 * DAY));
    expect(await heldAfter(6 * DAY)).to.deep.equal([]);
    expect(await heldAfter(2 * DAY)).to.deep.equal([1, 2, 257, 299]);
  });

  it("lets no f + 1 members hold devices before their first deadline", async () => {
    const signer = world.member(4);
    async function sign(notice: Uint8Array, policyBlock = signer.readBlock) {
      const proposal = { number: 1, previousHead: new Uint8Array(32), policyBlock, payloads: [notice] };
      return decodeBatchAnswer(await signer.keeper.sign(encodeBatchProposal(proposal)));
    }
    const early = absenceNotice(0, world.now);
    await world.attestAll([1, 2], [early]);
    expect(await sign(early)).to.deep.equal({ unknown: [0] });
    expect(await sign(absenceNotice(0, world.now + 2 * DAY))).to.deep.equal({ unknown: [0] });
    signer.side = 1;
    await world.mesh.on.networkHelpers.time.increase(2 * DAY);
    await world.read([signer]);
    const due = absenceNotice(0, signer.status.expectLedger().timestamp);
    const beforePolicy = signer.projection.batchOf(0n)?.blockNumber;
    expect(await sign(due, beforePolicy)).to.deep.equal({ unknown: [0] });
    expect(await sign(due)).to.have.property("part");
  });

  it("logs records while fewer than t members know notices, and holds absent devices once t do", async () => {
    for (const member of world.members.slice(1)) {
      // Released members cannot confirm an entry that nobody reports as pending.
      member.lie = (honest) => async (path, body) => {
        const payloads = body === undefined ? [] : decodeBatchProposal(body).payloads;
        const unknown = payloads.flatMap((one, position) => (isNotice(one) ? [position] : []));
        return unknown.length > 0 ? encodeBatchAnswer({ unknown }) : honest(path, body);
      };
    }
    await attest(1);
    expect(await heldAfter(2 * DAY)).to.deep.equal([]);
    expect((await world.log.head()).records).to.equal(1n);
    for (const seat of [2, 3]) world.member(seat).lie = undefined;
    expect(await heldAfter(0)).to.deep.equal([2, 257, 299]);
  });

  it("holds nobody for the lack of a record after a recovery", async () => {
    await world.recover();
    expect(await heldAfter(2 * DAY)).to.deep.equal([]);
  });
});

describe("an appraisal policy for a million devices", () => {
  const [START, MILLION, OTHER, LATER] = [1_800_000_000, 1_000_000, 1 << 20, 1 << 21];
  const table = new DeadlineTable();
  let projection: Projection;

  function setPolicy(fleetId: bigint, time: number, blockNumber: number) {
    const args = { fleetId, term: 1n, time: BigInt(time), policy: toHex0x(POLICY) };
    const event = ledgerEvent("attestations", "PolicyChanged", args, { blockNumber });
    projection.apply(event);
    return event;
  }
  const due = (now: number): number[] => dueNotices(projection, table, now).map((one) => summaryOf(one).index);
  function confirmed(indexes: readonly number[], now: number): number {
    const notices = indexes.map((index) => absenceNotice(index, now));
    return trueNotices(projection, table, notices, { now, oldestHead: now }).length;
  }

  beforeEach(() => {
    projection = new Projection().register(AttestationLogState);
    registerFleet(projection, { fleetId: 1, base: 0, count: MILLION });
    registerFleet(projection, { fleetId: 2, base: OTHER, count: 3, registrar: `0x${"2".repeat(40)}` });
    setPolicy(1n, START, 2);
  });

  it("reaches ten devices a second, and leaves each of them a day", () => {
    const since = (index: number, now: number) => policyNewsFor(projection, index, now)?.since;
    expect([0, 19, 20, OTHER].map((index) => since(index, START + 1))).to.deep.equal([
      START,
      START,
      undefined,
      undefined,
    ]);
    setPolicy(1n, START + DAY, 3);
    const end = START + MILLION / 10;
    expect([since(0, end), since(MILLION - 1, end)]).to.deep.equal([START + DAY, START]);
    expect(due(START + DAY + 60)).to.deep.equal([0, 256]);
    expect([end + DAY - 2, end + DAY].map((now) => confirmed([999_936], now))).to.deep.equal([0, 1]);
  });

  it("shares a limited number of notices with other registrars", () => {
    setPolicy(2n, START, 2);
    expect(due(START + 9 * DAY))
      .to.have.length(32)
      .and.to.include(OTHER);
    const many = Array.from({ length: 99 }, (_, word) => 256 * word);
    expect(confirmed(many, START + 9 * DAY)).to.equal(32);
  });

  it("holds no device that was registered under the policy, and so has no certificate without a record", () => {
    setPolicy(2n, START, 2);
    const args = { ...projection.batchOf(BigInt(OTHER)), batch: 1n, base: BigInt(LATER) };
    projection.apply(ledgerEvent("fleets", "BatchAppended", args, { blockNumber: 3 }));
    expect(due(START + 9 * DAY))
      .to.include(OTHER)
      .and.not.to.include(LATER);
    expect(confirmed([LATER], START + 9 * DAY)).to.equal(0);
  });

  it("holds nobody under a policy that a false successor may have set", () => {
    projection.attestation.distrust(setPolicy(1n, START, 3));
    expect([due(START + 9 * DAY), confirmed([0], START + 9 * DAY)]).to.deep.equal([[], 0]);
  });
});
