/** The published vectors of devices' X.509 certificates, in the library and in OpenSSL. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import { decodeMemberCertificate, verifyBundle, verifyDeviceCertificate } from "../../../src/api/verify.js";
import { pem } from "../../../src/base/encoding/pem.js";
import { Refusal } from "../../../src/base/encoding/refusal.js";
import { decodeX509Certificate } from "../../../src/base/encoding/x509/x509.js";
import { decodeBundle } from "../../../src/ca/core/bundle.js";
import { decodeDeviceCertificate } from "../../../src/ca/core/x509/x509-leaf.js";
import { decodeOriginal, judgedCertificate } from "../../../src/ca/core/x509/twin-original.js";
import { verifyTwin } from "../../../src/issuer/core/twin.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { run, withTool } from "../../tools.js";
import { X509_DEVICES, type X509Case, expectResults } from "./file.js";
import { NOBLE } from "./noble.js";

const USUAL = X509_DEVICES[0] as X509Case;
const ACCEPTED = X509_DEVICES.filter((one) => one.expect === "accepted");
/** Refusals that OpenSSL shares. The others follow from Swarmkeep's own rules, or from DER, where it takes BER too. */
const REFUSED_BY_OPENSSL = [
  "an extension twice",
  "an unknown critical extension",
  "a padded identifier of an extension",
  "an unfinished identifier of a purpose",
  "a padded identifier of an OU",
  "invalid UTF-8",
  "a longer name of the issuer",
  "ECDSA without the extension of a twin",
  "a wildcard",
  "three host names",
  "two addresses",
  "an e-mail address",
  "another mesh",
  "another signer",
  "a purpose changed after signing",
];

describe("the vectors of devices' X.509 certificates", () => {
  after(removeScratchFolders);

  it("have their results in the library", () => {
    const trust = verifyBundle(USUAL.bundle, { ...USUAL, now: "unknown" }, NOBLE);
    return expectResults(X509_DEVICES, ({ certificate, now, index, scope }) => {
      const device = verifyDeviceCertificate(judgedCertificate(certificate), trust, now, NOBLE.device);
      expect(device).to.include({ index, scope });
      return "accepted";
    });
  });

  it("are not taken for a validator's certificate", () => {
    for (const { name, certificate } of X509_DEVICES.filter((one) => one.name !== "a validator's certificate")) {
      expect(() => decodeMemberCertificate(judgedCertificate(certificate)), name)
        .to.throw()
        .with.property("code")
        .oneOf(["wrong-kind", "malformed"]);
    }
  });

  it("get no twin if they could act for the CA or name another identity", () => {
    const refused = X509_DEVICES.filter((one) => ["wrong-kind", "name-not-allowed"].includes(one.expect));
    for (const { name, certificate } of refused.filter((one) => one.name !== "a validator's certificate"))
      expect(() => decodeOriginal(certificate), name).to.throw(Refusal);
  });

  it("tell the holder of a twin to give its original", () => {
    const twin = ACCEPTED.find(({ name }) => name === "a twin") as X509Case;
    expect(() => decodeDeviceCertificate(twin.certificate))
      .to.throw("in place of a twin")
      .with.property("code", "malformed");
  });

  it("have twins that a device accepts for their originals", () => {
    const issuers = [{ number: 1, certificate: decodeX509Certificate(USUAL.twinIssuer, "issuer") }];
    const twins = ACCEPTED.filter(({ name }) => name.includes("twin"));
    const verified = twins.map(({ certificate, now }) => verifyTwin(certificate, issuers, now, NOBLE.device));
    expect(verified.map(({ uriName }) => uriName)).to.deep.equal([false, false, true]);
  });

  withTool("openssl", "the vectors in OpenSSL", () => {
    /** Returns the names of the cases that OpenSSL accepts for a purpose. */
    async function acceptedFor(purpose: string, cases: readonly X509Case[]): Promise<string[]> {
      const folder = await scratchFolder();
      const file = (name: string, ...certificates: readonly Uint8Array[]): string => {
        writeFileSync(join(folder, name), certificates.map((one) => pem("CERTIFICATE", one)).join(""));
        return join(folder, name);
      };
      const { root, crossCertificates } = decodeBundle(USUAL.bundle);
      const trust = [
        "-CAfile",
        file("roots", root, USUAL.twinIssuer),
        "-untrusted",
        file("chain", ...crossCertificates),
      ];
      const files = cases.map(({ certificate }, at) => file(`${at}.pem`, certificate));
      const { stdout } = await run("openssl", [
        "verify",
        ...trust,
        "-attime",
        `${USUAL.now}`,
        "-purpose",
        purpose,
        ...files,
      ]);
      return cases.filter((_, at) => stdout.includes(`${files[at]}: OK`)).map(({ name }) => name);
    }

    for (const [purpose, role] of [
      ["sslclient", "isClient"],
      ["sslserver", "isServer"],
    ] as const) {
      it(`are accepted by OpenSSL for ${purpose} exactly if they state ${role}`, async () => {
        const expected = ACCEPTED.filter((one) => one[role]).map(({ name }) => name);
        expect(await acceptedFor(purpose, ACCEPTED)).to.deep.equal(expected);
      });
    }

    it("are refused by OpenSSL too where they break a rule that it checks", async () => {
      const refused = X509_DEVICES.filter((one) => one.expect !== "accepted" && REFUSED_BY_OPENSSL.includes(one.name));
      expect(refused).to.have.length(REFUSED_BY_OPENSSL.length);
      expect(await acceptedFor("any", [USUAL, ...refused])).to.deep.equal([USUAL.name]);
    });
  });
});
