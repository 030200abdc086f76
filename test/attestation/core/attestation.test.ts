/** Records and requests of attestation, as objects. */
import { mock } from "node:test";

import { expect } from "chai";

import {
  type AttestationRecord,
  MAXIMUM_RECORD_LENGTH,
  attestationPayload,
  attestationToSign,
  encodeAttestationRecord,
  verifyAttestationRecord,
} from "../../../src/ca/core/attestation-record.js";
import type { ExpectedAttestation } from "../../../src/ca/core/expected-attestation.js";
import { attestationNonce } from "../../../src/attestation/core/attestation-request.js";
import { COSE_ALG } from "../../../src/base/statements/cose.js";
import { codeOfCall } from "../../errors.js";
import { NOW, checks, ed25519Holder, externalAad, groupSign, p256Holder, seed, trust } from "../../ca/core/fixtures.js";

const fields: AttestationRecord = {
  generation: 1,
  index: 2 ** 40,
  key: p256Holder().key,
  kind: 1,
  reason: 0,
  detail: "x".repeat(128),
  measurements: seed("measurements"),
  policy: seed("policy"),
  nonce: seed("nonce"),
  issued: NOW,
  expires: NOW + 3_600,
};

function recordOf(changes: Partial<AttestationRecord> = {}, aad = externalAad): Uint8Array {
  const payload = attestationPayload({ ...fields, ...changes });
  return encodeAttestationRecord(payload, groupSign(COSE_ALG.bls, attestationToSign(aad, payload)));
}

const EXPECTED: ExpectedAttestation = { device: fields.index, policy: fields.policy };
const codeOf = (record: Uint8Array, now = NOW, expected: unknown = EXPECTED): string =>
  codeOfCall(() => verifyAttestationRecord(record, expected as ExpectedAttestation, trust, now, checks.bls));

describe("an attestation record", () => {
  it("verifies an attestation record with the longest fields, within its size limit", () => {
    const record = recordOf();
    expect(record.length).to.be.at.most(MAXIMUM_RECORD_LENGTH);
    expect(verifyAttestationRecord(record, EXPECTED, trust, NOW, checks.bls)).to.deep.equal(fields);
  });

  it("refuses an attestation record that is altered, signed under other keys, or not valid now", () => {
    const record = recordOf();
    const changed = Uint8Array.from(record);
    // A digit of the nonce.
    const at = Buffer.from(record).indexOf(fields.nonce);
    changed[at] = (changed[at] as number) ^ 1;
    expect(codeOf(changed)).to.equal("bad-signature");
    expect(codeOf(recordOf({}, seed("other mesh")))).to.equal("bad-signature");
    expect(codeOf(recordOf({ generation: 2 }))).to.equal("generation-unknown");
    expect(codeOf(record, NOW + 3_600)).to.equal("expired");
    expect(codeOf(record, NOW - 61)).to.equal("not-yet-valid");
    expect(codeOf(record, Number.NaN)).to.equal("bad-time");
  });

  it("a verifier refuses a failed record, and one of another device, key or policy", () => {
    for (const reason of [1, 2, 3, 4, 5, 6] as const) expect(codeOf(recordOf({ reason }))).to.equal("not-attested");
    const record = recordOf();
    for (const [changes, code] of [
      [{ device: 0 }, "other-device"],
      [{ key: ed25519Holder().key }, "other-device"],
      [{ key: fields.key }, "done"],
      [{ policy: seed("own policy") }, "other-policy"],
    ] as const) {
      expect(codeOf(record, NOW, { ...EXPECTED, ...changes })).to.equal(code);
    }
  });

  it("a verifier accepts no record unless it names the device and the policy", () => {
    const record = recordOf();
    const devices = [undefined, null, Number.NaN, "", String(fields.index)].map((device) => ({ ...EXPECTED, device }));
    const policies = [undefined, "", [], new Uint8Array()].map((policy) => ({ ...EXPECTED, policy }));
    for (const expected of [null, {}, trust, ...devices, ...policies]) {
      expect(codeOf(record, NOW, expected)).to.equal("expectation-missing");
    }
  });

  it("a verifier that has outlived its bundle accepts no record", () => {
    const outlived = { ...trust, validity: { notAfter: NOW - 1 } };
    expect(codeOfCall(() => verifyAttestationRecord(recordOf(), EXPECTED, outlived, NOW, checks.bls))).to.equal(
      "expired",
    );
  });

  it("a verifier without a time judges a record by the system's clock", () => {
    const at = (time: number): string => {
      const clock = mock.method(Date, "now", () => 1000 * time);
      const code = codeOfCall(() => verifyAttestationRecord(recordOf(), EXPECTED, trust, undefined, checks.bls));
      clock.mock.restore();
      return code;
    };
    expect([NOW - 61, NOW, fields.expires].map(at)).to.deep.equal(["not-yet-valid", "done", "expired"]);
  });

  it("binds the attestation nonce to device, key, mesh, policy and revocation head", () => {
    const head = { number: 7, root: seed("root"), bls: seed("signature") };
    const subject = { index: 1, key: ed25519Holder().key, policyHash: seed("policy") };
    const nonces = [
      attestationNonce(head, subject, externalAad),
      // Number and root of future heads can be guessed, so that they must not suffice.
      attestationNonce({ ...head, bls: seed("signature of the next head") }, subject, externalAad),
      attestationNonce(head, { ...subject, index: 2 }, externalAad),
      attestationNonce(head, { ...subject, key: p256Holder().key }, externalAad),
      attestationNonce(head, { ...subject, policyHash: seed("other policy") }, externalAad),
      attestationNonce(head, subject, seed("other mesh")),
    ].map((nonce) => Buffer.from(nonce).toString("hex"));
    expect(new Set(nonces).size).to.equal(nonces.length);
  });
});
