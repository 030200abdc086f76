/** The serials that a member reports for a CRL, also if its record has gaps or the list is full. */
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { decodeReported, encodeReported, indexAt, ordinalOf, positionAt } from "../../../../src/ca/core/crl-reports.js";
import { CRL_ENTRY_BYTES, CRL_ROOM, CrlRoom } from "../../../../src/ca/core/crl-room.js";
import { MAXIMUM_CRL_LENGTH, crlEntryPieces, decodeCrl } from "../../../../src/ca/core/x509/x509-crl.js";
import { FORM, IssuedStore } from "../../../../src/ca/node/issuing/issued-store.js";
import { prepareClaim } from "../../../../src/ca/node/issuing/pipeline.js";
import { recordedSerials } from "../../../../src/ca/node/revocation/recorded-serials.js";
import { selectSerials } from "../../../../src/ca/node/revocation/selection.js";
import {
  ENTRY_BYTES,
  type Entry,
  NOTE_START,
  bytesOf,
  digits,
  hexOf,
  serialOf,
} from "../../../../src/ca/record/entries.js";
import type { Gap } from "../../../../src/ca/record/gaps.js";
import { PAGE_BYTES } from "../../../../src/ca/record/pages.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { applierTo } from "../../../ledger/support/events.js";
import { NOW, meshId, signX509 } from "../../core/fixtures.js";
import { NOW as FOUNDED, PERIOD, PERIOD_SECONDS, RecordMesh, down, factsOf } from "../record/record-mesh.js";
import { agreedList } from "./agreed-list.js";
import { DAY, LARGE, SMALL, type YearLedger, issuedEntry, twoCertificatesEach, yearLedger } from "./year-ledger.js";

