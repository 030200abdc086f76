/** The audit record over the real records of four members. */
import { cp, readdir, rm, writeFile } from "node:fs/promises";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";
import { ZeroAddress, ZeroHash } from "ethers";

import { standardNames } from "../../../src/base/encoding/x509/x509-names.js";
import { COPYING_SUFFIX } from "../../../src/base/runtime/sqlite-store.js";
import { entryOfFacts } from "../../../src/ca/node/record/certificate-log.js";
import { RECORD_KEPT, isNote } from "../../../src/ca/record/entries.js";
import {
  type CertificateDetails,
  codeReference,
  detailNotes,
  detailsIn,
  forwarderNote,
  reenrolmentNote,
  revocationsIn,
} from "../../../src/ca/record/notes.js";
import { auditText } from "../../../src/commands/fleet/audit.js";
import { authorOf, noteCodes } from "../../../src/registrar/audit/orders.js";
import { auditEntries } from "../../../src/registrar/audit/read.js";
import { AuditStore } from "../../../src/registrar/audit/store.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { NOW, REGISTRAR, RIVAL, RecordMesh, down, factsOf } from "../../ca/node/record/record-mesh.js";
import { type Signing, fingerprint, signAt } from "../../ca/node/record/signed.js";
import { AuditWorld, entriesIn, folderAt } from "./world.js";

const DAY = 86_400;
const failureOf = (attempt: Promise<unknown>): Promise<unknown> =>
  attempt.then(
    () => "none",
    ({ code }) => code ?? "aborted",
  );

