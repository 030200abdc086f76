/** Claims that a committee takes over from earlier ones. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { encodeCbor } from "../../../../src/base/encoding/cbor.js";
import type { IssuedRecord } from "../../../../src/ca/core/claims.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import { MAXIMUM_RELAYED } from "../../../../src/ca/node/issuing/handover.js";
import { MEMBER_SERIALS } from "../../../../src/ca/node/issuing/issued-store.js";
import { entryOfFacts } from "../../../../src/ca/node/record/certificate-log.js";
import {
  END_OF_INDEXES,
  type Entry,
  type PageContent,
  certificateEntry,
  certificateOf,
  deviceOf,
  isHearsay,
  isMark,
  claimEntry,
  claimOf,
  refusalEntry,
} from "../../../../src/ca/record/entries.js";
import { decodeHandoverRequest, encodeHandoverRequest, encodeRecordPage } from "../../../../src/ca/record/pages.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import {
  type Member,
  NOW,
  PERIOD,
  PERIOD_SECONDS,
  PHASE_SECONDS,
  POLICY,
  RecordMesh,
  down,
  factsOf,
  notFound,
  until,
} from "../record/record-mesh.js";

const record = (index: number, period = PERIOD): IssuedRecord => ({
  index,
  period,
  k: 0,
  digest: new Uint8Array(32).fill(index),
});
const devicesAt = ({ issued }: Member): number[] => issued.after("", 100_000, 0).map((entry) => claimOf(entry).index);
const many = (count: number): IssuedRecord[] => Array.from({ length: count }, (_, index) => record(index));

/** Answers 404 for records, and any other request with an empty report of serials in the form of Swarmkeep 0.2.0. */
const posingWithoutRecord: Member["answer"] = async (path) => {
  if (path === CA_PATH.records) throw notFound();
  return encodeCbor([[], null, "1/1/1"]);
};

/** Lets the time for which absent members are waited for pass, again and again. */
const patiently = (mesh: RecordMesh, isDone: () => boolean): Promise<void> =>
  mesh.passUntil(1000 * PHASE_SECONDS, isDone);

