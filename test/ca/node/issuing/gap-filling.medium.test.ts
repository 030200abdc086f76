/** Members 3 and 4 sign in two terms, and are switched off when members 5 and 6 replace them. */
import { expect } from "chai";

import { MAXIMUM_DISPUTED } from "../../../../src/ca/node/issuing/copy-gaps.js";
import { FILLING_MILLISECONDS } from "../../../../src/ca/node/issuing/gap-filling.js";
import { decodeCrl } from "../../../../src/ca/core/x509/x509-crl.js";
import { type Entry, hexOf, serialOf } from "../../../../src/ca/record/entries.js";
import { type Gap, MAXIMUM_GAPS, coveredBy, limited } from "../../../../src/ca/record/gaps.js";
import {
  type RecordPage,
  decodeHandoverRequest,
  decodeRecordPage,
  encodeRecordPage,
} from "../../../../src/ca/record/pages.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { signX509 } from "../../core/fixtures.js";
import { type Member, NOW as FOUNDED, PHASE_SECONDS, RecordMesh, down } from "../record/record-mesh.js";
import { agreedList } from "../revocation/agreed-list.js";
import { DAY, LARGE, SMALL, issuedEntry, yearLedger } from "../revocation/year-ledger.js";

const [FIRST, NEXT] = [
  [1, 2, 3, 4],
  [1, 2, 5, 6],
];
/** The term that too few members report. */
const GAP: Gap = [FOUNDED + 200 * DAY, FOUNDED + 201 * DAY];
const [EARLY, LATE] = [issuedEntry(SMALL, FOUNDED), issuedEntry(SMALL + 1, GAP[0] + 60)];

