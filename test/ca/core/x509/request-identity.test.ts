import { expect } from "chai";

import { decodeCertificateRequest, verifyCertificateRequest } from "../../../../src/ca/core/x509/pkcs10.js";
import { requestIdentity } from "../../../../src/ca/core/x509/request-identity.js";
import { flipSignature, makeCsr } from "./csr-fixture.js";
import { checks, ed25519Holder, p256Holder } from "../fixtures.js";

const identityOf = (csr: Uint8Array): Uint8Array => requestIdentity(decodeCertificateRequest(csr));

describe("the identity of a certificate request", () => {
  it("identifies a CSR as the same under both forms of its ECDSA signature", () => {
    const csr = makeCsr(p256Holder());
    const flipped = flipSignature(csr);
    expect(flipped).to.not.deep.equal(csr);
    verifyCertificateRequest(flipped, checks.device);
    expect(identityOf(flipped)).to.deep.equal(identityOf(csr));
  });

  it("distinguishes CSRs with different keys or names", () => {
    const requests = [
      makeCsr(p256Holder()),
      makeCsr(p256Holder("other")),
      makeCsr(ed25519Holder()),
      makeCsr(p256Holder(), 0, ["a.example"]),
    ];
    expect(new Set(requests.map((csr) => Buffer.from(identityOf(csr)).toString("hex"))).size).to.equal(4);
  });
});
