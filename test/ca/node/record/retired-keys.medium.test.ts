/** A member's answers, after a re-key, to a thief of the previous group keys and to an honest device. */
import { expect } from "chai";
import { hexlify } from "ethers";

import { positiveRecord } from "../../../../src/attestation/node/anonymous/positive-record.js";
import { blstBls } from "../../../../src/base/runtime/blst.js";
import { DEVICE_CLASS, REVOCATION_REASON } from "../../../../src/base/statements/cose.js";
import { attestationToSign, encodeAttestationRecord } from "../../../../src/ca/core/attestation-record.js";
import { signCandidacy } from "../../../../src/ca/core/candidacy.js";
import type { CertificateFields } from "../../../../src/ca/core/certificate.js";
import { judgeIssuance } from "../../../../src/ca/core/issuance.js";
import { encodeRevokeRequest } from "../../../../src/ca/core/messages.js";
import { REQUEST_KIND, signRequest } from "../../../../src/ca/core/request.js";
import { signDeviceRevocation } from "../../../../src/ca/core/revocation-request.js";
import { makeCertificateRequest } from "../../../../src/ca/core/x509/csr-proofs.js";
import { deviceCertificateToSign } from "../../../../src/ca/core/x509/x509-leaf.js";
import { coSignCandidacy } from "../../../../src/ca/node/candidacy.js";
import { addBareSerials } from "../../../../src/ca/node/record/bare-serials.js";
import { judgeAgentRequest, judgingState } from "../../../../src/ca/node/issuing/agent-requests.js";
import { entryOfFacts } from "../../../../src/ca/node/record/certificate-log.js";
import { expectRecorded } from "../../../../src/ca/node/record/retired-keys.js";
import { type RetiredOptions, retiredCertificates } from "../../../../src/ca/node/record/retired-certificates.js";
import { judgeSmallDevice } from "../../../../src/ca/node/issuing/small-device-signer.js";
import { coSignRevocation } from "../../../../src/ca/node/revocation/revoking.js";
import { END_OF_INDEXES, type Entry, type Way, hearsayOf } from "../../../../src/ca/record/entries.js";
import type { Gap } from "../../../../src/ca/record/gaps.js";
import { committeeTrust } from "../../../../src/committee/node/office/generations.js";
import { SigningStatus } from "../../../../src/committee/node/signing-status.js";
import { judgeEst } from "../../../../src/est/core/est-issuance.js";
import { publicKeyStruct } from "../../../../src/ledger/points.js";
import { Projection } from "../../../../src/ledger/projection.js";
import { payloadAt } from "../../../attestation/node/payloads.js";
import { codeOf } from "../../../errors.js";
import { ledgerEvent, registerFleet } from "../../../ledger/support/events.js";
import * as mesh from "../../core/fixtures.js";
import * as fleet from "../../core/issuance-fixture.js";

const { NOW, checks, externalAad, meshId, trust } = mesh;
const { INDEX, PERIOD, SCOPE, channel, own } = fleet;
const [LIFETIME, DAY] = [3_600, 86_400];
const GRACE = 366 * DAY;
const thief = mesh.ed25519Holder("thief");

const fieldsOf = ({ key }: mesh.Holder, changes: Partial<CertificateFields> = {}): CertificateFields =>
  mesh.certificateFields({ index: INDEX, scope: SCOPE, key, deviceClass: DEVICE_CLASS.gateway, ...changes });

