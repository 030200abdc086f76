import { expect } from "chai";

import { DER, der, derInteger, derOid, derSequence } from "../../../../src/base/encoding/der.js";
import { mainObjectOf, readCertificateFile } from "../../../../src/base/encoding/files/certificate-file.js";
import { pem } from "../../../../src/base/encoding/pem.js";
import { blocks, certified, crlOf, formsOf, joined, pkcs7 } from "./made-files.js";

function read(...parts: (Uint8Array | string)[]): Uint8Array[][] {
  const { certificates, crls } = readCertificateFile(joined(...parts), "given");
  return [certificates, crls].map((some) => some.map((one) => one.der));
}

describe("a file of certificates", () => {
  let root: Uint8Array, leaf: Uint8Array, crl: Uint8Array;
  before(async () => {
    [root, leaf, crl] = await Promise.all([
      certified("root", "root", 3),
      certified("leaf", "root"),
      crlOf("root", "lost"),
    ]);
  });

  it("gives each certificate and CRL once, in every form", () => {
    for (const [form, content] of formsOf([root, leaf, root], [crl, crl])) {
      expect(read(content), form).to.deep.equal([[root, leaf], [crl]]);
      expect(mainObjectOf(content)?.der, form).to.deep.equal(leaf);
    }
  });

  it("reads DER between PEM blocks, and ignores keys", () => {
    const key = pem("RSA PRIVATE KEY", Uint8Array.of(1)).replace("\n", "\nProc-Type: 4,ENCRYPTED\nDEK-Info: A,0\n\n");
    const curve = pem("EC PARAMETERS", derOid("1.3.132.0.34"));
    expect(read(key, blocks([root]), crl, curve, blocks([leaf]))).to.deep.equal([[root, leaf], [crl]]);
  });

  it("refuses a file in which a CRL is truncated or in another encoding", () => {
    const [first, text] = [blocks([root]), pem("X509 CRL", crl)];
    for (let length = 2; length < crl.length; length++) {
      const part = crl.subarray(0, length);
      expect(() => read(root, part), `${length}`).to.throw("damaged");
      expect(() => read(first, pem("X509 CRL", part))).to.throw("damaged");
      expect(() => read(pkcs7([root], [part]))).to.throw("damaged");
      if (length > 8) expect(() => read(first, part)).to.throw("damaged");
    }
    expect(() => read(first, Buffer.from(text, "utf16le"))).to.throw("mixes UTF-16");
    for (const rest of [text, crl]) expect(() => read(Buffer.from(first, "utf16le"), rest)).to.throw("mixes UTF-16");
  });

  it("leaves out a certificate that its trust settings reject", () => {
    const banned = pem("TRUSTED CERTIFICATE", joined(root, derSequence(der(DER.context(0), derOid("2.5.29.37.0")))));
    expect(read(banned, blocks([leaf]))).to.deep.equal([[leaf], []]);
  });

  it("names the next step for PKCS#12 and for a request", () => {
    const store = derSequence(derInteger(Uint8Array.of(3)), derSequence());
    expect(() => read(store))
      .to.throw("is a PKCS#12 file")
      .with.property("advice")
      .that.contains("openssl pkcs12");
    expect(() => read(pem("NEW CERTIFICATE REQUEST", pkcs7([root])))).to.throw("is a certificate request");
  });

  it("limits the number and the depth of its entries", () => {
    expect(() => read(blocks([root]).repeat(1_025))).to.throw("1025 entries, above the limit of 1024");
    expect(() => read(pem("CMS", Buffer.from("3080".repeat(20), "hex")))).to.throw("more than 16 levels");
  });

  it("chooses no leaf among several in PKCS#7, nor within another format", async () => {
    const other = await certified("other", "root");
    expect(mainObjectOf(blocks([leaf, other]))?.der).to.deep.equal(leaf);
    expect(() => mainObjectOf(pkcs7([leaf, other]))).to.throw("ambiguous");
    for (const inner of [leaf, blocks([leaf])])
      expect(mainObjectOf(joined(Uint8Array.of(0xa1, 1), inner))).to.equal(undefined);
  });
});