describe("counters taken over by a committee", () => {
  afterEach(removeScratchFolders);

  it("are those that more than f previous members report, over many pages of different lengths", async () => {
    const mesh = await RecordMesh.found(5);
    const all = many(9_000);
    for (const number of [1, 2, 3, 4]) {
      // Each has signed three quarters, and one serial alone.
      const own = [...all.filter(({ index }) => index % 4 !== number - 1), record(10_000 + number)];
      await mesh.at(number).issued.inherit(own.map(claimEntry));
    }
    await mesh.rotate([5, 1, 2, 3]);
    await mesh.settled([5, 1]);
    expect(devicesAt(mesh.at(5))).to.deep.equal(all.map(({ index }) => index));
    expect(devicesAt(mesh.at(1))).to.deep.equal([...all.map(({ index }) => index), 10_001]);
    expect((await readFile(join(mesh.at(5).folder, "inherited"), "utf8")).trim()).to.equal("1/2/2");
    expect(await codeOf(mesh.at(5).issued.claim(record(8_999), Uint8Array.of(1)))).to.equal("serial-taken");
  });

  it("are of no period in which the previous committee could not sign", async () => {
    const mesh = await RecordMesh.found(5);
    const claims = [record(1), record(2, PERIOD + 2)].map(claimEntry);
    for (const number of [1, 2, 3, 4]) await mesh.at(number).issued.inherit(claims);
    await mesh.rotate([5, 1, 2, 3]);
    await mesh.settled([5]);
    expect(devicesAt(mesh.at(5))).to.deep.equal([1]);
  });

  it("are not read again, at a later handover, from a committee that a recovery has replaced", async () => {
    const mesh = await RecordMesh.found(9);
    for (const number of [1, 2, 3, 4]) await mesh.at(number).issued.inherit([claimEntry(record(2, PERIOD + 5))]);
    mesh.recoveries.add(2n);
    await mesh.rotate([5, 6, 7, 8], [7, 8]);
    await mesh.settled([5, 6]);
    await mesh.time.advance(5_000 * PERIOD_SECONDS);
    await mesh.rotate([9, 5, 6, 7]);
    await mesh.settled([9], true);
    expect(devicesAt(mesh.at(9))).to.deep.equal([]);
  });

  /** Has f + 1 members report these entries, and recovers with validator 5 as a new member. */
  async function recoverFrom(mesh: RecordMesh, invented: Partial<Record<PageContent, Entry[]>>): Promise<number[]> {
    const asked: number[] = [];
    mesh.at(3).answer = mesh.at(4).answer = async (_path, body) => {
      const { table, from, to } = decodeHandoverRequest(body);
      asked.push(to - from);
      const entries = (invented[table] ?? []).filter((one) => deviceOf(one) >= from && deviceOf(one) < to).sort();
      return encodeRecordPage({ entries, end: to, known: "1/1/1", begins: 0 });
    };
    mesh.recoveries.add(2n);
    await mesh.rotate([5, 1, 2, 3], [1, 2, 3]);
    await mesh.settled([5]);
    return asked;
  }

  it("are limited to allocated devices and their quotas if a recovery has replaced the committee", async () => {
    const mesh = await RecordMesh.found(5);
    const beyond = [100_000, MEMBER_SERIALS + 5].map((index) => record(index));
    const claims = [record(1), { ...record(2), k: Number(POLICY.quota) }, record(3, PERIOD - 9), ...beyond];
    const flood = Array.from({ length: 2_000 }, (_, k) => entryOfFacts(1, factsOf(1, k)));
    const certificates = [...flood, entryOfFacts(100_000, factsOf(100_000, 0))];
    const asked = await recoverFrom(mesh, { claims: claims.map(claimEntry), certificates });
    expect(devicesAt(mesh.at(5))).to.deep.equal([1]);
    const { entries } = mesh.at(5).issued.certificates.page({ from: 0, to: END_OF_INDEXES }, 0);
    expect(new Set(entries.map(deviceOf))).to.deep.equal(new Set([1]));
    expect(entries.length).to.be.within(1, flood.length - 1);
    expect(new Set(asked), "the sizes of the requested ranges").to.deep.equal(new Set([100_000, 5]));
  });

  it("include after a recovery no certificate that is dated ahead, which would never be deleted", async () => {
    const mesh = await RecordMesh.found(5);
    const real = entryOfFacts(1, factsOf(1, 0));
    const ahead = [{ notBefore: NOW + 2 * 86_400 }, { expires: 2 ** 39 }];
    const forged = ahead.map((dates) => certificateEntry({ ...certificateOf(real), ...dates }));
    await recoverFrom(mesh, { certificates: [real, ...forged] });
    const { entries } = mesh.at(5).issued.certificates.page({ from: 1, to: 2 }, 0);
    expect(entries.filter((one) => !isMark(one))).to.deep.equal([real]);
  });

  it("include after a recovery both forms of full quotas, members, and devices that a move has not copied", async () => {
    const mesh = await RecordMesh.found(5);
    mesh.uncopied.push({ registrar: "", policy: POLICY, batches: [{ base: 200_000n, count: 1n }] });
    const claims = [99_999, 200_000, MEMBER_SERIALS + 4].flatMap((index) =>
      [0, 1, 2 ** 31, 2 ** 31 + 1].map((k) => claimEntry({ ...record(index), k })),
    );
    const certificates = Array.from({ length: 4 * 180 }, (_, i) => entryOfFacts(1, factsOf(1, i, NOW - 900 * i)));
    await recoverFrom(mesh, { claims, certificates });
    const { issued } = mesh.at(5);
    expect(issued.after("", 100, 0)).to.deep.equal(claims);
    expect(issued.certificates.page({ from: 1, to: 2 }, 0).entries).to.include.members(certificates);
  });

  it("are fetched for a device that asks before its turn, without waiting for a member that is down", async () => {
    const mesh = await RecordMesh.found(5);
    await mesh.sign([1, 2, 4], 70_000);
    mesh.at(4).answer = down;
    // The clock stands still, so the first page of the whole report waits for that member for ever.
    await mesh.rotate([5, 1, 2, 3]);
    const { inheritance, issued } = mesh.at(5);
    await inheritance.learn({ index: 70_000, period: PERIOD });
    expect([inheritance.isPending, issued.nextSerial(70_000, PERIOD)]).to.deep.equal([true, 1]);
    await mesh.settled([5], true);
  });

  it("are unknown while fewer than n - f previous members respond, except for later periods", async () => {
    const mesh = await RecordMesh.found(5);
    await mesh.sign([1, 3, 4], 7);
    const { answer } = mesh.at(3);
    mesh.at(3).answer = mesh.at(4).answer = down;
    await mesh.rotate([5, 1, 2, 3]);
    const { inheritance, issued } = mesh.at(5);
    const learning = codeOf(inheritance.learn({ index: 7, period: PERIOD }));
    await mesh.clock.sleep(1);
    await mesh.time.advance(2_000);
    expect(await learning).to.equal("counters-pending");
    await inheritance.learn({ index: 7, period: PERIOD + 1 });
    mesh.at(3).answer = answer;
    await mesh.settled([5], true);
    expect(issued.nextSerial(7, PERIOD)).to.equal(1);
  });

  it("wait for a slow member if its report decides about a serial", async () => {
    const mesh = await RecordMesh.found(5);
    // Member 2 has signed it too, and conceals that.
    await mesh.sign([1, 4], 7);
    const { answer } = mesh.at(4);
    let [asked, isSlow] = [0, true];
    mesh.at(4).answer = async (...request) => {
      if (decodeHandoverRequest(request[1]).from === 7) asked += 1;
      return isSlow ? down(...request) : answer(...request);
    };
    await mesh.rotate([5, 1, 2, 3]);
    const learnt = mesh.at(5).inheritance.learn({ index: 7, period: PERIOD });
    await Promise.race([learnt, until(() => asked >= 3)]);
    isSlow = false;
    await learnt;
    expect(mesh.at(5).issued.nextSerial(7, PERIOD)).to.equal(1);
  });

  it("are requested from earlier committees if too few members could take them over in time", async () => {
    const mesh = await RecordMesh.found(9);
    await mesh.sign([1, 2, 3], 7);
    await mesh.rotate([5, 6, 7, 8], [6, 7, 8]);
    await mesh.settled([5]);
    await mesh.rotate([9, 5, 6, 7]);
    await mesh.settled([9, 5, 6, 7]);
    expect(devicesAt(mesh.at(9))).to.deep.equal([7]);
    expect((await mesh.record().certificatesOf(7)).items).to.have.length(1);
  });

  it("are not slowed by a member that answers with one device at a time", async () => {
    const mesh = await RecordMesh.found(5);
    await mesh.sign([1, 2, 3], 50_000);
    let asked = 0;
    mesh.at(4).answer = async (_path, body) => {
      asked += 1;
      await mesh.clock.sleep(1);
      return encodeRecordPage({ entries: [], end: decodeHandoverRequest(body).from + 1, known: "1/1/1", begins: 0 });
    };
    await mesh.rotate([5, 1, 2, 3], [1, 2, 3]);
    await mesh.settled([5], true);
    expect(devicesAt(mesh.at(5))).to.deep.equal([50_000]);
    expect(asked).to.be.above(0);
  });

  it("keep neither the record nor later handovers waiting for members that never return", async () => {
    const mesh = await RecordMesh.found(6);
    const office = [1, 2, 5, 6];
    const members = office.map((number) => mesh.at(number));
    await mesh.sign([1, 2, 3], 7);
    mesh.at(3).answer = mesh.at(4).answer = down;
    await mesh.time.advance(1_000);
    await mesh.rotate(office);
    await patiently(mesh, () => members.every(({ inheritance }) => !inheritance.isCopying));
    const { items, begins } = await mesh.record().certificatesOf(7);
    expect([items.length, begins], "the registrar learns of the gap").to.deep.equal([1, NOW + 1]);
    const learning = codeOf(mesh.at(5).inheritance.learn({ index: 7, period: PERIOD }));
    await mesh.time.advance(2_000);
    expect(await learning).to.equal("counters-pending");

    const isSettled = () => members.every(({ inheritance }) => !inheritance.isPending);
    for (const { issued } of members) await issued.forgetBefore(PERIOD + 1);
    await patiently(mesh, isSettled);
    await mesh.rotate(office);
    await patiently(mesh, isSettled);
    // The clock stands still from here on.
    await mesh.rotate(office);
    await mesh.settled(office);
    expect((await mesh.record().certificatesOf(7)).items).to.have.length(1);
  });

  it("do not make the record wait for the short pages of the only member that is left", async () => {
    const mesh = await RecordMesh.found(5);
    mesh.at(1).answer = mesh.at(2).answer = mesh.at(3).answer = down;
    let asked = 0;
    mesh.at(4).answer = async (_path, body) => {
      const { table, from } = decodeHandoverRequest(body);
      if (table === "certificates") asked += 1;
      return encodeRecordPage({ entries: [], end: from + 1, known: "1/1/1", begins: 0 });
    };
    await mesh.rotate([5, 1, 2, 3], [1, 2, 3]);
    await patiently(mesh, () => mesh.at(5).inheritance.recordReaches > 0);
    expect([mesh.at(5).inheritance.recordReaches, asked]).to.deep.equal([END_OF_INDEXES, 1]);
  });

  it("are followed by a limited number of refusals from one member", async () => {
    const mesh = await RecordMesh.found(5);
    const texts = { code: "invented", message: "", advice: "" };
    const invented = { ...texts, time: NOW, isProven: true, isRelayed: false, way: "own" } as const;
    const { answer } = mesh.at(4);
    mesh.at(4).answer = async (path, body, reader) => {
      const { table, from, to } = decodeHandoverRequest(body);
      if (table !== "refusals") return answer(path, body, reader);
      const entries = Array.from({ length: MAXIMUM_RELAYED / 2 + 1 }, (_, i) =>
        refusalEntry({ ...invented, index: from + i }),
      );
      return encodeRecordPage({ entries, end: from === 0 ? entries.length : to, known: null, begins: 0 });
    };
    const { refusals } = mesh.at(5).issued;
    let added = 0;
    refusals.add = async () => void (added += 1);
    await mesh.rotate([5, 1, 2, 3], [1, 2, 3]);
    await mesh.settled([5]);
    expect(added).to.equal(MAXIMUM_RELAYED);
  });

  it("include no certificate as signed by fewer than t members because one poses as a version without a record", async () => {
    const mesh = await RecordMesh.found(5);
    await mesh.sign([1, 2], 7);
    await mesh.sign([1, 2, 3], 8);
    mesh.at(4).answer = posingWithoutRecord;
    await mesh.rotate([5, 1, 2, 3], [1, 2, 3]);
    await mesh.settled([5], true);
    const isVouchedFor = (index: number) => !mesh.at(5).issued.certificates.ofDevice(index).some(isHearsay);
    expect(devicesAt(mesh.at(5))).to.deep.equal([7, 8]);
    expect([7, 8].map(isVouchedFor)).to.deep.equal([false, true]);
  });

  it("are shown to any validator, but certificates and refusals only to members", async () => {
    const mesh = await RecordMesh.found(5);
    const codes = (["claims", "certificates", "refusals"] as const).map((table) => {
      const body = encodeHandoverRequest({ ceremony: 1, table, from: 0, to: END_OF_INDEXES, since: 0 });
      return codeOf(mesh.at(1).answer(CA_PATH.records, body, mesh.at(5).account));
    });
    expect(await Promise.all(codes)).to.deep.equal(["done", "not-a-member", "not-a-member"]);
  });
});