/** Returns a member of generation 2 whose record has the device's certificate of generation 1. */
function memberWith(
  coverage: { readonly isCopying?: boolean; readonly recordGaps?: readonly Gap[] } = {},
  entries: readonly Entry[] = [entryOfFacts(INDEX, { ...fieldsOf(own), way: "own" })],
  more: Partial<RetiredOptions> = {},
) {
  const projection = new Projection();
  const parameters = { certificatePeriodSeconds: BigInt(fleet.PERIOD_SECONDS), headLifetimeSeconds: 900n };
  projection.apply(ledgerEvent("anchor", "GenesisAccepted", { parameters }));
  const policy = { scopes: [SCOPE], maximumLifetime: LIFETIME, quota: 4, graceSeconds: GRACE };
  registerFleet(projection, { fleetId: 1, batch: 0, base: INDEX, count: 1, policy });
  const former = { blsKey: publicKeyStruct(trust.keys.bls), edKey: hexlify(trust.keys.ed25519) };
  projection.generation = (generation) => (generation === 1n ? (former as never) : undefined);
  projection.successions.set(2n, { since: BigInt(NOW - 100) } as never);
  const record = {
    certificates: { ofDevice: () => entries },
    coverage: { isCopying: false, recordGaps: [], ...coverage },
    lifetimeOf: () => LIFETIME,
  };
  const signingStatus = Object.assign(new SigningStatus(projection), {
    finalised: { number: 1, timestamp: NOW },
    committee: { generation: 2, keys: { bls: trust.keys.bls, ed25519: thief.key.bytes } },
    signer: { partial: () => undefined },
    silence: undefined,
    doubts: () => undefined,
  });
  signingStatus.expectIssued = (certificate) => expectRecorded(record, certificate);
  const separators = { anchor: externalAad, revocations: mesh.revocations, registry: externalAad };
  const issued = { hasSigned: () => false, certificates: { hasScope: () => false } };
  const copied = { coverage: { recordReaches: END_OF_INDEXES }, replication: { isPending: false } };
  const retired = retiredCertificates({ ...record, ...copied, projection, provenClassOf: () => undefined, ...more });
  return { context: { meshId, separators }, signingStatus, checks, issued, retired, nowSeconds: () => NOW };
}
type Member = ReturnType<typeof memberWith>;

async function renew(
  member: Member,
  holder: mesh.Holder,
  fields: CertificateFields,
  more = {},
  over = {},
): Promise<unknown> {
  const { enrolment: _, joinMethod: __, ...common } = fleet.enrolRequest;
  const request = { ...common, ...more, kind: REQUEST_KIND.renew, key: holder.key, certificate: mesh.issue(fields) };
  return judgeAgentRequest(member as never, await signRequest(request, holder, externalAad), { ...channel, ...over });
}

async function renewByEst(member: Member, holder: mesh.Holder, fields: CertificateFields): Promise<unknown> {
  const certificate = mesh.signX509(deviceCertificateToSign(fields, [], fleet.authority));
  const csr = await makeCertificateRequest({ commonName: "device", key: holder.key }, async (one) => holder.sign(one));
  const { trust: known, ledger } = judgingState(member as never);
  const rules = { ...fleet.estRules, trust: known, ledger };
  return judgeEst({ period: PERIOD, k: 0, notBefore: NOW, csr, certificate }, rules);
}

async function renewAsSmall(member: Member, holder: mesh.Holder, fields: CertificateFields): Promise<unknown> {
  const { enrolment: _, joinMethod: __, ...common } = fleet.enrolRequest;
  const request = { ...common, kind: REQUEST_KIND.renew, key: holder.key, certificate: mesh.issue(fields) };
  const options = { ...member, settingsOf: async () => ({}) };
  return (await judgeSmallDevice(options as never, await signRequest(request, holder, externalAad), channel)).fresh;
}

async function revoke(member: Member, holder: mesh.Holder, fields: CertificateFields): Promise<unknown> {
  const terms = { index: INDEX, reason: REVOCATION_REASON.keyCompromise, expiry: NOW + 60 };
  const revocation = { ...terms, subject: mesh.issue(fields), channelBinding: channel.binding };
  const request = await signDeviceRevocation(revocation, holder, externalAad);
  return coSignRevocation(member as never, encodeRevokeRequest({ by: "device", request }), channel.binding);
}

const attempts = (member: Member, holder: mesh.Holder, fields = fieldsOf(holder)): Promise<string[]> =>
  Promise.all([renew, renewByEst, revoke].map((ask) => codeOf(ask(member, holder, fields))));
const all = (code: string): string[] => [code, code, code];

