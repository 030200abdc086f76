/** Each option that takes certificates reads every form, and selects what it needs. */
import { X509Certificate, generateKeyPairSync } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";

import { derObjectsIn } from "../../src/attestation/evidence/vendor-objects.js";
import { derSequence } from "../../src/base/encoding/der.js";
import { elementsIn, firstElement } from "../../src/base/encoding/files/ber.js";
import { pem } from "../../src/base/encoding/pem.js";
import { readTlsFiles } from "../../src/base/net/tls-files.js";
import { deviceKeyOf } from "../../src/ca/client/provisioning/identity.js";
import { hashOfKey } from "../../src/ca/core/enrolment-codes.js";
import { deviceCertificateToSign } from "../../src/ca/core/x509/x509-leaf.js";
import { evidenceSettings } from "../../src/commands/attestation/evidence-options.js";
import { certificateToVerify } from "../../src/commands/certificates/given-certificate.js";
import { keysOfCertificates } from "../../src/fleet/factory-keys.js";
import { readDeviceList } from "../../src/fleet/inventory/device-list.js";
import { keyFileText, readKeyToCertify, readPublicKeys } from "../../src/fleet/public-keys.js";
import { rootInFile } from "../../src/operator/mesh/root-ca.js";
import { EXPIRED, blocks, certified, crlOf, formsOf, joined, pkcs7 } from "../base/encoding/files/made-files.js";
import { removeScratchFolders, scratchFolder } from "../base/runtime/scratch.js";
import { NOW, certificateFields, facts, p256Holder, signX509 } from "../ca/core/fixtures.js";
import { NARROW } from "../ca/core/x509/made-profiles.js";
import { authority } from "../issuer/core/made-twins.js";

const [A, B] = [p256Holder("a").key, p256Holder("b").key];
const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");
const problemOf = (work: Promise<unknown>): Promise<string> => work.then(() => "none", String);

async function fileWith(content: Uint8Array | string): Promise<string> {
  const path = join(await scratchFolder(), "given");
  await writeFile(path, content);
  return path;
}