describe("a member's report for a CRL", () => {
  let ledger: YearLedger, issued: IssuedStore;
  const devices = () => ledger.newLists().devicesOf(ledger.head, ledger.finalised);
  async function listed(): Promise<string[]> {
    const list = await agreedList({ ...ledger, lists: ledger.newLists(), stores: [issued, issued, issued] });
    return decodeCrl(signX509(list)).entries.map(({ serial }) => hexOf(serial));
  }
  beforeEach(async () => {
    [ledger, issued] = [await yearLedger(), await IssuedStore.open(await scratchFolder())];
    ledger.flip("revoked", SMALL, 1);
  });
  afterEach(() => issued.close().then(removeScratchFolders));

  it("has each certificate until one list after its end, whatever its lifetime and period", async () => {
    const entries = [DAY, 30 * DAY, 365 * DAY].flatMap((lifetime) => [
      issuedEntry(SMALL, NOW - lifetime - 1_800, { lifetime }),
      issuedEntry(SMALL, NOW, { lifetime, k: 3, at: NOW - lifetime }),
    ]);
    await issued.certificates.store([...entries, issuedEntry(SMALL, NOW - 2 * DAY, { lifetime: DAY, k: 1 })]);
    expect(await listed()).to.have.members(entries.map(serialOf));
  });

  it("covers certificates from before its record began, unless their batch is younger", async () => {
    await issued.remember({ begins: NOW - 100 * DAY });
    const forgotten = [100, 364].map((days) => serialOf(issuedEntry(SMALL, NOW - days * DAY, { k: 3 })));
    expect(await listed())
      .to.include.members(forgotten)
      .and.not.include(serialOf(issuedEntry(SMALL)));
    ledger.times.registered = NOW - 100 * DAY;
    expect(await listed())
      .to.include(forgotten[0])
      .and.not.include(forgotten[1]);
    ledger.times.registered = NOW - 97 * DAY;
    expect(await listed()).to.deep.equal([]);
  });

  /** Returns the device of each reported serial, and the number of rows that were loaded for the report. */
  async function countedReport(): Promise<{ reported: number[]; rows: number }> {
    const { certificates } = issued;
    const [page, ofDevice] = [certificates.page.bind(certificates), certificates.ofDevice.bind(certificates)];
    let rows = 0;
    certificates.page = (...given) => {
      const slice = page(...given);
      rows += slice.entries.length;
      return slice;
    };
    certificates.ofDevice = (index) => {
      const entries = ofDevice(index);
      rows += entries.length;
      return entries;
    };
    const { ordinals } = await recordedSerials(await devices(), { meshId, issued, gaps: [] });
    return { reported: [...ordinals].map((ordinal) => indexAt(ordinal) - LARGE), rows };
  }

  it("reads the certificates of a few listed devices, and not those of their neighbours", async () => {
    await issued.certificates.store(twoCertificatesEach(256));
    ledger.flip("revoked", LARGE, 3);
    expect(await countedReport()).to.deep.equal({ reported: [0, 0, 1, 1, 2, 2], rows: 6 });
  });

  it("loads at most one page of the notes of many listed neighbours", async () => {
    const entries = twoCertificatesEach(40);
    const notesOf = (entry: Entry): Entry[] =>
      Array.from({ length: 100 }, (_, part) => `${entry.slice(0, 64)}${NOTE_START}0${digits(part, 27)}04`);
    await issued.certificates.store([...entries, ...entries.flatMap(notesOf)]);
    ledger.flip("revoked", LARGE, 40);
    const { reported, rows } = await countedReport();
    expect(reported).to.deep.equal(entries.map((_, i) => i >> 1));
    expect(rows).to.be.at.most(PAGE_BYTES / ENTRY_BYTES.certificates + entries.length);
  });

  it("keeps a certificate whose batch a move did not copy", async () => {
    await issued.certificates.store([issuedEntry(LARGE)]);
    ledger = await yearLedger();
    applierTo(ledger.projection)("anchor", "GenesisAccepted", { ...ledger.projection.genesis });
    ledger.flip("revoked", LARGE, 1);
    expect(ledger.projection.batchOf(BigInt(LARGE))).to.equal(undefined);
    expect(await listed()).to.deep.equal([serialOf(issuedEntry(LARGE))]);
  });

  it("cuts a full list only at the registrar with the most entries, and its holds before its revocations", async () => {
    await issued.certificates.store([issuedEntry(SMALL), ...twoCertificatesEach(300)]);
    ledger.flip("held", LARGE, 256);
    ledger.flip("revoked", LARGE + 256, 1);
    const { ordinals, crowded } = await recordedSerials(await devices(), { meshId, issued, gaps: [] }, new CrlRoom(5));
    expect([...ordinals].map(indexAt)).to.deep.equal([SMALL, LARGE, LARGE, LARGE + 256, LARGE + 256]);
    expect(crowded).to.deep.equal([ledger.projection.fleets.get(2n)?.registrar]);
    const invented = Float64Array.of(ordinalOf(LARGE, 0), ordinalOf(LARGE + 256, 0));
    const reports = [ordinals, ordinals, invented].map((one) => ({ ordinals: one, recorded: one }));
    const selected = await selectSerials(await devices(), reports, { t: 3, f: 1 }, 5);
    expect(selected.ordinals, "one member displaces nothing").to.deep.equal(ordinals);
  });

  it("displaces no certificate that another member has recorded by the serials of a gap", async () => {
    ledger.flip("revoked", LARGE, 100);
    const report = async (gaps: Gap[]) =>
      recordedSerials(await devices(), { meshId, issued, gaps }, new CrlRoom(1_000));
    const copying = decodeReported(encodeReported(await report([[0, Infinity]])));
    await issued.certificates.store(twoCertificatesEach(100));
    const whole = await report([]);
    for (const others of [[whole], [whole, whole]]) {
      const { ordinals } = await selectSerials(await devices(), [copying, copying, ...others], { t: 3, f: 1 }, 1_000);
      expect(whole.ordinals.filter((ordinal) => ordinals.includes(ordinal)).length).to.equal(200);
    }
  });

  it("has a certificate that was completed several terms after its start, also at members that were out of office", async () => {
    const mesh = await RecordMesh.found(6);
    const rotate = async (office: number[]): Promise<void> => {
      await mesh.time.advance(1000 * DAY);
      await mesh.rotate(office);
      await mesh.settled(office, true);
    };
    const entry = issuedEntry(SMALL);
    const facts = { ...factsOf(SMALL, 0), serial: bytesOf(serialOf(entry)), expires: FOUNDED + 365 * DAY };
    const certificate = { serial: { index: SMALL, period: PERIOD, k: 0 }, x509: Uint8Array.of(1), facts };
    const good = await yearLedger();
    const common = { signingStatus: { inOffice: () => good }, prover: { prove: () => undefined } };
    const sign = async (number: number) =>
      (await prepareClaim({ ...mesh.at(number), ...common } as never, certificate))();
    // The fourth member signs too, but reports nothing.
    await sign(1);
    await rotate([3, 4, 5, 6]);
    await rotate([1, 2, 3, 4]);
    for (const number of [1, 2]) await sign(number);
    await rotate([1, 3, 4, 5]);
    await rotate([3, 4, 5, 6]);
    for (const number of [3, 5, 6]) {
      const { ordinals } = await recordedSerials(await devices(), { ...mesh.at(number), meshId, gaps: [] });
      expect([...ordinals].map(indexAt)).to.deep.equal([SMALL]);
    }
    expect((await mesh.record().certificatesOf(SMALL)).items, "a mark is not shown as a certificate").to.deep.equal([]);
  });

  it("has a certificate that one signer has recorded for an agent, and another for an EST client", async () => {
    const mesh = await RecordMesh.found(6);
    const sign = (number: number, k: number, way: "own" | "est"): Promise<void> => {
      const serial = bytesOf(serialOf(issuedEntry(SMALL, NOW, { k })));
      const facts = { ...factsOf(SMALL, k), serial, expires: FOUNDED + 365 * DAY, way };
      return mesh.at(number).issued.claim({ index: SMALL, period: PERIOD, k }, Uint8Array.of(k), FORM.x509, facts);
    };
    // The third member signs certificate 0 too, but does not report it. It invents certificate 1, in both ways.
    await Promise.all([sign(1, 0, "own"), sign(2, 0, "est"), sign(3, 1, "own"), sign(3, 1, "est")]);
    await mesh.time.advance(1000 * DAY);
    await mesh.rotate([3, 4, 5, 6]);
    await mesh.settled([3, 4, 5, 6], true);
    for (const number of [4, 5, 6]) {
      const { ordinals } = await recordedSerials(await devices(), { ...mesh.at(number), meshId, gaps: [] });
      expect([...ordinals].map((ordinal) => [indexAt(ordinal), positionAt(ordinal) % 2])).to.deep.equal([[SMALL, 0]]);
    }
    const { items } = await mesh.record().certificatesOf(SMALL);
    expect(items.map(({ serial }) => serial)).to.deep.equal([serialOf(issuedEntry(SMALL))]);
  });

  it("cannot make a list longer than devices accept", () => {
    const longest = { serial: new Uint8Array(16).fill(255), revoked: 2 ** 32, reason: "certificateHold" } as const;
    const [entry] = crlEntryPieces([longest]);
    expect(entry).to.have.length(CRL_ENTRY_BYTES);
    expect((CRL_ROOM + 65_536) * (entry as Uint8Array).length).to.be.below(MAXIMUM_CRL_LENGTH - 65_536);
  });
});

