/** Requests of ACME clients to revoke a server's certificate. */
import { createHash, createPublicKey } from "node:crypto";

import { expect } from "chai";

import { subjectPublicKeyInfo } from "../../../src/base/encoding/public-key-info.js";
import { deviceCertificateToSign } from "../../../src/ca/core/x509/x509-leaf.js";
import { meshAuthority } from "../../../src/ca/core/x509/x509-authority.js";
import { meshLabel, scopeDomain } from "../../../src/base/encoding/x509/x509-names.js";
import { serverCertificateToSign } from "../../../src/ca/core/x509/server-certificate.js";
import { encodeAcmeAccount } from "../../../src/acme/core/acme.js";
import { expectServerRevocation } from "../../../src/acme/node/server-revocation.js";
import {
  NOW,
  certificateFields,
  checks,
  expectRefusal,
  facts,
  meshId,
  p256Holder,
  seed,
  signX509,
  trust,
} from "../../ca/core/fixtures.js";
import { forgedLeaves, madeTwins, twinOf } from "../../issuer/core/made-twins.js";
import { AcmeClient, signerOf } from "./acme-client.js";

const base64url = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64url");

describe("certificates of ACME clients", () => {
  const client = new AcmeClient();
  const holder = p256Holder("server");
  const { crv, kty, x, y } = client.jwk;
  const key = JSON.stringify({ crv, kty, x, y });
  const account = new Uint8Array(createHash("sha256").update(key).digest());
  const fields = { ...certificateFields({ key: holder.key, notBefore: NOW, expires: NOW + 3_600 }), account };
  const names = [`shop.${scopeDomain(meshLabel(meshId), fields.scope)}`];
  const tbs = serverCertificateToSign(fields, names, meshAuthority(facts));
  const certificate = signX509(tbs);
  const kidOf = (by: string): string =>
    `https://validator/acme/account?id=${base64url(encodeAcmeAccount({ credential: seed("credential"), key: by }))}`;
  const revoke = (body: Uint8Array, now = NOW) =>
    expectServerRevocation(body, { ...trust, now, signerOf }, checks.device);
  const signed = (header: object, given = certificate, reason?: number, by = client): Uint8Array =>
    by.jws(header, { certificate: base64url(given), ...(reason === undefined ? {} : { reason }) });

  it("accepts an ACME revocation signed by the ordering account or by the certificate's key", () => {
    expect(revoke(signed({ kid: kidOf(key) }, certificate, 1))).to.deep.include({ index: fields.index, reason: 1 });
    const spki = Buffer.from(subjectPublicKeyInfo(holder.key));
    const jwk = createPublicKey({ key: spki, format: "der", type: "spki" }).export({ format: "jwk" });
    const parts = [{ alg: "ES256", jwk }, { certificate: base64url(certificate) }].map((part) =>
      Buffer.from(JSON.stringify(part)).toString("base64url"),
    );
    const signature = base64url(holder.sign(Buffer.from(parts.join("."))));
    const body = Buffer.from(JSON.stringify({ protected: parts[0], payload: parts[1], signature }));
    expect(revoke(body)).to.deep.include({ index: fields.index, reason: 0 });
  });

  it("refuses an ACME revocation of a P-256 certificate that is not the twin of a valid original", async () => {
    const { older } = await madeTwins(NOW);
    const twin = twinOf(certificate, older);
    expect(revoke(signed({ kid: kidOf(key) }, twin))).to.deep.include({ index: fields.index, reason: 0 });
    for (const leaf of forgedLeaves(twin, older)) {
      expectRefusal(() => revoke(signed({ kid: kidOf(key) }, leaf)), "bad-signature");
    }
  });

  it("refuses an ACME revocation with the wrong signer, certificate or reason", () => {
    const stranger = new AcmeClient();
    const theirs = JSON.stringify({ crv, kty, x: stranger.jwk.x, y: stranger.jwk.y });
    const forged = certificate.slice();
    forged[forged.length - 1] = (forged.at(-1) as number) ^ 1;
    const device = signX509(deviceCertificateToSign(fields, [], meshAuthority(facts)));
    const refusals: [string, () => unknown][] = [
      ["not-its-certificate", () => revoke(signed({ kid: kidOf(theirs) }, certificate, 0, stranger))],
      ["not-its-certificate", () => revoke(signed({ kid: kidOf(key) }, certificate, 0, stranger))],
      ["not-its-certificate", () => revoke(signed({ jwk: stranger.jwk }, certificate, 0, stranger))],
      ["bad-signature", () => revoke(signed({ kid: kidOf(key) }, forged))],
      ["wrong-kind", () => revoke(signed({ kid: kidOf(key) }, device))],
      ["malformed", () => revoke(signed({ kid: kidOf(key) }, certificate.slice(1)))],
      ["expired", () => revoke(signed({ kid: kidOf(key) }), NOW + 3_600)],
      ["bad-reason", () => revoke(signed({ kid: kidOf(key) }, certificate, 6))],
      ["account-unknown", () => revoke(signed({ kid: "https://other/7" }))],
    ];
    for (const [code, ask] of refusals) expect(ask, code).to.throw().with.property("code", code);
  });
});
