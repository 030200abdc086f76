/** Four members with their own databases agree on the serials of a CRL, and sign it. The fourth may be dishonest. */
import { join } from "node:path";

import { expect } from "chai";

import { systemClock } from "../../../../src/base/runtime/clock.js";
import type { DataFolder } from "../../../../src/base/runtime/data-folder.js";
import { nativeSha256 } from "../../../../src/base/runtime/sha256.js";
import { blstBls } from "../../../../src/base/runtime/blst.js";
import { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import * as reports from "../../../../src/ca/core/crl-reports.js";
import { crlTwinToSign } from "../../../../src/issuer/core/crl-twin.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import { decodeCrl, readCrlFrame } from "../../../../src/ca/core/x509/x509-crl.js";
import { IssuedStore } from "../../../../src/ca/node/issuing/issued-store.js";
import { prepareClaim } from "../../../../src/ca/node/issuing/pipeline.js";
import { CarriedSerials } from "../../../../src/ca/node/revocation/carried-serials.js";
import type { FrostObjectsOptions } from "../../../../src/ca/node/revocation/frost-objects.js";
import { FrostObjects } from "../../../../src/ca/node/revocation/frost-objects.js";
import { X509Files } from "../../../../src/ca/node/revocation/x509-files.js";
import { type Entry, hexOf, serialOf } from "../../../../src/ca/record/entries.js";
import type { Gap } from "../../../../src/ca/record/gaps.js";
import type { RecordSource } from "../../../../src/ca/record/merging.js";
import { FROST_KIND, decodeFrostResult } from "../../../../src/committee/core/member-messages.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { sharedKeys } from "../../../custody/core/shared-key-fixture.js";
import { codeOf } from "../../../errors.js";
import { type EstWorld, estWorld } from "../../../est/node/est-world.js";
import { IS_LONG_RUN } from "../../../long-run.js";
import { NOW, p256Holder } from "../../core/fixtures.js";
import { madeTwins } from "../../../issuer/core/made-twins.js";
import { type TestMember, fourMembers } from "../four-members.js";
import { RecordMesh, factsOf } from "../record/record-mesh.js";
import { DAY, LARGE, SMALL, type YearLedger, issuedEntry, twoCertificatesEach, yearLedger } from "./year-ledger.js";

const NEVER = new AbortController().signal;
const LISTS = ["crl", "deltaCrl"] as const;
const CERTIFICATE = issuedEntry(SMALL);
/** Serials of 1,000 devices that never enrolled. */
const INVENTED = Float64Array.from({ length: 50_000 }, (_, i) => reports.ordinalOf(LARGE + Math.floor(i / 50), i % 50));

describe("the serials of a CRL", function () {
  this.timeout(600_000);
  type Member = Awaited<ReturnType<typeof start>>;
  let world: EstWorld, ledger: YearLedger, members: Member[], now: number;
  const at = (seat: number): Member => members[seat - 1] as Member;

  async function start(member: TestMember) {
    const path = await scratchFolder();
    const issued = await IssuedStore.open(path);
    const files = await X509Files.open({ file: (name: string) => join(path, name) } as DataFolder);
    const { head, projection, finalised } = ledger;
    const inheritance = { isCopying: false, recordGaps: [] as Gap[] };
    const signingStatus = { projection, inOffice: () => ({ projection, finalised }) };
    const frost = new FrostObjects({
      ...world.issuing,
      ...member,
      signingStatus,
      issued,
      inheritance,
      files,
      carried: new CarriedSerials({ path: join(path, "serials"), binding: [], log: member.log }),
      since: NOW,
      clock: { ...systemClock, now: () => 1000 * now },
      lists: ledger.newLists(),
      revoked: { current: () => [] },
      heads: { newest: { head }, newestBy: () => ({ head }) },
      trust: { keys: member.committee.keys },
      staggered: async (...[, , done, work]: Parameters<FrostObjectsOptions["staggered"]>) => done() || work(),
    } as never);
    const list = (name: (typeof LISTS)[number] = "crl"): Uint8Array => files.get(name)?.content ?? new Uint8Array();
    member.topics = frost.topics;
    member.routes = [
      ...LISTS.map((name) => ({ method: "GET" as const, path: CA_PATH[name], handle: () => ({ body: list(name) }) })),
      { method: "POST", path: CA_PATH.crlReport, handle: async ({ body }) => ({ body: await frost.report(body) }) },
      {
        method: "POST",
        path: CA_PATH.frostResult,
        handle: ({ body }) => frost.take(decodeFrostResult(body)).then(() => ({ body })),
      },
    ];
    return { member, issued, inheritance, signingStatus, frost, list };
  }

  async function record(seats: readonly number[], entries: readonly Entry[]): Promise<void> {
    for (const seat of seats) await at(seat).issued.certificates.store(entries);
  }

  /** Has the first member collect the lists, and returns the serials that all honest members then publish. */
  async function signed(): Promise<string[] | undefined> {
    await at(1).frost.sign(ledger.head, NEVER);
    for (const seat of [2, 3]) expect(Buffer.compare(at(seat).list(), at(1).list())).to.equal(0);
    return at(1).list().length === 0 ? undefined : decodeCrl(at(1).list()).entries.map(({ serial }) => hexOf(serial));
  }

  /** Returns a report with the fourth member's signature. */
  function lie(ordinals: Float64Array, seat = 4): Uint8Array {
    const packed = reports.encodeReported({ ordinals, recorded: ordinals });
    const signature = at(4).member.signer.barePartial(reports.reportToSign(ledger.head, seat, nativeSha256(packed)));
    return reports.encodeCrlReport({ seat, packed, signature });
  }
  const reportOf = (seat: number): Promise<Uint8Array> =>
    at(seat).frost.report(reports.encodeReportRequest({ number: ledger.head.number, digest: null }));

  /** Has the fourth member ask the first to sign a list from these reports. */
  async function propose(chosen?: Uint8Array[]): Promise<Uint8Array | undefined> {
    at(4).frost.report = async (body) => {
      const { digest } = reports.decodeReportRequest(body);
      return chosen?.find((one) => digest && hexOf(nativeSha256(one)) === hexOf(digest)) ?? lie(INVENTED);
    };
    const request = reports.encodeCrlProposal({ single: undefined, reports: chosen?.map(nativeSha256) });
    const order = { kind: FROST_KIND.crl, number: ledger.head.number, seat: 4, request, tlsKey: new Uint8Array() };
    return (await at(1).frost.topics[FROST_KIND.crl]?.(order))?.message;
  }

  before(async () => {
    world = await estWorld([p256Holder()]);
    const shares = [...sharedKeys(4, "est world").blsShares];
    const verificationKeys = shares.map(([seat, share]) => ({ seat, g1: blstBls.publicKey(share) }));
    Object.assign(world.signingStatus.inOffice().committee.keys, { verificationKeys });
  });
  beforeEach(async () => {
    now = NOW;
    ledger = await yearLedger(world.signingStatus.inOffice().committee.keys);
    members = await Promise.all(fourMembers(world).map(start));
    await record([2, 3, 4], [CERTIFICATE]);
    ledger.flip("revoked", SMALL, 1);
  });
  afterEach(() => Promise.all(members.map(({ issued }) => issued.close())));
  after(() => world.close().then(removeScratchFolders));

  it("take under 150 bytes for each revoked device with two year-long certificates, under both issuers", async () => {
    const devices = IS_LONG_RUN ? 100_000 : 2_500;
    const entries = twoCertificatesEach(devices);
    await record([1, 2, 3], entries);
    ledger.flip("revoked", LARGE, 100_000);
    expect((await signed())?.join() === [CERTIFICATE, ...entries].map(serialOf).join()).to.equal(true);
    const twin = Buffer.from(crlTwinToSign(at(1).list(), (await madeTwins(NOW)).older));
    expect(twin.includes(Buffer.from(readCrlFrame(at(1).list()).encodedEntries as Uint8Array))).to.equal(true);
    expect(twin.length / devices).to.be.below(150);
  });

  it("do not grow when another registrar holds a million devices that never enrolled", async () => {
    ledger.flip("held", LARGE, 1_000_000);
    expect(await signed()).to.deep.equal([serialOf(CERTIFICATE)]);
  });

  it("stay the same when one member loses its database while another one is stopped", async () => {
    ledger.flip("revoked", LARGE, 100_000);
    await signed();
    Object.assign(at(1).inheritance, { isCopying: true, recordGaps: [[0, Infinity]], warning: "rebuilding" });
    at(4).member.isAway = true;
    Object.assign(ledger.head, { number: 11, blockNumber: 11, issued: (now += 60) });
    expect(await signed()).to.deep.equal([serialOf(CERTIFICATE)]);
    expect(readCrlFrame(at(1).list()).number).to.equal(11);
  });

  it("fill the list only at the expense of the largest registrar, which a warning names", async () => {
    for (const { inheritance } of members) inheritance.recordGaps = [[0, NOW]];
    ledger.flip("held", LARGE, 12_000);
    expect(await codeOf(propose())).to.equal("list-inflated");
    await reportOf(1);
    const named = [1n, 2n].map((id) =>
      at(1).frost.warning?.includes(ledger.projection.fleets.get(id)?.registrar ?? ""),
    );
    expect(named).to.deep.equal([false, true]);
    if (IS_LONG_RUN)
      expect(await signed())
        .to.have.length(1_000_000)
        .and.include(serialOf(CERTIFICATE));
  });

  it("include a certificate that a dishonest signer denies, and no device that is not revoked", async () => {
    const others = Float64Array.of(reports.ordinalOf(SMALL, 255), reports.ordinalOf(SMALL + 1, 0), 2 ** 47);
    const list = await propose([await reportOf(1), await reportOf(2), lie(others)]);
    expect(await signed()).to.deep.equal([serialOf(CERTIFICATE)]);
    expect(list).to.deep.equal(readCrlFrame(at(1).list()).tbs);
  });

  it("are not taken from too few, repeated, forged or outdated reports", async () => {
    const outdated = await reportOf(2);
    Object.assign(ledger.head, { number: 11 });
    const none = new Float64Array();
    for (const third of [[], [lie(Float64Array.of(1))], [lie(none, 2)], [lie(none, 5)], [outdated]]) {
      expect(await codeOf(propose([await reportOf(1), lie(none), ...third]))).to.equal("bad-reports");
    }
  });

  it("are built for only one choice of reports from each collector", async () => {
    const honest = [await reportOf(1), await reportOf(2)];
    const codeWith = (ordinal: number) => codeOf(propose([...honest, lie(Float64Array.of(ordinal))]));
    expect([await codeWith(1), await codeWith(2), await codeWith(1)]).to.deep.equal(["done", "bad-reports", "done"]);
  });

  it("cannot be swamped by a member's report, or by its choice of reports", async () => {
    ledger.flip("held", LARGE, 1_000);
    expect(await codeOf(propose([await reportOf(1), await reportOf(2), lie(INVENTED)]))).to.equal("list-inflated");
    expect(await codeOf(propose())).to.equal("list-inflated");
    expect(await signed()).to.deep.equal([serialOf(CERTIFICATE)]);
  });

  it("are signed although one member never answers, and each other one has a serial of its own", async () => {
    at(4).frost.report = () => new Promise(() => undefined);
    for (const k of [1, 2, 3]) await record([k], [issuedEntry(SMALL, NOW, { k })]);
    expect(await signed()).to.have.length(4);
  });

  it("stay the issued ones beside a member that poses as a version without reports", async () => {
    at(4).member.lacks = CA_PATH.crlReport;
    expect(await signed()).to.deep.equal([serialOf(CERTIFICATE)]);
    ledger.flip("held", LARGE, 100, 11);
    Object.assign(ledger.head, { number: 11, blockNumber: 11 });
    expect(await signed()).to.deep.equal([serialOf(CERTIFICATE)]);
  });

  it("are all possible ones while fewer than t members report, if that list is short", async () => {
    for (const seat of [3, 4]) at(seat).member.loses = CA_PATH.crlReport;
    expect(await signed()).to.have.length.above(80);
    expect(await propose()).to.deep.equal(readCrlFrame(at(1).list()).tbs);
  });

  it("do not become a long list of all possible ones because one member is away and another poses as old", async () => {
    [at(3).member.loses, at(4).member.lacks] = [CA_PATH.crlReport, CA_PATH.crlReport];
    ledger.flip("held", LARGE, 100);
    expect(await codeOf(propose())).to.equal("reports-pending");
  });

  it("wait for the handover of records, but not until the last list expires", async () => {
    ledger.flip("held", LARGE, 100);
    for (const seat of [1, 2]) Object.assign(at(seat).inheritance, { isCopying: true, recordGaps: [[0, Infinity]] });
    now += 449;
    expect(await signed()).to.equal(undefined);
    now += 1;
    expect(await signed()).to.have.length.above(8_000);
  });

  it("stop waiting for the handover when the last list is about to expire", async () => {
    Object.assign(ledger.head, { issued: NOW - 1_600, expires: NOW + 200 });
    await signed();
    ledger.flip("held", LARGE, 100, 11);
    Object.assign(ledger.head, { number: 11, blockNumber: 11, issued: NOW, expires: NOW + 1_800 });
    for (const seat of [1, 2]) Object.assign(at(seat).inheritance, { isCopying: true, recordGaps: [[0, Infinity]] });
    now += 109;
    expect(await signed()).to.have.length(1);
    now += 1;
    expect(await signed())
      .to.have.length.above(8_000)
      .and.include(serialOf(CERTIFICATE));
  });

  it("are exact after 30 s while one previous member slows down the handover to a wholly new committee", async () => {
    const mesh = await RecordMesh.found(8);
    const entries = [issuedEntry(LARGE), issuedEntry(LARGE + 19_999)];
    for (const number of [2, 3, 4]) await mesh.at(number).issued.certificates.store(entries);
    mesh.at(4).answer = () => new Promise(() => undefined);
    await mesh.rotate([5, 6, 7, 8]);
    for (const seat of [1, 2, 3, 4]) {
      for (const name of ["isCopying", "recordGaps", "previousRecords"] as const) {
        Object.defineProperty(at(seat).inheritance, name, { get: () => mesh.at(4 + seat).inheritance[name] });
      }
    }
    ledger.flip("revoked", LARGE, 20_000);
    now += 29;
    expect(await codeOf(reportOf(1))).to.equal("reports-pending");
    now += 1;
    const { ordinals } = reports.decodeReported(reports.decodeCrlReport(await reportOf(1)).packed);
    expect(reports.indexAt(ordinals.at(-1) ?? 0)).to.equal(LARGE + 19_999);
    expect(await signed()).to.deep.equal([CERTIFICATE, ...entries].map(serialOf));
    expect(at(1).inheritance.isCopying).to.equal(true);
  });

  it("still wait for the handover if one previous member can have invented many that were read ahead", async () => {
    const sourceOf = (entries: readonly Entry[]): RecordSource => ({
      name: "",
      read: async ({ to }) => ({ entries, end: to, known: "previous", begins: 0 }),
    });
    const down: RecordSource = { name: "", read: () => Promise.reject(new Error("down")) };
    const sources = [sourceOf(twoCertificatesEach(2_049)), sourceOf([]), sourceOf([]), down];
    const previousRecords = { sources, quorum: at(1).member.committee.quorum, terms: ["previous"], signal: NEVER };
    Object.assign(at(1).inheritance, { isCopying: true, recordGaps: [[0, Infinity]], previousRecords });
    ledger.flip("held", LARGE, 2_049);
    now += 449;
    expect(await codeOf(reportOf(1))).to.equal("reports-pending");
    now += 1;
    expect(await codeOf(reportOf(1))).to.equal("done");
  });

  it("are not taken from another report than the proposed one", async () => {
    const proposed = propose([await reportOf(1), await reportOf(2), lie(Float64Array.of(1))]);
    const { report } = at(4).frost;
    at(4).frost.report = async (body) => {
      const answer = await report(body);
      return reports.decodeCrlReport(answer).seat === 4 ? lie(Float64Array.of(2)) : answer;
    };
    expect(await codeOf(proposed)).to.equal("bad-reports");
  });

  it("reach a member that was away, also if the download takes half a minute", async () => {
    const { member, frost, list } = at(4);
    member.isAway = true;
    await signed();
    member.peers.get = async (seat, _, { timeoutMilliseconds = 5_000 } = {}) => {
      if (timeoutMilliseconds > 30_000) return at(seat).list();
      throw new SwarmkeepError("no answer", { kind: "network", code: "timeout", advice: "Try again." });
    };
    await frost.take({ kind: FROST_KIND.crl, number: ledger.head.number, signature: at(1).list().subarray(-64) });
    expect(list()).to.deep.equal(at(1).list());
  });

  it("hold back the next head until a long list is signed, for at most a minute", async () => {
    const awaited = (seconds: number): boolean => at(1).frost.isAwaited(ledger.head.number, NOW + seconds);
    ledger.flip("held", LARGE, 100);
    at(2).member.loses = at(3).member.loses = CA_PATH.crlReport;
    await signed();
    expect([awaited(59), awaited(60)]).to.deep.equal([true, false]);
    at(2).member.loses = at(3).member.loses = undefined;
    await signed();
    expect(awaited(0)).to.equal(false);
  });

  it("are removed by the delta CRL when a hold is released", async () => {
    const entry = issuedEntry(LARGE, NOW - DAY);
    await record([1, 2, 3], [entry]);
    for (const block of [2, 9]) ledger.flip("held", LARGE, 100, block);
    expect(await signed()).to.deep.equal([serialOf(CERTIFICATE)]);
    expect(decodeCrl(at(2).list("deltaCrl")).entries.map((one) => [hexOf(one.serial), one.reason])).to.deep.equal([
      [serialOf(CERTIFICATE), undefined],
      [serialOf(entry), "removeFromCRL"],
    ]);
  });

  it("cannot be claimed after the revocation in a session that began before it", async () => {
    const { issued, signingStatus } = at(1);
    const certificate = { serial: { index: LARGE, period: 1, k: 0 }, x509: Uint8Array.of(1), facts: factsOf(LARGE, 0) };
    const claim = await prepareClaim({ ...world.issuing, issued, signingStatus } as never, certificate);
    ledger.flip("revoked", LARGE, 1);
    expect(await codeOf(claim())).to.equal("revoked");
  });
});