describe("the time since which a member can deny serials", () => {
  const FOUR = [1, 2, 3, 4];
  const LATER = FOUNDED + 10 * PERIOD_SECONDS;
  let mesh: RecordMesh;
  function begins(number: number): number | undefined {
    const { isCopying, recordGaps } = mesh.at(number).inheritance;
    return isCopying ? undefined : (recordGaps.at(-1)?.[1] ?? 0);
  }
  const restore = (number: number): Promise<void> =>
    mesh.restart(number, () => writeFile(join(mesh.at(number).folder, "restored.json"), `{"restoredAt":${LATER}}`));
  async function rotate(office: number[]): Promise<void> {
    await mesh.time.advance(20_000 * PERIOD_SECONDS);
    await mesh.rotate(office);
    await mesh.settled(office, true);
  }
  beforeEach(async () => void (mesh = await RecordMesh.found(5)));
  afterEach(removeScratchFolders);

  it("is unknown during a handover", async () => {
    expect(begins(1)).to.equal(0);
    mesh.at(3).answer = mesh.at(4).answer = down;
    await mesh.rotate([1, 2, 3, 5]);
    expect([1, 5].map(begins)).to.deep.equal([undefined, undefined]);
  });

  it("is that of its restoration from a backup, until the next handover", async () => {
    await restore(1);
    expect(begins(1)).to.equal(LATER);
    await rotate(FOUR);
    await mesh.restart(1);
    expect(begins(1)).to.equal(0);
  });

  it("moves for a returning member if the whole committee was restored meanwhile", async () => {
    await mesh.rotate([2, 3, 4, 5]);
    await mesh.settled([2, 3, 4, 5]);
    for (const number of [2, 3, 4, 5]) await restore(number);
    await rotate(FOUR);
    expect(FOUR.map(begins)).to.deep.equal(FOUR.map(() => LATER));
  });

  it("moves for all if more than f members were restored, since the others cannot confirm every certificate", async () => {
    for (const number of [1, 2]) await restore(number);
    await rotate(FOUR);
    expect(FOUR.map(begins)).to.deep.equal(FOUR.map(() => LATER));
  });

  it("keeps a gap of the previous committee when the one before it is read too", async () => {
    mesh = await RecordMesh.found(8);
    await mesh.rotate([5, 6, 7, 8], [7, 8]);
    await mesh.settled([5, 6]);
    for (const number of [5, 6, 7, 8]) await mesh.at(number).issued.remember({ begins: LATER });
    await rotate(FOUR);
    expect(FOUR.map(begins)).to.deep.equal(FOUR.map(() => LATER));
  });

  it("is that of the loss if all signers may have lost their databases", async () => {
    const { answer } = mesh.at(4);
    mesh.at(4).answer = down;
    for (const number of [1, 2, 3]) await mesh.restart(number, rm);
    mesh.at(4).answer = answer;
    for (const number of FOUR) await mesh.at(number).issued.forgetBefore(LATER);
    await mesh.settled(FOUR, true);
    expect([1, 2, 3].map(begins)).to.deep.equal([FOUNDED, FOUNDED, FOUNDED]);
  });
});
