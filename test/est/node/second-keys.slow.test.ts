/** The record of second keys and forwarding members, as four real signers write it. */
import { expect } from "chai";

import { createMetrics } from "../../../src/base/runtime/metrics.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { generateDeviceKey, softwareIdentity } from "../../../src/ca/client/provisioning/identity.js";
import { makeCertificateRequest } from "../../../src/ca/core/x509/csr-proofs.js";
import { prepareClaim } from "../../../src/ca/node/issuing/pipeline.js";
import { fingerprintOf } from "../../../src/ca/node/record/certificate-log.js";
import { ALL_DEVICES } from "../../../src/ca/node/record/entry-table.js";
import { reportReenrolments } from "../../../src/ca/node/record/reenrolment-alarm.js";
import type { Origin } from "../../../src/ca/record/notes.js";
import { FROST_KIND } from "../../../src/committee/core/member-messages.js";
import { encodeEstRequest } from "../../../src/est/core/est-request.js";
import { clonesIn } from "../../../src/fleet/fleet-record.js";
import { certificatesIn, splitSerialsIn } from "../../../src/fleet/record-merging.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { ed25519Holder } from "../../ca/core/fixtures.js";
import { factsOf } from "../../ca/node/record/record-mesh.js";
import { withoutDiskSynchronisation } from "../../savings.js";
import { DAY, EstCommittee } from "./est-committee.js";
import { BASE, SCOPE, codesMessage } from "./est-world.js";

async function newKey() {
  const privateKey = generateDeviceKey(KEY_TYPE.ed25519);
  const { key, sign } = softwareIdentity(privateKey);
  return { privateKey, key, csr: await makeCertificateRequest({ commonName: "x", key }, sign) };
}
const [device, other] = [await newKey(), await newKey()];
const SEATS = [1, 2, 3, 4];
const accountOf = (seat: number): string => `0x${`a${seat}`.repeat(20)}`;
const RENEWAL = { proof: "certificate" } as const;

