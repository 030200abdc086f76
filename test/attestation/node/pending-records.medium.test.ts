/** Limits of the records that wait for a batch, and of their journal. */
import { readdir } from "node:fs/promises";

import { expect } from "chai";

import type { Projection } from "../../../src/ledger/projection.js";
import { PAGE_RECORDS } from "../../../src/attestation/core/attestation-batches.js";
import { type Tenant, inFairOrder } from "../../../src/attestation/node/fair-order.js";
import { PendingRecords } from "../../../src/attestation/node/pending-records.js";
import { leafOf } from "../../../src/attestation/node/record-summary.js";
import { codeOf } from "../../errors.js";
import { removeScratchFolders, scratchFolder, scratchJournal } from "../../base/runtime/scratch.js";
import { payloadAt, payloadsAt } from "./payloads.js";

const NOW = 1_800_000_000;
/** Fleets have 1,000 indexes, and registrars ten fleets. */
const tenantOf = (index: number): Tenant => ({
  registrar: String(Math.floor(index / 10_000)),
  fleetId: BigInt(1 + Math.floor(index / 1_000)),
});

describe("pending attestation records", () => {
  afterEach(removeScratchFolders);

  async function open(room?: number): Promise<PendingRecords> {
    const pending = await PendingRecords.open(await scratchJournal(await scratchFolder()), room);
    pending.assign(tenantOf);
    return pending;
  }

  /** Offers 100 records of a fleet. @returns how many were taken */
  async function flood(pending: PendingRecords, first: number): Promise<number> {
    const codes = await Promise.all(payloadsAt(NOW, first, 100).map((payload) => codeOf(pending.add(payload))));
    expect(["done", "records-waiting"]).to.include.members([...new Set(codes)]);
    return codes.filter((code) => code === "done").length;
  }

  it("are limited, and leave each registrar and fleet its share whoever came first", async () => {
    const pending = await open(60);
    const taken = [];
    for (const first of [0, 1_000, 2_000, 10_000, 20_000, 0]) taken.push(await flood(pending, first));
    expect(taken).to.deep.equal([60, 30, 20, 30, 20, 0]);
    await pending.remove(1, pending.payloads());
    expect(await flood(pending, 0)).to.equal(60);
  });

  it("are returned in pages of which the first has each fleet, and none is missed while others leave", async () => {
    const pending = await open();
    const [many, late] = [payloadsAt(NOW, 0, 100, 21), payloadAt(NOW, { index: 1_000 })];
    await Promise.all([...many, late].map((payload) => pending.add(payload)));
    const first = pending.page(0);
    expect(first.payloads).to.have.length(PAGE_RECORDS).and.to.include(late);
    await pending.discard(many.slice(0, 10));
    expect(pending.page(first.next ?? 0)).to.deep.equal({ payloads: many.slice(PAGE_RECORDS - 1), next: null });
  });

  it("have a journal that does not grow, although one record waits and no batch is made", async () => {
    const folder = await scratchFolder();
    const journal = await scratchJournal(folder, { segmentBytes: 2_048 });
    const pending = await PendingRecords.open(journal, 20);
    await pending.remove(7, []);
    const waiting = payloadAt(NOW);
    await pending.add(waiting);
    for (let round = 0; round < 30; round++) {
      const parts = payloadsAt(NOW, 0, 10);
      await Promise.all(parts.map((payload) => pending.add(payload)));
      await pending.discard(parts);
      expect((await readdir(folder)).length).to.be.at.most(6);
    }
    await journal.close();
    const again = await PendingRecords.open(await scratchJournal(folder), 20);
    expect([again.logged, again.payloads().map(leafOf)]).to.deep.equal([7, [leafOf(waiting)]]);
  });

  it("get places in turn: registrars, their fleets, and their devices", () => {
    const fleets = { get: (fleetId: bigint) => tenantOf(1_000 * (Number(fleetId) - 1)) };
    const projection = { fleets, batchOf: (index: bigint) => tenantOf(Number(index)) } as unknown as Projection;
    const indexes = [1, 1, 2, 1_000, 2_000, 10_000, 10_000];
    expect(inFairOrder(projection, indexes, (index) => index)).to.deep.equal([1, 10_000, 1_000, 10_000, 2_000, 2, 1]);
  });
});
