/** Rules of fleets and the ledger, which apply to both forms of a certificate request. */
import { expect } from "chai";

import {
  ATTESTATION_REASON,
  type AttestationRecord,
  attestationPayload,
  attestationToSign,
  encodeAttestationRecord,
} from "../../../src/ca/core/attestation-record.js";
import { signRequest } from "../../../src/ca/core/request.js";
import { judgeIssuance } from "../../../src/ca/core/issuance.js";
import { COSE_ALG, JOIN_METHOD } from "../../../src/base/statements/cose.js";
import { NOW, checks, ed25519Holder, externalAad, groupSign, meshId, seed, trust } from "./fixtures.js";
import { codeOf } from "../../errors.js";
import { FORMS, INDEX, PERIOD, PERIOD_SECONDS, channel, enrolRequest, ledgerWith, own } from "./issuance-fixture.js";

for (const form of FORMS) {
  describe(`a certificate request ${form.name}`, () => {
    it("refuses to enrol a device whose fleet or batch is not on the ledger", async () => {
      expect(await form.enrol()).to.equal("done");
      expect(await form.enrol({ index: 1 })).to.equal("unknown-device");
      for (const change of [{ fleetId: 4 }, { batch: 0 }, { base: 70_000 }, { count: 4 }, { root: seed("other") }]) {
        expect(await form.enrol({ enrolment: change }), JSON.stringify(change)).to.equal("unknown-device");
      }
    });

    it("refuses enrolment and renewal for a revoked device", async () => {
      const ledger = { ...ledgerWith(), isRevoked: () => true };
      expect(await form.enrol({}, ledger)).to.equal("revoked");
      expect(await form.renew({}, ledger)).to.equal("revoked");
    });

    it("refuses a join method that the fleet does not permit", async () => {
      expect(await form.enrol({}, ledgerWith({ joinMethods: JOIN_METHOD.attestation }))).to.equal("join-method");
    });

    it("refuses a request without an attestation record if the fleet has an appraisal policy", async () => {
      const ledger = ledgerWith({}, undefined, seed("policy"));
      expect(await form.enrol({}, ledger)).to.equal("attestation-needed");
      expect(await form.renew({}, ledger)).to.equal("attestation-needed");
    });

    it("refuses a request for a scope outside the fleet's scopes", async () => {
      for (const scope of ["grp:plants", "grp:other", "geo:u33"]) {
        expect(await form.enrol({ scope }), scope).to.equal("scope-not-allowed");
      }
    });

    it("refuses an enrolment into another fleet's narrower group, but renews a certificate that has it", async () => {
      const beside = (scope: string) => ({
        ...ledgerWith(),
        fleets: () => [{ fleetId: 9n, policy: { scopes: [scope] } }],
      });
      expect(await form.enrol({}, beside("grp:plant/line-2"))).to.equal("scope-not-allowed");
      expect(await form.renew({}, beside("grp:plant/line-2"))).to.equal("done");
      for (const scope of ["grp:plant", "grp:plant/line", "grp:plant/line-2/press"])
        expect(await form.enrol({}, beside(scope)), scope).to.equal("done");
    });

    it("refuses a request whose start time, period or serial counter is out of range", async () => {
      expect(await form.enrol({ notBefore: NOW + 61 })).to.equal("clock-skew");
      expect(await form.enrol({ notBefore: NOW - 61 })).to.equal("clock-skew");
      expect(await form.enrol({ period: PERIOD + 1 })).to.equal("wrong-period");
      expect(await form.enrol({ k: 4 })).to.equal("quota-exceeded");
    });

    it("accepts a request for the adjacent period within a minute of the boundary", async () => {
      const end = (PERIOD + 1) * PERIOD_SECONDS;
      expect(await form.enrol({ period: PERIOD + 1 }, ledgerWith({}, end - 59))).to.equal("done");
      expect(await form.enrol({}, ledgerWith({}, end + 59))).to.equal("done");
      expect(await form.enrol({}, ledgerWith({}, end + 61))).to.equal("wrong-period");
    });

    it("refuses X.509 to a fleet in which one revoked device could fill the CRL", async () => {
      expect(await form.enrol({}, ledgerWith({ maximumLifetime: 31_622_400 }))).to.equal("x509-not-offered");
    });

    it("renews an expired certificate only within the fleet's grace period", async () => {
      expect(await form.renew({ notBefore: NOW - 4_000, expires: NOW - 599 })).to.equal("done");
      expect(await form.renew({ notBefore: NOW - 4_000, expires: NOW - 600 })).to.equal("grace-over");
    });

    it("reports a hold instead of a revocation if a device only lacks an attestation", async () => {
      const ledger = { ...ledgerWith(), isRevoked: () => true, isUnattested: () => true };
      expect(await form.renew({}, ledger)).to.equal("on-hold");
    });

    const lapsed = { notBefore: NOW - 90_000, expires: NOW - 86_400 };

    it("renews after the grace period until the registrar's permission ends", async () => {
      expect(await form.renew(lapsed, ledgerWith(), NOW + 1)).to.equal("done");
      expect(await form.renew(lapsed, ledgerWith(), NOW)).to.equal("grace-over");
    });

    it("refuses a revoked device despite a permission to renew late", async () => {
      expect(await form.renew(lapsed, { ...ledgerWith(), isRevoked: () => true }, NOW + 1)).to.equal("revoked");
    });
  });
}