describe("a gap in the record of certificates", () => {
  let mesh: RecordMesh, answers: Member["answer"][];
  const gapsAt = (numbers: number[]) => numbers.map((number) => mesh.at(number).inheritance.recordGaps);
  const expectGaps = (numbers: number[], ...gaps: Gap[]) =>
    expect(gapsAt(numbers)).to.deep.equal(numbers.map(() => gaps));

  async function record(numbers: number[], entries: Entry[]): Promise<void> {
    for (const number of numbers) await mesh.at(number).issued.certificates.store(entries);
  }
  async function rotate(office: number[]): Promise<void> {
    await mesh.rotate(office);
    // Claims are no longer awaited once their period is over.
    for (const number of office) await mesh.at(number).issued.forgetBefore(2 ** 30);
    await mesh.passUntil(1000 * PHASE_SECONDS, () => office.every((number) => !mesh.at(number).inheritance.isPending));
  }
  const untilClosed = (office: number[]) =>
    mesh.passUntil(FILLING_MILLISECONDS, () => gapsAt(office).flat().length === 0);
  const comeBack = (number: number): void => void (mesh.at(number).answer = answers[number - 1] as Member["answer"]);

  /** Has a member change its pages of certificates. */
  function lie(number: number, change: (page: RecordPage) => Partial<RecordPage>): void {
    mesh.at(number).answer = async (path, body, reader) => {
      const [request, answer] = [decodeHandoverRequest(body), await answers[number - 1]?.(path, body, reader)];
      const page = decodeRecordPage(answer as Uint8Array, request.table, request);
      return encodeRecordPage(request.table === "certificates" ? { ...page, ...change(page) } : page);
    };
  }

  /** Returns the CRL ten days after the gap, if the two devices and `others` that never enrolled are revoked. */
  async function listed(numbers: number[], others = 0): Promise<string[]> {
    const [ledger, now] = [await yearLedger(), GAP[1] + 10 * DAY];
    Object.assign(ledger.head, { issued: now, expires: now + 1_800 });
    ledger.times.listed = now;
    ledger.flip("revoked", SMALL, 2);
    ledger.flip("revoked", LARGE, others);
    const stores = numbers.map((number) => mesh.at(number).issued);
    const list = await agreedList({ ...ledger, lists: ledger.newLists(), stores });
    return decodeCrl(signX509(list)).entries.map(({ serial }) => hexOf(serial));
  }

  beforeEach(async () => {
    mesh = await RecordMesh.found(8);
    await record([1, 2, 3], [EARLY]);
    mesh.time.set(1000 * GAP[0]);
    await mesh.rotate(FIRST);
    await mesh.settled(FIRST);
    await record([2, 3, 4], [LATE]);
    mesh.time.set(1000 * GAP[1]);
    answers = FIRST.map((number) => mesh.at(number).answer);
    mesh.at(3).answer = mesh.at(4).answer = down;
  });
  afterEach(removeScratchFolders);

  it("covers only the term that too few members have reported, also at later committees", async () => {
    await rotate(NEXT);
    expectGaps(NEXT, GAP);
    const serials = await listed([1, 5, 6], 100);
    expect(serials).to.include.members([EARLY, LATE].map(serialOf));
    expect(serials.length, "a quota for each of two tiers, and two periods of each at most").to.be.at.most(102 * 16);
    await rotate([5, 6, 7, 8]);
    expectGaps([5, 6, 7, 8], GAP);
    expect(await listed([6, 7, 8], 100)).to.deep.equal(serials);
  });

  it("is only the previous term at a member of that term that is still copying", async () => {
    await mesh.rotate(NEXT);
    expect(gapsAt([1, 5])).to.deep.equal([[GAP], [[0, Infinity]]]);
  });

  it("closes when the absent members answer during the term, also after a restart", async () => {
    await rotate(NEXT);
    await mesh.restart(5);
    comeBack(3);
    await untilClosed(NEXT);
    expect(await listed([1, 5, 6], 100)).to.deep.equal([EARLY, LATE].map(serialOf));
    expect((await mesh.record().certificatesOf(SMALL + 1)).begins).to.equal(0);
  });

  it("closes when they answer three terms later, at members that never knew them", async () => {
    for (const office of [NEXT, NEXT, [5, 6, 7, 8]]) await rotate(office);
    comeBack(4);
    await untilClosed([5, 6, 7, 8]);
    expect(await listed([6, 7, 8], 100)).to.deep.equal([EARLY, LATE].map(serialOf));
  });

  it("has no start if at most f members answer, and still closes", async () => {
    mesh.at(1).answer = mesh.at(2).answer = down;
    await rotate([5, 6, 7, 8]);
    expectGaps([5, 6, 7, 8], [0, GAP[1]]);
    for (const number of [2, 3, 4]) comeBack(number);
    await untilClosed([5, 6, 7, 8]);
    expect(await listed([6, 7, 8], 100)).to.deep.equal([EARLY, LATE].map(serialOf));
  });

  it("stays open at the next handover if those who answer then have no record of its time", async () => {
    await rotate(NEXT);
    for (const number of [1, 2, 6]) await mesh.at(number).issued.remember({ begins: GAP[1], gaps: [] });
    await rotate([5, 6, 7, 8]);
    expectGaps([5], GAP);
  });

  it("stays open if one member reports it as a gap, and another as the beginning of its record", async () => {
    await rotate(NEXT);
    // Member 1 has filled the gap, member 6 has rebuilt its database, and member 2 lies.
    await record([1], [LATE]);
    await mesh.at(1).issued.remember({ gaps: [] });
    await mesh.at(6).issued.remember({ begins: GAP[1], gaps: [] });
    lie(2, () => ({ entries: [], coverage: { through: GAP[1], gaps: [] } }));
    await rotate([5, 6, 7, 8]);
    expect(await listed([5, 7, 8])).to.include(serialOf(LATE));
    expectGaps([7, 8], GAP);
  });

  it("keeps an earlier certificate on the list that one of the two answering members hides", async () => {
    lie(2, () => ({ entries: [], coverage: { through: GAP[1], gaps: [] } }));
    await rotate([5, 6, 7, 8]);
    expectGaps([5, 6, 7, 8], GAP);
    expect(await listed([6, 7, 8])).to.include.members([EARLY, LATE].map(serialOf));
    expect((await mesh.record().certificatesOf(SMALL)).items, "which may be invented").to.deep.equal([]);
  });

  it("has no start if one of the two invents many certificates", async () => {
    await record(
      [2],
      Array.from({ length: MAXIMUM_DISPUTED + 1 }, (_, i) => issuedEntry(LARGE + i, FOUNDED)),
    );
    await rotate([5, 6, 7, 8]);
    expectGaps([5, 6, 7, 8], [0, GAP[1]]);
  });

  it("is not opened by one member's claim while all answer", async () => {
    for (const number of [3, 4]) comeBack(number);
    const whole: Gap = [0, GAP[1]];
    lie(4, () => ({ coverage: { through: 0, gaps: [whole, whole, whole] } }));
    await mesh.rotate([5, 6, 7, 8]);
    await mesh.settled([5, 6, 7, 8]);
    expectGaps([5, 6, 7, 8]);
  });
});

describe("the gaps of several records", () => {
  it("count once for each record", () => {
    const twice: Gap[] = [
      [1, 5],
      [2, 9],
    ];
    expect(
      coveredBy(2, [
        twice,
        [
          [4, 6],
          [6, 7],
        ],
        [[8, 20]],
      ]),
    ).to.deep.equal([
      [4, 7],
      [8, 9],
    ]);
  });

  it("are joined from the oldest on beyond their limit", () => {
    const gaps = Array.from({ length: MAXIMUM_GAPS + 2 }, (_, i): Gap => [2 * i, 2 * i + 1]);
    expect(limited(gaps)).to.deep.equal([[0, 5], ...gaps.slice(3)]);
    expect(limited(gaps.slice(2))).to.deep.equal(gaps.slice(2));
  });
});
