import { expect } from "chai";

import { certificatePayload, certificateSerial } from "../../../src/ca/core/certificate.js";
import {
  type Enrolment,
  type EnrolRequest,
  type IssuanceRequest,
  REQUEST_KIND,
  type RenewRequest,
  certifiedKeyProof,
  decodeRequest,
  encodeRequestPayload,
  signRequest,
} from "../../../src/ca/core/request.js";
import { type CheckedRequest, checkRequest } from "../../../src/ca/core/request-check.js";
import { ManifestTree, manifestLeaf } from "../../../src/ca/core/manifest.js";
import type { RefusalCode } from "../../../src/base/encoding/refusal.js";
import { type CborValue, decodeCbor, encodeCbor } from "../../../src/base/encoding/cbor.js";
import { signObject } from "../../../src/base/encoding/cose.js";
import { COSE_ALG, COSE_TYP, JOIN_METHOD, KEY_TYPE } from "../../../src/base/statements/cose.js";
import { errorOf } from "../../errors.js";
import { makeCsr } from "./x509/csr-fixture.js";
import {
  type Holder,
  NOW,
  checks,
  ed25519Holder,
  expectRefusal,
  externalAad,
  hex,
  issue,
  meshId,
  p256Holder,
  seed,
  trust,
} from "./fixtures.js";

const holder = ed25519Holder();
const fresh = p256Holder("fresh");
const entry = { index: 70_000, salt: seed("salt"), key: holder.key, deviceClass: 2 };
const tree = new ManifestTree(Buffer.concat([seed("a"), manifestLeaf(entry), seed("b")]));
const enrolment: Enrolment = {
  salt: entry.salt,
  key: entry.key,
  deviceClass: entry.deviceClass,
  fleetId: 3,
  batch: 1,
  root: tree.root(),
  base: 69_999,
  count: 3,
  path: tree.path(1),
};

const fields = {
  index: 70_000,
  period: 20_000,
  k: 1,
  notBefore: NOW,
  expires: NOW + 3_600,
  scope: "grp:plant/line-2",
  key: holder.key,
  algorithm: COSE_ALG.bls,
  channelBinding: seed("exporter"),
  csr: undefined,
  keyProof: undefined,
  x509Names: undefined,
  attestation: undefined,
} as const;
const enrol: EnrolRequest = { ...fields, kind: REQUEST_KIND.enrol, enrolment, joinMethod: JOIN_METHOD.identityKey };
const renew: RenewRequest = { ...fields, kind: REQUEST_KIND.renew, certificate: issue({ deviceClass: 2 }) };
const meshTrust = { ...trust, meshId };

async function check(request: IssuanceRequest, signer: Holder = holder, aad = externalAad): Promise<CheckedRequest> {
  return checkRequest(decodeRequest(await signRequest(request, signer, aad)), meshTrust, checks);
}

async function expectRefused(
  code: RefusalCode,
  request: IssuanceRequest,
  signer?: Holder,
  aad?: Uint8Array,
): Promise<void> {
  const refused: unknown = await check(request, signer, aad).catch((error: unknown) => error);
  expect(refused).to.have.property("code", code);
}