describe("a certificate request with an attestation record", () => {
  const policy = seed("policy");
  const good: AttestationRecord = {
    generation: 1,
    index: INDEX,
    key: own.key,
    kind: 1,
    reason: ATTESTATION_REASON.accepted,
    detail: "",
    measurements: seed("measurements"),
    policy,
    nonce: seed("nonce"),
    issued: NOW - 100,
    expires: NOW + 3_600,
  };

  /** Returns the code with which an enrolment with this record is refused, or `done`. */
  async function enrol(
    changes: Partial<AttestationRecord>,
    ledger = ledgerWith({}, undefined, policy),
    joinMethod: typeof enrolRequest.joinMethod = JOIN_METHOD.attestation,
  ): Promise<string> {
    const payload = attestationPayload({ ...good, ...changes });
    const record = encodeAttestationRecord(payload, groupSign(COSE_ALG.bls, attestationToSign(externalAad, payload)));
    const request = { ...enrolRequest, joinMethod, attestation: record };
    const encoded = await signRequest(request, own, externalAad);
    return codeOf(() => judgeIssuance(encoded, { ...trust, meshId }, ledger, channel, NOW, checks));
  }

  it("enrols only with a passing attestation record for this device, key and policy", async () => {
    expect(await enrol({})).to.equal("done");
    expect(await enrol({ reason: ATTESTATION_REASON.measurement, detail: "pcr4" })).to.equal("not-attested");
    expect(await enrol({ policy: seed("older policy") })).to.equal("attestation-needed");
    expect(await enrol({ index: INDEX + 1 })).to.equal("wrong-record");
    expect(await enrol({ key: ed25519Holder().key })).to.equal("wrong-record");
    expect(await enrol({ generation: 2 })).to.equal("generation-unknown");
  });

  it("requires an attestation record that is recent and outlasts the certificate", async () => {
    expect(await enrol({ issued: NOW - 959 })).to.equal("done");
    expect(await enrol({ issued: NOW - 960 })).to.equal("attestation-needed");
    expect(await enrol({ expires: NOW + 3_599 })).to.equal("lifetime-too-long");
    expect(await enrol({ expires: NOW })).to.equal("expired");
  });

  it("allows joining by attestation only if the fleet permits it and has an appraisal policy", async () => {
    const joinMethods = JOIN_METHOD.attestation;
    expect(await enrol({}, ledgerWith({ joinMethods }, undefined, policy))).to.equal("done");
    expect(await enrol({}, ledgerWith({ joinMethods }))).to.equal("join-method");
    // A policy for machines adds to the fleet's demands.
    const preSharedKey = ledgerWith({ joinMethods: JOIN_METHOD.preSharedKey }, undefined, policy);
    expect(await enrol({}, preSharedKey)).to.equal("join-method");
  });

  it("ignores a record's verdict if the fleet has no appraisal policy", async () => {
    const failed = { reason: ATTESTATION_REASON.measurement, detail: "pcr4" };
    expect(await enrol(failed, ledgerWith(), JOIN_METHOD.identityKey)).to.equal("done");
  });
});
