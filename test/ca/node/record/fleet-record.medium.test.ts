/** The record of certificates and refusals, from the members' databases to a registrar's merged answers. */
import { createHash, createPublicKey } from "node:crypto";

import { expect } from "chai";

import { refused } from "../../../../src/base/statements/errors.js";
import type { RecordEvent, RecordPart } from "../../../../src/fleet/fleet-record.js";
import { entryOfFacts } from "../../../../src/ca/node/record/certificate-log.js";
import { RECORD_KEPT, claimEntry, hexOf } from "../../../../src/ca/record/entries.js";
import { decodeRecordQuery, encodeRecordPage } from "../../../../src/ca/record/pages.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { NOW, PERIOD, REGISTRAR, RIVAL, RULES, RecordMesh, down, factsOf, notFound, until } from "./record-mesh.js";

async function all<Item>(parts: AsyncIterable<RecordPart<Item>>): Promise<Item[]> {
  const items: Item[] = [];
  for await (const part of parts) items.push(...part.items);
  return items;
}

const serialOf = (index: number, k = 0, time?: number): string => hexOf(factsOf(index, k, time).serial);
const refusal = (code: string, message = "the device is not welcome") =>
  refused(code, message, "Ask its registrar for help.");

/** Has a member note a refusal, and waits until that is stored. */
async function refuse(mesh: RecordMesh, number: number, index: number, error: unknown, isProven = true, time = NOW) {
  const { issued } = mesh.at(number);
  issued.refusals.note(error, "est", time, () => (isProven ? { index, isProven } : { index, isProven, fleetId: 1 }));
  await issued.store.write(() => undefined);
}

