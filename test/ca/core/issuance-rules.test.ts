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
    it("is refused for a device without a fleet, or in another batch than on the ledger", async () => {
      expect(await form.enrol()).to.equal("done");
      expect(await form.enrol({ index: 1 })).to.equal("unknown-device");
      for (const change of [{ fleetId: 4 }, { batch: 0 }, { base: 70_000 }, { count: 4 }, { root: seed("other") }]) {
        expect(await form.enrol({ enrolment: change }), JSON.stringify(change)).to.equal("unknown-device");
      }
    });

    it("is refused for a revoked device, enrolling or renewing", async () => {
      const ledger = { ...ledgerWith(), isRevoked: () => true };
      expect(await form.enrol({}, ledger)).to.equal("revoked");
      expect(await form.renew({}, ledger)).to.equal("revoked");
    });

    it("is refused for a join method that the fleet does not permit", async () => {
      expect(await form.enrol({}, ledgerWith({ joinMethods: JOIN_METHOD.attestation }))).to.equal("join-method");
    });

    it("is refused without a record if the fleet has an appraisal policy", async () => {
      const ledger = ledgerWith({}, undefined, seed("policy"));
      expect(await form.enrol({}, ledger)).to.equal("attestation-needed");
      expect(await form.renew({}, ledger)).to.equal("attestation-needed");
    });

    it("is refused for a scope outside the fleet's", async () => {
      for (const scope of ["grp:plants", "grp:other", "geo:u33"]) {
        expect(await form.enrol({ scope }), scope).to.equal("scope-not-allowed");
      }
    });

    it("is refused with a start far from the current time, another period, or a serial beyond the quota", async () => {
      expect(await form.enrol({ notBefore: NOW + 61 })).to.equal("clock-skew");
      expect(await form.enrol({ notBefore: NOW - 61 })).to.equal("clock-skew");
      expect(await form.enrol({ period: PERIOD + 1 })).to.equal("wrong-period");
      expect(await form.enrol({ k: 4 })).to.equal("quota-exceeded");
    });

    it("can be for the adjacent period within a minute of its end, so that a late block excludes no device", async () => {
      const end = (PERIOD + 1) * PERIOD_SECONDS;
      expect(await form.enrol({ period: PERIOD + 1 }, ledgerWith({}, end - 59))).to.equal("done");
      expect(await form.enrol({}, ledgerWith({}, end + 59))).to.equal("done");
      expect(await form.enrol({}, ledgerWith({}, end + 61))).to.equal("wrong-period");
    });

    it("is refused in X.509 if a revoked device of the fleet could fill the revocation list", async () => {
      expect(await form.enrol({}, ledgerWith({ maximumLifetime: 31_622_400 }))).to.equal("x509-not-offered");
    });

    it("renews within the fleet's grace period after the expiry, and not later", async () => {
      expect(await form.renew({ notBefore: NOW - 4_000, expires: NOW - 599 })).to.equal("done");
      expect(await form.renew({ notBefore: NOW - 4_000, expires: NOW - 600 })).to.equal("grace-over");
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
  ): Promise<string> {
    const payload = attestationPayload({ ...good, ...changes });
    const record = encodeAttestationRecord(payload, groupSign(COSE_ALG.bls, attestationToSign(externalAad, payload)));
    const request = { ...enrolRequest, joinMethod: JOIN_METHOD.attestation, attestation: record };
    const encoded = await signRequest(request, own, externalAad);
    return codeOf(() => judgeIssuance(encoded, { ...trust, meshId }, ledger, channel, NOW, checks));
  }

  it("is granted if the record is good, new, and about this device and key", async () => {
    expect(await enrol({})).to.equal("done");
    expect(await enrol({ reason: ATTESTATION_REASON.measurement, detail: "pcr4" })).to.equal("not-attested");
    expect(await enrol({ policy: seed("older policy") })).to.equal("attestation-needed");
    expect(await enrol({ index: INDEX + 1 })).to.equal("wrong-record");
    expect(await enrol({ key: ed25519Holder().key })).to.equal("wrong-record");
    expect(await enrol({ generation: 2 })).to.equal("generation-unknown");
  });

  it("needs a record of a revocation head that is still valid, which outlasts the certificate", async () => {
    expect(await enrol({ issued: NOW - 959 })).to.equal("done");
    expect(await enrol({ issued: NOW - 960 })).to.equal("attestation-needed");
    expect(await enrol({ expires: NOW + 3_599 })).to.equal("lifetime-too-long");
    expect(await enrol({ expires: NOW })).to.equal("expired");
  });

  it("may only join by attestation if its fleet has an appraisal policy", async () => {
    const joinMethods = JOIN_METHOD.attestation;
    expect(await enrol({}, ledgerWith({ joinMethods }, undefined, policy))).to.equal("done");
    expect(await enrol({}, ledgerWith({ joinMethods }))).to.equal("join-method");
    // A policy for machines adds to the fleet's demands.
    const preSharedKey = ledgerWith({ joinMethods: JOIN_METHOD.preSharedKey }, undefined, policy);
    expect(await enrol({}, preSharedKey)).to.equal("join-method");
  });
});