describe("the audit record", () => {
  let [mesh, world] = [] as unknown as [RecordMesh, AuditWorld];
  beforeEach(async function () {
    mesh = await RecordMesh.found(this.currentTest?.title.includes("rotation") ? 7 : 4);
    world = new AuditWorld(mesh, await scratchFolder());
  });
  afterEach(removeScratchFolders);

  /** Signs a certificate a second after the previous step. */
  function sign(signing?: Signing) {
    world.pass(1);
    return signAt(mesh, world.now, signing);
  }

  async function atMembers(numbers: number[], work: (issued: ReturnType<RecordMesh["at"]>["issued"]) => unknown) {
    for (const { issued } of numbers.map((number) => mesh.at(number))) {
      await work(issued);
      await issued.store.write(() => undefined);
    }
  }
  const rowsOf = (member: number, index: number) =>
    mesh.at(member).issued.certificates.page({ from: index, to: index + 1 }, 0).entries;
  const sweep = () => atMembers([1, 2, 3, 4], ({ certificates }) => certificates.forget(world.now));

  it("names a re-enrolment and its forwarder, but not on one member's word", async () => {
    const account = `0x${"a4".repeat(20)}`;
    const noted = (entry: string) => [reenrolmentNote(entry), forwarderNote(entry, { seat: 4, account })];
    const first = await sign();
    await mesh.at(4).issued.certificates.store(noted(entryOfFacts(0, first)));
    await sign({ renews: await sign({ key: 2, noted }), key: 2 });
    await world.collect();
    const entries = (await entriesIn(world.folder)).map((one) => `${one.reason} ${one.account}`);
    expect(entries).to.deep.equal(["null null", `re-enrolment ${account}`, "null null"]);
    for await (const { reenrolments } of mesh.record().lastCertificates({ to: 1 }))
      expect(reenrolments).to.have.length(1);
  });

  it("keeps the names, the key and the giver of the code with which each certificate was issued", async () => {
    const [used, unused] = [1, 2].map((byte) => ({ index: 7, codeHash: sha256(Uint8Array.of(byte)) })) as [
      never,
      never,
    ];
    await noteCodes(world.folder, "token:line-3", "code", [used]);
    await noteCodes(world.folder, "user:bob", "code", [unused]);
    const subject = { commonName: "pump-2", serialNumber: "SN 7", names: ["pump-2.example.test", "10.0.0.7"] };
    const reference = codeReference(sha256(Uint8Array.of(1)));
    const first = await sign({ index: 7, way: "est", proof: "code", reference, ...subject });
    await sign({ renews: first, key: 2, commonName: "pump-9" });
    await sign({ index: 8, hasStandardNames: false });
    await sign({ index: 256 });
    await world.collect();
    const [entry, ...later] = await entriesIn(world.folder);
    expect(entry).to.deep.equal({
      type: "issuance",
      time: NOW + 1,
      fleet: 1,
      device: 7,
      orderedBy: "token:line-3",
      proof: "code",
      protocol: "est",
      isConfirmed: true,
      certificate: first.hex,
      expires: first.expires,
      key: fingerprint(1),
      scope: "grp:city",
      ...subject,
      names: [...standardNames("m1", 7, "grp:city"), ...subject.names],
      reason: null,
      account: null,
      transaction: null,
    });
    expect(later.map(({ orderedBy, proof, key, commonName }) => [orderedBy, proof, key, commonName])).to.deep.equal([
      ["device", "certificate", fingerprint(2), "pump-9"],
      ["device", "manifest-key", fingerprint(1), null],
    ]);
    expect(await entriesIn(world.folder, { devices: [7], since: NOW + 2 })).to.deep.equal(later.slice(0, 1));
    expect(await entriesIn(world.folder, { fleet: 1, until: NOW + 2 })).to.deep.equal([entry]);
    expect(await world.gaps()).to.deep.equal([]);
    expect(await readdir(world.folder.file("audit", "orders"))).to.deep.equal([]);
  });

  it("marks the end of names that do not fit, and leaves open what older members or a damaged note do not say", async () => {
    const names = Array.from({ length: 100 }, (_, i) => `${"n".repeat(60)}${i}.example.test`);
    await noteCodes(world.folder, "user:eve", "acme-credential", [{ index: 0, codeHash: new Uint8Array(32).fill(1) }]);
    const [note] = await readdir(world.folder.file("audit", "orders"));
    await writeFile(world.folder.file("audit", "orders", note as string), "{");
    await mesh.sign([1, 2, 3], 9);
    await sign({ way: "acme", proof: "acme-credential", reference: "01".repeat(8), hasStandardNames: false, names });
    expect(await world.collected("device", "orderedBy", "proof", "names")).to.deep.equal([
      [9, null, null, null],
      [0, null, "acme-credential", [...names.slice(0, 39), "..."]],
    ]);
  });

  it("names who has ordered each revocation, hold and release", async () => {
    await sign({ index: 1, commonName: "pump-1" });
    for (const [by, action, name] of [
      ["user:alice", "hold", "Held"],
      ["token:desk", "release", "Released"],
      ["user:carol", "hold", "Held"],
      ["user:dave", "revocation", "Revoked"],
    ] as const) {
      await world.order(by, action, [1]);
      world.emit(name, [1]);
    }
    // These orders fail, and others revoke the devices.
    await world.order("user:late", "revocation", [2, 3, 4]);
    const byOthers = { account: RIVAL.address };
    const subject = world.emit("Revoked", [2], {}, byOthers).slice(2, 34);
    await atMembers([1, 2, 3], ({ certificates }) =>
      certificates.noteRevocation({ kind: "device", index: 2, time: NOW + 600, subject }),
    );
    world.emit("Revoked", [3, 300], { reason: 5n }, { ...byOthers, isApproved: true });
    const forged = world.emit("Revoked", [4], {}, byOthers).slice(2, 34);
    await atMembers([1], ({ certificates }) =>
      certificates.noteRevocation({ kind: "device", index: 4, time: NOW + 600, subject: forged }),
    );
    world.emit("AttestationHeld", [5]);
    world.emit("Held", [6]);
    // A move repeats what is in force.
    world.emit("Revoked", [1, 2, 3, 4], { digest: ZeroHash, reason: 0n });
    world.emit("Held", [6, 7], { fleetId: 0n, registrar: ZeroAddress });
    const [own, other] = [REGISTRAR.address, RIVAL.address];
    expect(
      (await world.collected("type", "device", "orderedBy", "account", "reason", "commonName")).slice(1),
    ).to.deep.equal([
      ["hold", 1, "user:alice", own, null, "pump-1"],
      ["release", 1, "token:desk", own, null, "pump-1"],
      ["hold", 1, "user:carol", own, null, "pump-1"],
      ["revocation", 1, "user:dave", own, "keyCompromise", "pump-1"],
      ["revocation", 2, "device", other, "keyCompromise", null],
      ["revocation", 3, "operators", other, "cessationOfOperation", null],
      ["revocation", 4, null, other, "keyCompromise", null],
      ["hold", 5, "attestation", null, null, null],
      ["hold", 6, "registrar", own, null, null],
      ["hold", 7, "move", null, null, null],
    ]);
  });

  it("records the revocation of a single certificate, and limits a device's unsubmitted requests", async () => {
    const { hex } = await sign({ way: "acme", hasStandardNames: false, names: ["www.example.test"] });
    await sign();
    await atMembers([1, 2, 3], ({ certificates }) => {
      certificates.noteRevocation({ kind: "certificate", index: 0, time: NOW + 3, subject: hex });
      for (let i = 0; i < 9; i++)
        certificates.noteRevocation({ kind: "device", index: 0, time: NOW + 60 + i, subject: hex });
    });
    expect(revocationsIn(rowsOf(1, 0))).to.have.length(5);
    expect((await world.collected("type", "certificate", "orderedBy", "names")).slice(2)).to.deep.equal([
      ["certificate-revocation", hex, "acme-client", ["www.example.test"]],
    ]);
  });

  it("takes no certificate or name from one member alone, and loses none that one member hides", async () => {
    await sign({ index: 1, signers: [1] });
    const hidden = await sign({ index: 2, signers: [2, 3], commonName: "true" });
    await sign({ index: 3, signers: [2, 3, 4], commonName: "true" });
    const { certificates, store } = mesh.at(1).issued;
    const renamed = rowsOf(2, 3).map((entry) => entry.replace("74727565", "66616b65"));
    await store.write(() => certificates.add(renamed));
    expect(await world.collected("device", "commonName", "isConfirmed")).to.deep.equal([
      [2, "true", false],
      [3, "true", true],
    ]);
    expect(await world.gaps()).to.deep.equal([]);
    // The daily reading finds what a late repeat has completed.
    await certificates.store(rowsOf(2, hidden.index));
    for (const time of [600, DAY]) await (world.pass(time), world.collect());
    expect(await world.collected("isConfirmed")).to.deep.equal([[true], [true]]);
  });

  it("keeps the names, and reports a missing proof, if a member shows each signer another proof", async () => {
    const text = { scope: "grp:city", hasStandardNames: true, commonName: "pump", names: ["pump.example.test"] };
    const compact = { scope: "grp:city", hasStandardNames: false, names: [] };
    const renewal = { proof: "certificate", reference: "01".repeat(8) } as const;
    /** Members 2 and 3 sign with the lying member 1, which reports nothing. */
    async function signWith(index: number, ...notes: [member: number, form: number, details: CertificateDetails][]) {
      world.pass(1);
      const entry = entryOfFacts(index, factsOf(index, 0, world.now, "est"));
      for (const [member, form, details] of notes)
        await mesh.at(member).issued.certificates.store([entry, ...detailNotes(entry, form, details)]);
      return world.now;
    }
    await signWith(1, [2, 1, { ...text, ...renewal }], [3, 1, { ...text, ...renewal, isFresh: true }]);
    const first = await signWith(2, [2, 1, { ...text, ...renewal }], [3, 1, { ...text, proof: "manifest-key" }]);
    await signWith(
      3,
      [2, 0, { ...compact, ...renewal }],
      [3, 0, { ...compact, ...renewal }],
      [2, 1, { ...text, ...renewal }],
      [3, 1, { ...text, proof: "manifest-key" }],
    );
    const last = await signWith(
      4,
      [1, 1, { ...text, ...renewal, commonName: "fake" }],
      [3, 1, { ...text, ...renewal }],
    );
    expect(await world.collected("device", "commonName", "proof", "orderedBy")).to.deep.equal([
      [1, "pump", "certificate", "device"],
      [2, "pump", null, null],
      [3, "pump", null, null],
      [4, null, null, null],
    ]);
    expect((await entriesIn(world.folder))[1]?.names).to.include("pump.example.test");
    expect(await world.gaps()).to.deep.equal([
      { type: "gap", time: first, until: last + 1, fleet: 1, reason: "incomplete" },
    ]);
  });

  it("reports a gap if one signer hides a certificate while another is down", async () => {
    const { notBefore } = await sign({ signers: [2, 3] });
    await sign({ index: 1 });
    mesh.at(3).answer = down;
    await world.collect();
    expect(await world.gaps(), "it may still be on its way").to.deep.equal([]);
    world.pass(300);
    expect(await world.collected("device")).to.deep.equal([[1]]);
    expect(await world.gaps()).to.deep.equal([
      { type: "gap", time: notBefore, until: notBefore + 1, fleet: 1, reason: "disputed" },
    ]);
  });

  it("reports no gap for a request for a revocation that has reached one member while another is down", async () => {
    const { hex: subject, notBefore: time } = await sign();
    await atMembers([1], ({ certificates }) =>
      certificates.noteRevocation({ kind: "device", index: 0, time, subject }),
    );
    mesh.at(3).answer = down;
    world.pass(300);
    expect(await world.collected("device")).to.deep.equal([[0]]);
    expect(await world.gaps()).to.deep.equal([]);
  });

  it("lets no notes displace a certificate from a page, from which handovers and CRLs are made", async () => {
    const names = Array.from({ length: 100 }, (_, i) => `${i}.${"a".repeat(40)}.example.test`);
    const { certificates } = mesh.at(1).issued;
    const issued = Array.from({ length: 1_010 }, (_, k) => entryOfFacts(0, factsOf(0, k, NOW + k, "acme")));
    const details = { proof: "acme-credential", scope: "", hasStandardNames: false, names } as const;
    await certificates.store(issued.flatMap((entry) => [entry, ...detailNotes(entry, 1, details)]));
    const rows = rowsOf(1, 0);
    expect(rows.filter((entry) => !isNote(entry))).to.deep.equal(issued);
    expect(detailsIn(rows)(issued.at(-1) as string)?.names[0]).to.equal(names[0]);
    expect(certificates.ofDevice(0)).to.deep.equal(issued);
  });

  it("catches up after an outage of members, which it reports meanwhile", async () => {
    await world.collect();
    await sign();
    const answers = [1, 2].map((number) => mesh.at(number).answer);
    mesh.at(1).answer = mesh.at(2).answer = down;
    world.pass(3_600);
    expect(await failureOf(world.collect())).to.equal("record-unavailable");
    expect(await world.gaps()).to.deep.equal([
      { type: "gap", time: NOW, until: world.now, fleet: 1, reason: "pending" },
    ]);
    [mesh.at(1).answer, mesh.at(2).answer] = answers as [never, never];
    expect(await world.collected("device")).to.deep.equal([[0]]);
    expect(await world.gaps()).to.deep.equal([]);
  });

  it("keeps names and proofs across a rotation that replaces all signers", async () => {
    await sign({ commonName: "before" });
    await mesh.rotate([4, 5, 6, 7]);
    await mesh.settled([4, 5, 6, 7]);
    await sign({ commonName: "after", signers: [5, 6, 7] });
    expect(await world.collected("commonName", "isConfirmed")).to.deep.equal([
      ["before", true],
      ["after", true],
    ]);
    expect(await world.gaps()).to.deep.equal([]);
  });

  it("outlasts the members' record, and reports the days that were deleted while it was not collected", async () => {
    const renewFor = async (days: number): Promise<void> => {
      for (let day = 0; day < days; day++) await sign().then(() => world.pass(DAY));
      await sweep();
    };
    await world.collect();
    await renewFor(6);
    expect(await world.collected("device")).to.have.length(6);
    expect(await world.gaps()).to.deep.equal([]);
    const stopped = world.now;
    await renewFor(10);
    const times = (await world.collected("time")).flat() as number[];
    expect(times).to.have.length(6 + 7);
    const [gap, ...others] = await world.gaps();
    expect([gap?.reason, others]).to.deep.equal(["not-collected", []]);
    expect(gap?.time).to.be.within(stopped - 300, stopped);
    expect(gap?.until).to.be.within(world.now - RECORD_KEPT.seconds, world.now - RECORD_KEPT.seconds + 300);
    expect(await world.gaps({ since: world.now - DAY })).to.deep.equal([]);
    expect(await world.gaps({ fleet: 2 })).to.deep.equal([]);
  });

  it("reports the gaps of the members' record and of the ledger's nodes", async () => {
    world.emit("Held", [1]);
    world.pass(50);
    world.emit("Held", [2]);
    world.firstKept = 3;
    await atMembers([1, 2, 3], (issued) => issued.remember({ gaps: [[NOW - 90, NOW - 30]] }));
    expect(await world.collected("device")).to.deep.equal([[2]]);
    expect((await world.gaps()).map(({ reason, until }) => [reason, until])).to.deep.equal([
      ["not-recorded", NOW - 30],
      ["ledger-pruned", NOW + 50],
    ]);
  });

  it("records only finalised events, and reads a chain again that was restored from a backup", async () => {
    world.emit("Held", [1]);
    world.depth = 2;
    expect(await world.collected("device")).to.deep.equal([]);
    world.depth = 0;
    expect(await world.collected("device")).to.deep.equal([[1]]);
    [world.events, world.times] = [[], world.times.slice(0, 2)];
    world.pass(60);
    world.emit("Revoked", [2]);
    expect(await world.collected("device")).to.deep.equal([[1], [2]]);
  });

  it("keeps the entries of a fleet that another registrar has taken, and ends them with a gap", async () => {
    await sign();
    await world.collect();
    for (const time of [300, DAY]) await (world.pass(time), world.collect({ fleets: [] }));
    expect(await entriesIn(world.folder)).to.have.length(1);
    expect(await world.gaps()).to.deep.equal([
      { type: "gap", time: NOW + 1, until: NOW + 301, fleet: 1, reason: "transferred" },
    ]);
  });

  it("refuses an author that is empty or too long", () => {
    for (const orderedBy of ["", "x".repeat(201)])
      expect(() => authorOf({ orderedBy })).to.throw("1 to 200 characters");
  });

  it("fills a restored backup up from the members and the ledger", async () => {
    await sign();
    await world.collect();
    const backup = await scratchFolder();
    await cp(world.folder.file("audit", "audit.sqlite"), folderAt(backup).file("audit", "audit.sqlite"));
    world.pass(600);
    await sign({ index: 1 });
    await world.order("user:alice", "revocation", [1]);
    world.emit("Revoked", [1]);
    expect((await world.collected("orderedBy")).flat()).to.deep.equal(["device", "device", "user:alice"]);
    world.folder = folderAt(backup);
    expect((await world.collected("orderedBy")).flat()).to.deep.equal(["device", "device", "registrar"]);
    expect(await world.gaps()).to.deep.equal([]);
  });

  it("leaves its database alone while a backup copies it", async () => {
    await world.collect();
    const mark = world.folder.file("audit", `audit.sqlite${COPYING_SUFFIX}`);
    await writeFile(mark, "");
    expect(await failureOf(AuditStore.use(world.folder, () => 1, AbortSignal.timeout(60)))).not.to.equal("none");
    const [waiting] = await Promise.all([AuditStore.use(world.folder, () => 1), rm(mark)]);
    expect(waiting).to.equal(1);
  });

  it("deletes an entry once its retention after the certificate's end has passed on both clocks", async () => {
    await AuditStore.use(world.folder, (store) => store.setRetention(2 * DAY));
    const { expires } = await sign();
    world.emit("Held", [1]);
    await world.collect();
    world.pass(2 * DAY + 10);
    expect(await world.collected("type")).to.deep.equal([["issuance"]]);
    world.pass(DAY);
    await world.collect({ final: { number: world.times.length - 1, timestamp: expires + 2 * DAY } });
    expect(await entriesIn(world.folder), "the ledger's time is earlier").to.have.length(1);
    expect(await world.collected("type")).to.deep.equal([]);
    world.pass(DAY);
    expect(await world.collected("type"), "the members still have it").to.deep.equal([]);
  });

  it("exports gaps first, and no formula or control character", async () => {
    await sign({ serialNumber: '=HYPERLINK("x")' });
    await world.order("token:\u001b[2J;@SUM(1)", "hold", [0]);
    world.emit("Held", [0]);
    await world.collect();
    const gap = { type: "gap", time: 0, until: 60, fleet: 1, reason: "disputed" } as const;
    const linesOf = async (format: "csv" | "jsonl"): Promise<string[]> => {
      let text = "";
      for await (const part of auditText(format, [gap], auditEntries(world.folder))) text += part;
      expect(text).not.to.contain("\u001b");
      return text.trim().split(/\r?\n/);
    };
    const [, first, issuance, hold] = await linesOf("csv");
    expect(first).to.equal('"gap","1970-01-01T00:00:00Z","1970-01-01T00:01:00Z",1,,,,,,,,,,,,"disputed",,');
    expect(issuance).to.contain(`,"'=HYPERLINK(""x"")",`);
    expect(hold).to.contain(";'@SUM(1)");
    expect((await linesOf("jsonl")).map((line) => JSON.parse(line))).to.deep.equal([
      gap,
      ...(await entriesIn(world.folder)),
    ]);
  });
});