describe("certificates of retired group keys", () => {
  it("renews and revokes a device with the certificate that those keys have issued to it", async () => {
    expect(await attempts(memberWith(), own)).to.deep.equal(all("done"));
  });

  it("puts off X.509 before the root has certified the new keys, unless an agent would lose that form", async () => {
    const member = memberWith();
    const outcomes = () =>
      Promise.all(
        [false, true].map((dropsX509) => codeOf(renew(member, own, fieldsOf(own), { x509Names: [] }, { dropsX509 }))),
      );
    expect(await outcomes()).to.deep.equal(["keys-not-certified", "keys-not-certified"]);
    member.signingStatus.projection.successions.set(2n, { since: BigInt(NOW - 21 * 3_600) } as never);
    expect(await outcomes()).to.deep.equal(["x509-not-offered", "done"]);
  });

  it("lets a thief of retired group keys neither renew as a device, revoke it, nor become a candidate", async () => {
    expect(await attempts(memberWith(), thief)).to.deep.equal(all("generation-old"));
    const candidacy = { account: mesh.anchor, expiry: NOW + 60, channelBinding: channel.binding };
    const body = await signCandidacy({ ...candidacy, certificate: mesh.issue(fieldsOf(thief)) }, thief, externalAad);
    expect(await codeOf(coSignCandidacy(memberWith() as never, body, channel.binding))).to.equal("generation-old");
  });

  it("refuses a certificate for a recorded key that lasts longer than the recorded one", async () => {
    const longer = fieldsOf(own, { expires: fieldsOf(own).expires + 1 });
    expect(await attempts(memberWith(), own, longer)).to.deep.equal(all("generation-old"));
  });

  it("renews a recorded key with no forged scope or name that its device could not request", async () => {
    const outside = fieldsOf(own, { scope: "grp:other" });
    expect(await codeOf(renewByEst(memberWith(), own, outside))).to.equal("scope-not-allowed");
    expect(await renew(memberWith(), own, outside)).to.have.nested.property("order.fields.scope", SCOPE);
    const named = { ...fieldsOf(own), ownNames: ["bank.example.com"], commonName: "bank" };
    const { message } = (await renewByEst(memberWith(), own, named)) as { message: Uint8Array };
    expect(Buffer.from(message).includes("bank")).to.equal(false);
  });

  it("members give a forged certificate its batch's class, also on the day after the re-key", async () => {
    const member = memberWith({}, undefined, { provenClassOf: () => DEVICE_CLASS.sensor });
    expect(await renew(member, own, fieldsOf(own))).to.have.nested.property(
      "order.fields.deviceClass",
      DEVICE_CLASS.sensor,
    );
  });

  it("members let no forged certificate of retired keys into the group of another fleet", async () => {
    const [member, scope] = [memberWith(), "grp:site/doors"];
    const { projection } = member.signingStatus;
    for (const [i, one] of ["grp:site", scope].entries()) {
      const policy = { scopes: [one], maximumLifetime: LIFETIME, quota: 4, graceSeconds: GRACE };
      registerFleet(projection, { fleetId: 2 + i, batch: 0, base: 1_024 * (i + 1), count: 1, policy });
    }
    const fields = fieldsOf(own, { index: 1_024, scope });
    const attempt = () =>
      Promise.all([renew(member, own, fields, { index: 1_024, scope }), renewByEst(member, own, fields)].map(codeOf));
    expect(await attempt()).to.deep.equal(["scope-not-allowed", "scope-not-allowed"]);
    member.issued.certificates.hasScope = () => true;
    expect(await attempt()).to.deep.equal(["done", "done"]);
  });

  it("has an unknown certificate retried while the record is being copied, and serves a known one", async () => {
    const member = memberWith({ isCopying: true, recordGaps: [[0, Infinity]] });
    expect(await attempts(member, thief)).to.deep.equal(all("counters-pending"));
    expect(await attempts(member, own)).to.deep.equal(all("done"));
  });

  it("accepts an unknown certificate from a gap in the record only within its fleet's lifetime", async () => {
    const recent = memberWith({ recordGaps: [[NOW - 1_000, NOW - 500]] });
    expect(await attempts(recent, thief)).to.deep.equal(all("done"));
    const old = memberWith({ recordGaps: [[0, NOW - 10 * LIFETIME]] });
    expect(await attempts(old, thief)).to.deep.equal(all("generation-old"));
    const backdated = fieldsOf(thief, { notBefore: NOW - 11 * LIFETIME });
    expect(await attempts(old, thief, backdated)).to.deep.equal(all("generation-old"));
  });

  it("serves a device of whose certificate a version before 0.3.0 has recorded only the serial", async () => {
    const inPeriod = (period: number): Member => {
      const entries: Entry[] = [];
      const log = { ofDevice: () => [], add: (added: Entry[]) => entries.push(...added) };
      addBareSerials(log as never, [{ index: INDEX, period, k: 0 }], meshId, fleet.PERIOD_SECONDS);
      return memberWith({}, entries);
    };
    const period = Math.floor(fieldsOf(own).notBefore / fleet.PERIOD_SECONDS);
    expect(await attempts(inPeriod(period), own)).to.deep.equal(all("done"));
    expect(await attempts(inPeriod(period - 3), thief)).to.deep.equal(all("generation-old"));
    const marked = memberWith({}, [hearsayOf(entryOfFacts(INDEX, { ...fieldsOf(own), way: "own" }))]);
    expect(await attempts(marked, thief)).to.deep.equal(all("generation-old"));
  });

  it("gives no certificate or anonymous credential for an attestation record of retired group keys", async () => {
    const [member, policy] = [memberWith(), mesh.seed("policy")];
    const payload = payloadAt(NOW, { index: INDEX, key: own.key, policy });
    const signature = mesh.groupSign(fleet.enrolRequest.algorithm, attestationToSign(externalAad, payload));
    const attestation = encodeAttestationRecord(payload, signature);
    expect(await codeOf(() => positiveRecord(member as never, attestation))).to.equal("generation-old");

    const request = await signRequest({ ...fleet.enrolRequest, attestation }, own, externalAad);
    const judge = (known: Parameters<typeof judgeIssuance>[1]): Promise<string> =>
      codeOf(() => judgeIssuance(request, known, fleet.ledgerWith({}, NOW, policy), channel, NOW, checks));
    expect(await judge({ ...trust, meshId }), "before the re-key").to.equal("done");
    expect(await judge(committeeTrust(member.context, member.signingStatus.inOffice(), NOW))).to.equal(
      "attestation-needed",
    );
  });
});