describe("issuance request", () => {
  it("names the key that should have signed a request", async () => {
    expect((await errorOf(check(enrol, fresh))).message).to.contain("manifest key");
    expect((await errorOf(check(renew, fresh))).message).to.contain("renewed certificate's key");
  });

  for (const request of [enrol, renew]) {
    it(`derives the certificate for ${request.kind === REQUEST_KIND.enrol ? "enrolment" : "renewal"}`, async () => {
      const { certificate, renewed, signer } = await check(request);
      const { index, period, k, notBefore, expires, scope, key } = fields;
      const serial = certificateSerial({ meshId, index, period, k });
      const expected = { notBefore, expires, serial, key, scope, generation: 1, index, deviceClass: 2 };
      expect(certificate).to.deep.equal(expected);
      expect(hex(certificatePayload(certificate))).to.equal(hex(certificatePayload(expected)));
      expect(signer).to.deep.equal(holder.key);
      expect(renewed === undefined).to.equal(request.kind === REQUEST_KIND.enrol);
    });

    it(`round-trips a certificate request of kind ${request.kind}`, async () => {
      const signed = decodeRequest(await signRequest(request, holder, externalAad));
      expect(signed.request).to.deep.equal(request);
      expect(hex(encodeRequestPayload(signed.request))).to.equal(hex(signed.payload));
    });

    it(`refuses a request of kind ${request.kind} signed by another key or for another mesh`, async () => {
      await expectRefused("bad-signature", request, ed25519Holder("thief"));
      await expectRefused("bad-signature", request, p256Holder("thief"));
      await expectRefused("bad-signature", request, holder, seed("another mesh"));
    });

    it(`requires proof of possession if a request of kind ${request.kind} is for a new key`, async () => {
      const other = { ...request, key: fresh.key };
      await expectRefused("malformed", other);
      const keyProof = fresh.sign(certifiedKeyProof(meshId, 70_000, fresh.key));
      expect((await check({ ...other, keyProof })).certificate.key).to.deep.equal(fresh.key);
      await expectRefused("bad-signature", {
        ...other,
        keyProof: holder.sign(certifiedKeyProof(meshId, 70_000, fresh.key)),
      });
      await expectRefused("bad-signature", {
        ...other,
        keyProof: fresh.sign(certifiedKeyProof(meshId, 70_001, fresh.key)),
      });
      expect((await check({ ...other, csr: makeCsr(fresh) })).certificate.key).to.deep.equal(fresh.key);
      await expectRefused("malformed", { ...other, csr: makeCsr(p256Holder("other")) });
    });
  }

  it("refuses to enrol a device that is not in the manifest", async () => {
    await expectRefused("not-listed", { ...enrol, index: 70_001 });
    await expectRefused("not-listed", { ...enrol, enrolment: { ...enrolment, deviceClass: 1 } });
    const thief = ed25519Holder("thief");
    await expectRefused("not-listed", { ...enrol, key: thief.key, enrolment: { ...enrolment, key: thief.key } }, thief);
  });

  it("refuses renewal with a certificate that is another device's, under old keys, or forged", async () => {
    await expectRefused("not-listed", { ...renew, index: 70_001 });
    await expectRefused("generation-old", { ...renew, certificate: issue({ generation: 0 }) });
    await expectRefused("bad-signature", { ...renew, certificate: issue({}, COSE_ALG.bls, seed("another")) });
  });

  it("leaves it to the fleet's grace period whether an expired certificate is renewed", async () => {
    const expired = issue({ notBefore: NOW - 9_000, expires: NOW - 6_000 });
    expect((await check({ ...renew, certificate: expired })).renewed).to.include({ expires: NOW - 6_000 });
  });

  it("refuses a certificate request with a field that is out of range or of another kind", async () => {
    const wrong = [
      { ...enrol, joinMethod: 3 },
      { ...renew, kind: 3 },
      { ...renew, expires: NOW },
      { ...renew, channelBinding: new Uint8Array(31) },
      { ...renew, scope: "anywhere" },
      { ...enrol, enrolment: { ...enrolment, key: { ...entry.key, type: KEY_TYPE.p256 } } },
    ];
    for (const request of wrong as IssuanceRequest[]) {
      const signed = await signRequest(request, holder, externalAad);
      expectRefusal(() => decodeRequest(signed), "malformed");
    }
    const both = decodeCbor(encodeRequestPayload(enrol), "request") as Map<number, CborValue>;
    const payload = encodeCbor(new Map([...both, [12, renew.certificate]]));
    const kind = { typ: COSE_TYP.issuanceRequest, algorithm: COSE_ALG.eddsa };
    const signed = await signObject(kind, externalAad, payload, holder.sign);
    expectRefusal(() => decodeRequest(signed), "malformed", "request");
  });
});