describe("options that take certificates", () => {
  let ca: Uint8Array, old: Uint8Array, stranger: Uint8Array, a: Uint8Array, b: Uint8Array;
  before(async () => {
    [ca, old, stranger] = await Promise.all([
      certified("ca", "ca", 3),
      certified("ca", "ca", 3, EXPIRED),
      certified("x", "x", 3),
    ]);
    [a, b] = await Promise.all([certified("a", "ca"), certified("b", "ca")]);
  });
  after(removeScratchFolders);

  it("reads a list of devices in every form, and a chain in a cell", async () => {
    for (const [form, content] of formsOf([a, b], [await crlOf("ca")]))
      expect(await readPublicKeys(content, form), form).to.deep.equal([A, B]);
    const table = `serial,certificate\n1,"${blocks([ca, a])}"\n2,${base64(pkcs7([ca, b]))}\n`;
    expect(await readPublicKeys(joined(table), "table")).to.deep.equal([A, B]);
    const large = pem("PKCS7", pkcs7([a, b], Array<Uint8Array>(6_000).fill(await crlOf("ca"))));
    expect(await readPublicKeys(joined(large), "large")).to.deep.equal([A, B]);
    expect(await problemOf(readPublicKeys(joined(blocks([a]), b), "mixed"))).to.contain("binary data");
  });

  it("leaves out the CAs of a bundle of devices, and says so", async () => {
    for (const [path, content] of formsOf([stranger, a, ca, b, old, ca])) {
      expect(await readPublicKeys(content, path), path).to.deep.equal([A, B]);
      const { format } = await readDeviceList({ path, content }, ["key"], {}, () => undefined);
      expect(format).to.contain("without 4 certificates of CAs");
    }
    expect(await problemOf(readPublicKeys(pkcs7([ca, a, a]), "list"))).to.contain("entry 3 of list has the same key");
  });

  it("keeps a device with CA:TRUE in a list without issuers", async () => {
    expect(await readPublicKeys(joined(blocks([a, await certified("b", "b", 0)])), "list")).to.deep.equal([A, B]);
  });

  it("takes no device's key from a file whose CRL revokes it", async () => {
    const content = pkcs7([a], [await crlOf("ca", "a")]);
    expect(await problemOf(readPublicKeys(content, "list"))).to.contain("entry 2 has a CRL");
    expect(await problemOf(readKeyToCertify(content, "key"))).to.contain("is revoked");
    expect(() => keysOfCertificates(content, new Map([["a", 1]]))).to.throw("is revoked");
  });

  it("takes the device's certificate from a chain that begins with its CA", async () => {
    for (const [form, content] of formsOf([ca, a])) {
      for (const given of [content, joined(keyFileText(content))])
        expect(await readKeyToCertify(given, form), form).to.deep.equal(A);
      expect(derObjectsIn(content), form).to.deep.equal([ca, a]);
      const file = await fileWith(content);
      expect(await evidenceSettings({ endorsementCertificate: file, endorsementAuthority: [file] })).to.include({
        certificate: base64(a),
      });
    }
  });

  it("assigns factory certificates despite CAs, duplicates and expired ones", async () => {
    const devices = new Map([["a", 1]]);
    for (const [form, content] of formsOf([ca, await certified("a", "ca", undefined, { ...EXPIRED, key: B }), a, a]))
      expect(keysOfCertificates(content, devices, NOW)(1), form).to.deep.equal(hashOfKey(A));
    const rival = await certified("a", "ca", undefined, { key: B });
    expect(() => keysOfCertificates(blocks([a, rival]), devices, NOW)).to.throw("block 2 repeats");
  });

  it("takes an external root beside its expired twin, but never chooses among keys", () => {
    for (const [form, content] of formsOf([a, old, ca, ca]))
      expect(rootInFile(content, form, NOW)).to.equal(blocks([ca]));
    expect(() => rootInFile(joined(stranger, ca), "given", NOW)).to.throw("several keys");
  });

  it("serves TLS with the key's current certificate first, and only its issuers", async () => {
    const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
    const own = await certified("server", "ca", undefined, { key: deviceKeyOf(publicKey) });
    const ended = await certified("server", "ca", undefined, { ...EXPIRED, key: deviceKeyOf(publicKey) });
    const key = await fileWith(privateKey.export({ type: "pkcs8", format: "pem" }));
    for (const [form, content] of formsOf([old, stranger, ca, ended, own])) {
      const { cert } = await readTlsFiles({ certificate: await fileWith(content), key }, (text) => new Error(text));
      expect(cert, form).to.equal(blocks([own, ca]));
    }
  });

  it("serves TLS with a device's certificate only if its profile is a server's", async () => {
    const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
    const key = await fileWith(privateKey.export({ type: "pkcs8", format: "pem" }));
    for (const [name, profile] of Object.entries(NARROW)) {
      const tbs = deviceCertificateToSign(certificateFields({ key: deviceKeyOf(publicKey) }), [], authority, profile);
      const read = readTlsFiles({ certificate: await fileWith(signX509(tbs)), key }, (text) => new Error(text));
      expect(await problemOf(read), name).to.contain(name === "server" ? "none" : "lacks the usage serverAuth");
    }
  });

  it("does not pass over a peer's certificate whose BER imitates a CRL", () => {
    // To OpenSSL, 9f 1f is the tag of the algorithm's parameter, and the name and time of a CRL are within its value.
    const value = joined(new Uint8Array(32), Buffer.from("3000170004", "hex"), "\x02");
    const algorithm = joined(Buffer.from("308006032b65709f1f", "hex"), Uint8Array.of(value.length), value, "\0\0");
    const [signed, ...signature] = elementsIn(firstElement(b).content);
    const fields = [...elementsIn(signed?.content)].map(({ whole }) => whole).with(2, algorithm);
    const peer = new X509Certificate(derSequence(derSequence(...fields), ...signature.map(({ whole }) => whole)));
    const mesh = { rootFingerprint: sha256(ca), trust: facts };
    expect(() => certificateToVerify(joined(peer.toString(), blocks([a])), mesh)).to.throw("a tag of several bytes");
  });

  it("verifies no device's certificate that a peer has appended to its own", async () => {
    const mesh = { rootFingerprint: sha256(ca), trust: facts };
    for (const [form, content] of formsOf([ca, a])) expect(certificateToVerify(content, mesh), form).to.deep.equal(a);
    for (const first of [stranger, await certified("ca", "x", 3, { key: B })])
      expect(() => certificateToVerify(joined(blocks([first, a])), mesh)).to.throw("the chain begins with block 1");
  });
});