describe("certificates of group keys that were retired long ago", () => {
  const old = (holder: mesh.Holder, days = 100): CertificateFields =>
    fieldsOf(holder, { notBefore: NOW - days * DAY, expires: NOW - days * DAY + LIFETIME });
  const entryOf = (fields: CertificateFields, way: Exclude<Way, "unknown"> = "own"): Entry =>
    entryOfFacts(INDEX, { ...fields, way });

  /** Returns a member of generation 3, in which two re-keys have ended. The device's batch consists of sensors. */
  function laterMember(entries = [entryOf(old(own))], more: Partial<RetiredOptions> = {}, gaps: Gap[] = []): Member {
    const member = memberWith({ recordGaps: gaps }, entries, { provenClassOf: () => DEVICE_CLASS.sensor, ...more });
    const { projection, committee } = member.signingStatus;
    Object.assign(committee as object, { generation: 3 });
    const office = projection.generation(1n);
    projection.generation = (generation) => (generation < 3n ? office : undefined);
    Object.defineProperty(projection, "office", { value: { generation: 3n } });
    projection.successions.set(2n, { since: BigInt(NOW - 90 * DAY) } as never);
    projection.successions.set(3n, { since: BigInt(NOW - 2 * DAY) } as never);
    return member;
  }

  const WAYS = [renew, renewAsSmall, renewByEst];
  const renewals = (member: Member, holder = own, fields = old(holder)): Promise<string[]> =>
    Promise.all(WAYS.map((ask) => codeOf(ask(member, holder, fields))));

  it("members renew a recorded key after two re-keys, with its batch's class in place of a forged one", async () => {
    const wanted = { generation: 3, deviceClass: DEVICE_CLASS.sensor, key: own.key };
    for (const ask of WAYS) {
      const judged = (await ask(laterMember(), own, old(own))) as { order?: { fields: object }; fields?: object };
      expect((judged.order ?? judged).fields, ask.name).to.deep.include(wanted);
    }
  });

  it("a thief of retired group keys renews no key of its own after the day, not even from a gap", async () => {
    expect(await renewals(laterMember(), thief)).to.deep.equal(all("generation-old"));
    expect(await renewals(laterMember([], {}, [[0, NOW]]), thief)).to.deep.equal(all("generation-old"));
  });

  it("members take no mark, hearsay or certificate of an ACME server for a device's recorded key", async () => {
    const entry = entryOf(old(thief));
    const ofWay = (["coap", "twin", "acme"] as const).map((way) => [entryOf(old(thief), way)]);
    for (const entries of [[hearsayOf(entry)], [entry, hearsayOf(entry)], ...ofWay])
      expect(await renewals(laterMember(entries), thief)).to.deep.equal(all("generation-old"));
  });

  it("members renew only the newest key of a device that has missed a re-key", async () => {
    const member = laterMember([entryOf(old(thief, 101)), entryOf(old(own), "est"), entryOf(old(thief, 99), "acme")]);
    expect(await renewals(member, thief, old(thief, 101))).to.deep.equal(all("generation-old"));
    expect(await renewals(member)).to.deep.equal(all("done"));
  });

  it("members count the grace from the recorded expiry, whatever a forged certificate says", async () => {
    expect(await renewals(laterMember([entryOf(old(own, 367))]))).to.deep.equal(all("grace-over"));
    expect(await renewals(laterMember([entryOf(old(own, 366))]))).to.deep.equal(all("done"));
  });

  it("members renew no revoked device after a re-key, and take its old certificate for no revocation", async () => {
    const member = laterMember();
    expect(await codeOf(revoke(member, own, old(own)))).to.equal("generation-old");
    member.signingStatus.projection.bitmap.lists = () => true;
    expect(await renewals(member)).to.deep.equal(all("revoked"));
  });

  it("members verify the signature of a recorded key's certificate under the keys of its generation", async () => {
    const member = laterMember();
    const other = {
      blsKey: publicKeyStruct(blstBls.publicKey(new Uint8Array(32).fill(1))),
      edKey: hexlify(thief.key.bytes),
    };
    member.signingStatus.projection.generation = () => other as never;
    expect(await renewals(member)).to.deep.equal(all("bad-signature"));
  });

  it("members renew no certificate from before a recovery, although a re-key has followed", async () => {
    const member = laterMember();
    member.signingStatus.projection.successions.delete(2n);
    expect(await renewals(member)).to.deep.equal(all("generation-old"));
  });

  it("members trust no entry that a thief can have planted before a recovery", async () => {
    const root = await mesh.makeRoot();
    const crossFrom = async (days: number): Promise<string[]> => [
      hexlify(await mesh.makeCrossCertificate(root, {}, { ...mesh.validity, notBefore: NOW - days * DAY })),
    ];
    async function afterRecovery(recordedDays: number, certifiedDays: number): Promise<string[]> {
      const member = laterMember([entryOf(old(own, recordedDays))]);
      const { successions, certifications } = member.signingStatus.projection;
      successions.delete(2n);
      certifications.set(1n, await crossFrom(200)).set(2n, await crossFrom(certifiedDays));
      return renewals(member, own, { ...old(own, 10), generation: 2 });
    }
    expect(await afterRecovery(49, 50)).to.deep.equal(all("done"));
    expect(await afterRecovery(49.5, 50)).to.deep.equal(all("generation-old"));
    expect(await afterRecovery(49, 200), "dated at the founding").to.deep.equal(all("generation-old"));
  });

  it("members send a device of a batch without a proof to enrol, and let it retry while they copy", async () => {
    const unproven = { provenClassOf: () => undefined };
    expect(await renewals(laterMember(undefined, unproven))).to.deep.equal(all("generation-old"));
    for (const copying of [{ ...unproven, replication: { isPending: true } }, { coverage: { recordReaches: INDEX } }])
      expect(await renewals(laterMember(undefined, copying))).to.deep.equal(all("counters-pending"));
  });

  it("members do not put off the renewal of a certificate whose keys have ended until the root has certified", async () => {
    const lasting = { ...old(own), expires: NOW + 200 * DAY };
    const member = laterMember([entryOf(lasting)]);
    expect(await codeOf(renew(member, own, lasting, { x509Names: [] }))).to.equal("x509-not-offered");
  });
});