describe("the signers' notes", () => {
  withoutDiskSynchronisation();
  let mesh: EstCommittee;
  let count = 0;
  beforeEach(async () => {
    mesh = await EstCommittee.found([ed25519Holder(), ed25519Holder(), ed25519Holder()], DAY);
    const accounts = new Map(SEATS.map((seat) => [seat, accountOf(seat)]));
    Object.assign(mesh.world.signingStatus.inOffice().committee, { accounts });
  });
  afterEach(() => mesh.close());
  after(removeScratchFolders);

  const reports = (view: "page" | "last" = "page") =>
    mesh.seats.map(({ issued }) => ({
      ...issued.certificates[view](ALL_DEVICES, 0),
      name: "",
      known: null,
      begins: 0,
    }));
  const recorded = (view?: "last") => certificatesIn(reports(view), 1, 3);
  const reenrolled = () => recorded("last").flatMap(({ isReenrolment, key }) => (isReenrolment ? [key] : []));
  const copiesUntil = (recordReaches: number) => Object.assign(mesh.world.issuing.inheritance, { recordReaches });

  async function byCode({ key, csr }: typeof device, seat = 1): Promise<Uint8Array> {
    const characters = `code ${count++}`;
    const list = codesMessage([[BASE, characters, key]], { expiry: mesh.world.now + DAY });
    await Promise.all(mesh.seats.map(({ est }) => est.codes.take(list)));
    return mesh.enrol(seat, csr, { code: { index: BASE, characters } });
  }

  /** Has members claim a certificate as they do for an agent. Each sees another code or certificate. */
  async function claim({ key }: typeof device, origin: Origin, { seats = [1, 2, 3], index = BASE, after = 200 } = {}) {
    const [now, k] = [(mesh.world.now += after), count++];
    const facts = { ...factsOf(index, k, now), key };
    for (const seat of seats) {
      const shown = { ...origin, reference: String(seat).repeat(16), scope: SCOPE };
      const judged = {
        serial: { index, period: Math.floor(now / DAY), k },
        compact: facts.serial,
        facts,
        origin: shown,
      };
      await (
        await prepareClaim({ ...mesh.world.issuing, issued: mesh.at(seat).issued }, judged)
      )();
    }
  }

  function alarmOf(seat: number) {
    const [metrics, lines] = [createMetrics(false), [] as unknown[]];
    reportReenrolments(mesh.at(seat).issued.reenrolments, metrics, {
      warn: (fields: unknown) => void lines.push(fields),
    });
    return { lines, samples: async () => (await metrics.text()).match(/^swarmkeep.*/gm) };
  }

  for (const way of ["the header Client-Cert", "handshakes"]) {
    it(`reports a second key that renews at new members by ${way}`, async () => {
      const renew = (certificate: Uint8Array, { csr, privateKey }: typeof device) =>
        mesh.post(csr, way === "handshakes" ? { shown: [certificate, privateKey] } : { forwarded: certificate });
      let own = await byCode(device);
      await mesh.setDay(0.3);
      let second = await mesh.post(other.csr, { shown: [own, device.privateKey] });
      await mesh.replaceMembers();
      for (const day of [1, 2, 3]) {
        await mesh.setDay(day);
        own = await renew(own, device);
        await mesh.setDay(day + 0.3);
        second = await renew(second, other);
      }
      const clone = clonesIn(recorded("last")).get(BASE);
      expect(clone?.keys).to.have.members([device.key, other.key].map(fingerprintOf));
      expect(clone?.mayBeReplay).to.equal(way === "handshakes" ? undefined : true);
    });
  }

  it("reports nothing for a client of the header Client-Cert that changes its key", async () => {
    let [certificate, holder] = [await byCode(device), device];
    for (const [day, next] of [device, device, other, other, other].entries()) {
      await mesh.setDay(day + 1);
      const proof = next === holder ? { forwarded: certificate } : { shown: [certificate, holder.privateKey] as const };
      [certificate, holder] = [await mesh.post(next.csr, proof), next];
    }
    expect([clonesIn(recorded()).size, reenrolled()]).to.deep.equal([0, []]);
  });

  it("names the member that has forwarded a request, also after a handover", async () => {
    await byCode(device, 4);
    await mesh.replaceMembers();
    expect(recorded()[0]?.forwardedBy).to.deep.equal([{ seat: 4, account: accountOf(4) }]);
    expect(splitSerialsIn(reports(), 1, recorded())).to.deep.equal([]);
  });

  it("names a member that gives each signer another start time, once more than f report it", async () => {
    const certificate = await byCode(device);
    await mesh.setDay(1);
    const { now, identity } = mesh.world;
    for (const seat of [1, 2]) {
      const request = encodeEstRequest({
        period: Math.floor(now / DAY),
        k: 0,
        notBefore: now - seat,
        csr: device.csr,
        certificate,
      });
      await (
        await mesh.at(seat).est.topic({ kind: FROST_KIND.est, number: 0, seat: 4, tlsKey: identity.spki, request })
      ).claim?.();
      const named = splitSerialsIn(reports(), 1, recorded()).map(({ account }) => account);
      expect(named).to.deep.equal(seat === 1 ? [] : [accountOf(4)]);
    }
  });

  it("reports a code for another key in the record, the log and a metric that outlasts a restart", async () => {
    const { lines, samples } = alarmOf(1);
    await byCode(device);
    await mesh.setDay(0.1);
    await byCode(device);
    await claim(other, { proof: "code" }, { index: BASE + 1 });
    expect([lines, await samples(), reenrolled()]).to.deep.equal([[], null, []]);
    await mesh.setDay(0.2);
    await byCode(other);
    expect(lines).to.have.length(1);
    expect(lines[0]).to.include({ device: BASE, proof: "code", previousFingerprint: fingerprintOf(device.key) });
    const expected = [`swarmkeep_reenrolment_timestamp_seconds{fleet="1"} ${mesh.world.now}`];
    expect([await samples(), await alarmOf(1).samples()]).to.deep.equal([expected, expected]);
    for (let i = 0; i < 3; i++) await claim(other, RENEWAL);
    await mesh.replaceMembers();
    expect(reenrolled()).to.deep.equal([fingerprintOf(other.key)]);
  });

  it("reports each enrolment that changes the key, also back to the delivered one", async () => {
    const { lines } = alarmOf(1);
    await claim(device, { proof: "manifest-key" });
    for (const [i, proof] of (["factory-certificate", "manifest-key", "pre-shared-key", "code"] as const).entries())
      await claim(i % 2 === 0 ? other : device, { proof });
    expect([lines.length, reenrolled().length]).to.deep.equal([4, 4]);
  });

  it("records another key that was first shown to each signer alone", async () => {
    const { lines } = alarmOf(1);
    await claim(device, { proof: "code" });
    for (const seats of [[1], [2], [3], [1, 2, 3]]) await claim(other, { proof: "code" }, { seats });
    expect([lines.length, reenrolled().length]).to.deep.equal([1, 1]);
  });

  it("reports another key that enrols during a handover once the record is copied, despite a backdated renewal", async () => {
    await claim(device, { proof: "code" }, { seats: [4] });
    const [{ lines }, { issued }] = [alarmOf(1), mesh.at(1)];
    copiesUntil(BASE);
    await claim(other, { proof: "code" });
    await claim(other, RENEWAL, { after: -30 });
    await claim(other, { proof: "code" }, { index: BASE + 1 });
    await issued.reenrolments.catchUp(() => BASE, 1);
    await issued.certificates.takeOver(reports()[3]?.entries ?? [], () => true);
    for (const time of [2, 3]) await issued.reenrolments.catchUp(() => BASE + 2, time);
    expect(lines).to.have.length(1);
  });
});