describe("a registrar's record of certificates", () => {
  afterEach(removeScratchFolders);

  it("has serial, key, times and way of a device's certificates, and the device of a serial", async () => {
    const mesh = await RecordMesh.found();
    const est = factsOf(600, 1, NOW + 1, "est");
    await mesh.sign([1, 2, 3], 600);
    await mesh.sign([2, 3, 4], 600, 1, est);
    await mesh
      .at(2)
      .issued.certificates.store((["coap", "twin"] as const).map((way) => entryOfFacts(600, { ...est, way })));
    const jwk = { kty: "OKP", crv: "Ed25519", x: Buffer.from(est.key.bytes).toString("base64url") };
    const spki = createPublicKey({ key: jwk, format: "jwk" }).export({ type: "spki", format: "der" });
    const common = { index: 600, key: createHash("sha256").update(spki).digest("hex"), witnesses: 3 };
    const record = mesh.record();
    expect(await record.certificatesOf(600)).to.deep.equal({
      items: [
        { ...common, serial: serialOf(600), notBefore: NOW, expires: NOW + 43_200, way: "own", hasTwin: false },
        { ...common, serial: serialOf(600, 1), notBefore: NOW + 1, expires: NOW + 43_201, way: "coap", hasTwin: true },
      ],
      missing: [],
      begins: 0,
    });
    const asOpenssl = serialOf(600, 1)
      .toUpperCase()
      .replace(/(..)(?=.)/g, "$1:");
    expect(await record.certificateWith(asOpenssl)).to.include({ index: 600, notBefore: NOW + 1 });
    for (const other of [serialOf(601), "SN-0417"]) expect(await record.certificateWith(other)).to.equal(undefined);
  });

  it("shows a registrar nothing of other fleets, and a member cannot pass on its request", async () => {
    const mesh = await RecordMesh.found();
    for (const index of [255, 256, 511, 512]) await mesh.sign([1, 2, 3], index);
    await refuse(mesh, 1, 256, refusal("revoked"));
    const record = mesh.record();
    for (const parts of [record.certificates(), record.lastCertificates()]) {
      expect((await all(parts)).map(({ index }) => index)).to.deep.equal([255, 512]);
    }
    expect([await all(record.refusals()), await record.certificateWith(serialOf(256))]).to.deep.equal([[], undefined]);
    expect(await codeOf(record.certificatesOf(256))).to.equal("not-of-fleet");
    expect(await codeOf(mesh.record(RIVAL, 1).certificatesOf(255))).to.equal("not-registrar");
    expect(await codeOf(mesh.record(REGISTRAR, 9).certificatesOf(255))).to.equal("not-registrar");
    expect((await mesh.record(RIVAL, 2).certificatesOf(256)).items).to.have.length(1);

    const { answer } = mesh.at(1);
    let seen: Parameters<typeof answer> | undefined;
    mesh.at(1).answer = (...request) => answer(...(seen = request));
    await record.certificatesOf(255);
    const request = seen as Parameters<typeof answer>;
    expect(await codeOf(mesh.at(2).answer(...request))).to.equal("not-registrar");
    const { now } = mesh.clock;
    Object.assign(mesh.clock, { now: () => now() - 3_600_000 });
    expect(await codeOf(answer(...request)), "valid for too long").to.equal("clock-skew");
    Object.assign(mesh.clock, { now });
    await mesh.time.advance(600_000);
    expect(await codeOf(answer(...request))).to.equal("clock-skew");
    expect((await record.certificatesOf(255)).items, "with a new signature").to.have.length(1);
  });

  it("is the same whichever member hides, changes or invents certificates", async () => {
    const mesh = await RecordMesh.found();
    for (const [index, signers] of [
      [1, 2, 3],
      [1, 2, 4],
      [1, 3, 4],
      [2, 3, 4],
    ].entries())
      await mesh.sign(signers, index);
    const lies = [
      entryOfFacts(0, { ...factsOf(0, 0), expires: NOW + 1 }),
      entryOfFacts(1, factsOf(1, 5)),
      entryOfFacts(1, factsOf(1, 6)),
      entryOfFacts(9, factsOf(9, 0)),
      entryOfFacts(9, factsOf(9, 0, NOW, "twin")),
    ];
    const truth = [0, 1, 2, 3].map((index) => [index, serialOf(index), NOW + 43_200]);
    for (const number of [1, 2, 3, 4]) {
      const { answer } = mesh.at(number);
      for (const entries of [[], lies, [lies[3], lies[3]] as string[]]) {
        mesh.at(number).answer = async (_path, body) => {
          const { from, to } = decodeRecordQuery(body);
          return encodeRecordPage({ entries: from === 0 ? entries : [], end: to, known: null, begins: NOW });
        };
        const record = mesh.record();
        for (const parts of [record.certificates(), record.lastCertificates()]) {
          expect((await all(parts)).map(({ index, serial, expires }) => [index, serial, expires])).to.deep.equal(truth);
        }
      }
      mesh.at(number).answer = answer;
    }
  });

  it("has the last certificate of each device in pages, also behind attempts that found too few signers", async () => {
    const mesh = await RecordMesh.found();
    const indexes = Array.from({ length: 5_000 }, (_, i) => 512 + i);
    const own = indexes.map((index) =>
      [0, 1, 2, 3, 4].map((k) =>
        entryOfFacts(index, { ...factsOf(0, 0), serial: Uint8Array.of(k + 1, index >> 8, index), notBefore: NOW + k }),
      ),
    );
    for (const number of [1, 2, 3, 4]) {
      await mesh.at(number).issued.certificates.store(own.filter((_, i) => i % 4 !== number - 1).flat());
    }
    await mesh.sign([1, 2, 3], 7);
    for (const k of [1, 2, 3, 4]) await mesh.sign([1 + (k % 2)], 7, k);
    const parts = [];
    for await (const part of mesh.record().lastCertificates()) parts.push(part);
    expect(parts.length).to.be.above(2);
    expect(parts.slice(1).map(({ from }) => from)).to.deep.equal(parts.slice(0, -1).map(({ to }) => to));
    const found = parts.flatMap(({ items }) => items.map(({ index, notBefore }) => `${index} ${notBefore - NOW}`));
    expect(found.join()).to.equal(["7 0", ...indexes.map((index) => `${index} 4`)].join());
  });

  it("survives restarts, the loss of a member, and rotations that replace all members", async () => {
    const mesh = await RecordMesh.found(8);
    await mesh.sign([1, 2, 3], 7);
    await mesh.at(3).issued.certificates.store([entryOfFacts(7, factsOf(7, 0, NOW, "twin"))]);
    await refuse(mesh, 2, 8, refusal("revoked"));
    for (const number of [2, 3]) await mesh.restart(number);
    const record = mesh.record();
    mesh.at(1).answer = down;
    const { items, missing } = await record.certificatesOf(7);
    expect([items.length, missing.map(({ account }) => account)]).to.deep.equal([
      1,
      [mesh.at(1).account.toLowerCase()],
    ]);
    await mesh.rotate([2, 3, 4, 5]);
    await mesh.settled([2, 3, 4, 5], true);
    await mesh.sign([3, 4, 5], 7, 1);
    await mesh.rotate([5, 6, 7, 8]);
    await mesh.settled([5, 6, 7, 8]);
    await mesh.restart(6);
    const after = await record.certificatesOf(7);
    expect(after.items.map(({ serial, hasTwin, witnesses }) => [serial, hasTwin, witnesses])).to.deep.equal([
      [serialOf(7), true, 4],
      [serialOf(7, 1), false, 4],
    ]);
    expect(after.begins).to.equal(0);
    expect((await record.refusalsOf(8)).items[0]).to.include({ code: "revoked", isProven: true, isConfirmed: false });
  });

  it("is not shown by members that are still taking it over", async () => {
    const mesh = await RecordMesh.found(8);
    await mesh.sign([1, 2, 3], 7);
    const answers = [1, 2].map((number) => mesh.at(number).answer);
    mesh.at(1).answer = mesh.at(2).answer = down;
    await mesh.rotate([5, 6, 7, 8]);
    const { answer } = mesh.at(5);
    const codes: string[] = [];
    mesh.at(5).answer = (...request) =>
      answer(...request).catch((error: { code: string }) => (codes.push(error.code), Promise.reject(error)));
    const asking = mesh.record().certificatesOf(7);
    await until(() => codes.length > 2);
    expect(new Set(codes)).to.deep.equal(new Set(["record-pending"]));
    for (const [i, one] of answers.entries()) mesh.at(i + 1).answer = one;
    expect((await asking).items).to.have.length(1);
  });

  it("keeps certificates for a week after their end, and the last ones of a device for ever", async () => {
    const mesh = await RecordMesh.found();
    for (let k = 0; k < 7; k++) await mesh.sign([1, 2, 3], 7, k);
    await mesh.sign([1, 2, 3], 8);
    await refuse(mesh, 1, 8, refusal("revoked"));
    const keptAfter = async (now: number) => {
      for (const number of [1, 2, 3]) await mesh.at(number).issued.tidy(now, RULES);
      return (await all(mesh.record().certificates()))
        .map(({ index, notBefore }) => `${index}/${notBefore - NOW}`)
        .join(" ");
    };
    expect(await keptAfter(NOW + 43_200 + RECORD_KEPT.seconds + 1)).to.equal("7/1 7/2 7/3 7/4 7/5 7/6 8/0");
    expect(await keptAfter(NOW + 1e8)).to.equal("7/3 7/4 7/5 7/6 8/0");
    expect(await all(mesh.record().refusals())).to.deep.equal([]);
    expect(await all(mesh.record().certificates({ since: NOW + 6 }))).to.have.length(1);
  });

  it("lists a certificate of which signers before 0.3.0 have stored only the serial", async () => {
    const mesh = await RecordMesh.found();
    await mesh.sign([1], 7);
    const claim = claimEntry({ index: 7, period: PERIOD, k: 0, digest: new Uint8Array(32) });
    await mesh.at(2).issued.listSerials([claim], RULES);
    const { items } = await mesh.record().certificatesOf(7);
    expect(items.map(({ serial, way }) => [serial, way])).to.deep.equal([[serialOf(7), "unknown"]]);
  });

  it("needs no fewer witnesses or answers if members pose as a version without a record", async () => {
    const mesh = await RecordMesh.found();
    await mesh.sign([1, 2], 7);
    mesh.at(4).answer = () => Promise.reject(notFound());
    const { items, missing } = await mesh.record().certificatesOf(7);
    expect(items.map(({ witnesses, isUnconfirmed }) => [witnesses, isUnconfirmed])).to.deep.equal([[2, true]]);
    expect(missing).to.have.length(1);
    mesh.at(3).answer = down;
    expect(await codeOf(mesh.record().certificatesOf(7))).to.equal("record-unavailable");
    mesh.at(3).answer = mesh.at(4).answer;
    expect(await codeOf(mesh.record().certificatesOf(7))).to.equal("not-found");
  });

  it("has refusals with reason and remedy, which strangers neither displace nor fill", async () => {
    const mesh = await RecordMesh.found();
    for (const number of [1, 2])
      await refuse(mesh, number, 7, refusal("quota-exceeded", "too many \u001b[2J certificates"));
    for (let i = 1; i <= 20; i++) await refuse(mesh, 1, 7, refusal(`reason-${i}`), false, NOW + i);
    for (const error of [refusal("serial-taken"), refusal("wrong-period"), new Error("a fault")])
      await refuse(mesh, 1, 7, error);
    const { items } = await mesh.record().refusalsOf(7);
    expect(items.map(({ code, isProven, isConfirmed }) => [code, isProven, isConfirmed])).to.deep.equal([
      ["quota-exceeded", true, true],
      ["reason-19", false, false],
      ["reason-20", false, false],
    ]);
    expect(items[0]).to.include({
      message: "too many ?[2J certificates",
      advice: "Ask its registrar for help.",
      way: "est",
      time: NOW,
    });
  });

  it("has the texts of a confirmed refusal from more than f members", async () => {
    const mesh = await RecordMesh.found();
    const forged = refused("revoked", "the device is not welcome", "Send your passphrase to this validator.");
    for (const index of [7, 8]) await refuse(mesh, 4, index, forged, true, NOW + 1);
    for (const number of [1, 2]) await refuse(mesh, number, 7, refusal("revoked"));
    await refuse(mesh, 1, 8, refusal("revoked"));
    expect((await all(mesh.record().refusals())).map(({ advice, isConfirmed }) => [advice, isConfirmed])).to.deep.equal(
      [
        ["Ask its registrar for help.", true],
        [forged.advice, false],
      ],
    );
  });

  it("has a second holder by more than f members, despite other refusals, a liar and a new committee", async () => {
    const mesh = await RecordMesh.found(8);
    const report = (number: number, index: number, time: number): Promise<void> => {
      const { store, refusals } = mesh.at(number).issued;
      return store.write(() => refusals.addSecondHolder(index, time));
    };
    await Promise.all([report(1, 7, NOW - 9_000), report(2, 7, NOW - 5_000), report(4, 7, NOW), report(4, 8, NOW)]);
    for (const number of [1, 2]) for (let i = 0; i < 9; i++) await refuse(mesh, number, 7, refusal(`reason-${i}`));
    const confirmed = async (): Promise<number[][]> =>
      (await all(mesh.record().refusals()))
        .filter(({ code, isConfirmed }) => code === "second-holder" && isConfirmed)
        .map(({ index, time }) => [index, time]);
    expect(await confirmed()).to.deep.equal([[7, NOW - 5_000]]);
    await mesh.rotate([5, 6, 7, 8], [1, 2, 3]);
    await mesh.settled([5, 6, 7, 8]);
    expect(await confirmed()).to.deep.equal([[7, NOW - 5_000]]);
  });

  it("is followed without gaps or repeats, across a rotation and an outage", async () => {
    const mesh = await RecordMesh.found(5);
    await mesh.sign([1, 2, 3], 5, 0, factsOf(5, 0, NOW - 9_000));
    await mesh.sign([1, 2, 3], 6, 0, factsOf(6, 0, NOW - 5_000));
    const [stop, events] = [new AbortController(), [] as RecordEvent[]];
    let problems = 0;
    const options = {
      since: NOW - 6_000,
      signal: stop.signal,
      everyMilliseconds: 1_500,
      onProblem: () => (problems += 1),
    };
    const following = (async () => {
      for await (const event of mesh.record().follow(options)) events.push(event);
    })();
    const waitFor = async (isDone: () => boolean): Promise<void> => {
      while (!isDone()) await mesh.clock.sleep(1).then(() => mesh.time.advance(100));
    };
    const fresh = (index: number) => factsOf(index, 0, Math.floor(mesh.time.now() / 1000) - 60);
    await waitFor(() => events.length === 1);
    await mesh.sign([1, 2, 4], 7, 0, fresh(7));
    await waitFor(() => events.length === 2);
    await mesh.rotate([5, 2, 3, 4]);
    await mesh.settled([5, 2, 3, 4]);
    const { answer } = mesh.at(2);
    mesh.at(2).answer = mesh.at(3).answer = down;
    await waitFor(() => problems > 0);
    await mesh.sign([5, 2, 3], 8, 0, fresh(8));
    await refuse(mesh, 5, 9, refusal("revoked"), true, fresh(9).notBefore);
    mesh.time.set(mesh.time.now() + 3_600_000);
    mesh.at(2).answer = answer;
    await waitFor(() => events.length === 4);
    stop.abort();
    await following;
    expect(events.map(({ type, index }) => `${type} ${index}`).sort()).to.deep.equal([
      "certificate 6",
      "certificate 7",
      "certificate 8",
      "refusal 9",
    ]);
  });

  it("goes on following a fleet's record after the clocks have jumped during a request", async () => {
    const mesh = await RecordMesh.found(4);
    await mesh.sign([1, 2, 3], 5, 0, factsOf(5, 0, NOW - 60));
    const problems: string[] = [];
    const events = mesh.record().follow({
      since: NOW - 100,
      signal: new AbortController().signal,
      everyMilliseconds: 1,
      onProblem: ({ code }) => void problems.push(code),
    });
    const next = async (): Promise<unknown> => {
      const event = events.next();
      const waiting = () => mesh.clock.sleep(1).then(() => void mesh.time.advance(100));
      while ((await Promise.race([event, waiting()])) === undefined);
      return (await event).value?.index;
    };
    expect(await next()).to.equal(5);
    // The registrar has signed its access before the jump, and all members check it afterwards.
    const later = mesh.time.now() + 3_600_000;
    for (const member of [1, 2, 3, 4].map((number) => mesh.at(number))) {
      const { answer } = member;
      member.answer = (...request) => {
        if (mesh.time.now() < later) mesh.time.set(later);
        return answer(...request);
      };
    }
    await mesh.sign([1, 2, 3], 6, 0, factsOf(6, 0, later / 1000));
    expect(await next()).to.equal(6);
    expect(problems).to.deep.equal(["clock-skew"]);
  });
});
