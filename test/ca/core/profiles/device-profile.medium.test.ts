import { X509Certificate } from "node:crypto";

import { sha256 } from "@noble/hashes/sha2.js";
import { expect } from "chai";
import * as fc from "fast-check";

import { nativeSignatures } from "../../../../src/base/runtime/device-signatures.js";
import { MAXIMUM_X509_LENGTH } from "../../../../src/base/encoding/x509/x509.js";
import type { CertifiedKey } from "../../../../src/base/encoding/certified-key.js";
import { applyProfile, requiredProfile } from "../../../../src/ca/core/profiles/device-profile.js";
import { type DeviceProfile, PROFILES, readProfile } from "../../../../src/ca/core/profiles/profile.js";
import { SUBJECT_ATTRIBUTES } from "../../../../src/ca/core/profiles/subject-attributes.js";
import { KEY_USAGES, PURPOSES } from "../../../../src/ca/core/profiles/usages.js";
import { serverCertificateToSign } from "../../../../src/ca/core/x509/server-certificate.js";
import {
  type LeafFields,
  decodeDeviceCertificate,
  deviceCertificateToSign,
  memberCertificateToSign,
} from "../../../../src/ca/core/x509/x509-leaf.js";
import { verifyTwin } from "../../../../src/issuer/core/twin.js";
import { codeOfCall } from "../../../errors.js";
import { authority, madeTwins, serverDomain, twinOf } from "../../../issuer/core/made-twins.js";
import { IS_LONG_RUN } from "../../../long-run.js";
import { NOW, certificateFields, hex, memberFields, seed, signX509 } from "../fixtures.js";
import { LARGEST_OF_DEVICE } from "./largest-profile.js";
import { KEYS, keyUsageBits } from "./made-keys.js";

const { newer: issuer } = await madeTwins(NOW);
const DAY = 86_400;
type Grant = readonly [space: string, registrar?: string, expiry?: number];

function inputsOf(file: object, given: readonly Grant[] = [], cells: Record<string, string> = {}) {
  const grants = given.map(([space, registrar = "own", expiry = NOW + DAY], grantId) => ({
    grantId,
    space,
    registrar,
    expiry,
  }));
  const profile = readProfile({ extendedKeyUsages: ["clientAuth"], ...file });
  return { profile, cells: new Map(Object.entries(cells)), rights: () => ({ registrar: "own", grants }) };
}

const toSign = (profile: DeviceProfile, key: CertifiedKey, more: Partial<LeafFields> = {}) =>
  deviceCertificateToSign({ ...certificateFields(), key, ...more }, [], authority, profile);

/** Checks that verifiers accept a certificate and its twin, and returns the certificate as OpenSSL reads it. */
function expectAccepted(tbs: Uint8Array): X509Certificate {
  const original = signX509(tbs);
  expect(decodeDeviceCertificate(original)).to.include({ index: 70_000, scope: certificateFields().scope });
  for (const uriName of [true, false]) {
    const twin = twinOf(original, issuer, { uriName });
    expect(twin.length).to.be.at.most(MAXIMUM_X509_LENGTH);
    expect(hex(verifyTwin(twin, [issuer], NOW, nativeSignatures).original)).to.equal(hex(original));
  }
  return new X509Certificate(original);
}

describe("a device's profile", () => {
  const groupsOf = (value: string, ...grants: Grant[]) =>
    [{ value }, { column: "Group" }].flatMap((text) => {
      const inputs = inputsOf({ subject: [{ attribute: "O", ...text }] }, grants, { Group: value });
      return applyProfile(inputs, NOW).profile.subject;
    }).length;

  it("gives a registrar neither system:masters nor another tenant's group, in any spelling", () => {
    expect(groupsOf("meters", ["O=meters"])).to.equal(2);
    expect(groupsOf("meters")).to.equal(0);
    for (const value of ["meters", "METERS", "\uff4deters"])
      expect(groupsOf(value, ["O=meters", "other"], ["O=*"]), value).to.equal(0);
    for (const value of ["kubeadm:cluster-admins", "system:masters", "System:Masters", "system\uff1amasters"])
      expect(groupsOf(value, ["O=*"], ["O=system*"]), value).to.equal(0);
    expect(groupsOf("system:masters", ["O=system:*"])).to.equal(2);
  });

  it("leaves out each usage, attribute and URI without a grant, and ends with the first grant", () => {
    const file = {
      keyUsages: ["digitalSignature", "nonRepudiation"],
      extendedKeyUsages: ["clientAuth", "codeSigning", "2.999.1"],
      subject: [{ attribute: "UID", value: "plc-7" }],
      uris: [{ value: "urn:plc:7" }],
    };
    const spaces = ["usage=nonRepudiation", "usage=codeSigning", "usage=2.999.1", "UID=plc-*", "URI=urn:plc:*"];
    const under = (registrar: string, from: number) => {
      const grants = spaces.map((space, i): Grant => [space, registrar, from + ((i + 2) % 5)]);
      const { profile, until } = applyProfile(inputsOf(file, grants), NOW);
      return [profile, until];
    };
    expect(under("own", NOW + 301)).to.deep.equal([file, NOW + 301]);
    expect(under("own", NOW + 296)).to.deep.equal([PROFILES.client, Infinity]);
    expect(under("other", NOW + DAY)).to.deep.equal([PROFILES.client, Infinity]);
  });

  it("refuses a certificate instead of leaving out its last purpose, which would allow every purpose", () => {
    const inputs = inputsOf({ extendedKeyUsages: ["codeSigning"] });
    expect(codeOfCall(() => requiredProfile(inputs, NOW))).to.equal("name-not-allowed");
  });

  it("leaves out an attribute whose cell is missing, invalid or repeated", () => {
    const subject = ["a", "b", "c", "d"].map((column) => ({ attribute: "L", prefix: "swarm.", column }));
    const { profile, omissions } = applyProfile(inputsOf({ subject }, [], { a: "Ulm", b: "Ulm", c: "internal" }), NOW);
    expect(profile.subject).to.deep.equal([{ attribute: "L", value: "swarm.Ulm" }]);
    expect(omissions.map(({ details }) => details["field"])).to.deep.equal(["subject[2]", "subject[3]"]);
  });

  it("certifies only the key usages that fit a key's type", () => {
    const bitsOf = (key: CertifiedKey) => keyUsageBits(toSign({ ...PROFILES.client, keyUsages: KEY_USAGES }, key));
    expect(Object.values(KEYS).map(bitsOf)).to.deep.equal([0b1100_0000, 0b1100_1000, 0b1100_1000, 0b1111_0000]);
  });

  it("keeps any cell as text in its own attribute, in a certificate and a twin that verifiers accept", async () => {
    const HOSTILE = [
      ...',+"\\/;<># \0\n\uff1d\uff0c\u0338\u0301\u202e語😀',
      "OU=",
      "CN=a",
      "swarm.",
      "internal",
      "%2e",
    ];
    const piece = fc.oneof(fc.constantFrom(...HOSTILE), fc.constantFrom("a", "DE", "7", "%2C", ":", "@"));
    const cell = fc.array(piece, { minLength: 1, maxLength: 4 }).map((pieces) => pieces.join(""));
    const column = fc.constantFrom("a", "b", "c");
    const prefix = fc.constantFrom("urn:", "https://", "https://swarm.");
    const file = fc.record({
      keyUsages: fc.subarray(KEY_USAGES.slice(1)).map((usages) => ["digitalSignature", ...usages]),
      extendedKeyUsages: fc.subarray([...PURPOSES.keys(), "2.999.1"], { minLength: 1 }),
      subject: fc.uniqueArray(fc.record({ attribute: fc.constantFrom(...SUBJECT_ATTRIBUTES), column }), {
        maxLength: 6,
        selector: (entry) => JSON.stringify(entry),
      }),
      uris: fc.uniqueArray(fc.record({ prefix, column }), { maxLength: 2, selector: (entry) => entry.column }),
    });
    const grants = ["O=*", "title=*", "UID=*", "DC=*", "URI=*", "usage=*"].map((space): Grant => [space]);
    let attributes = 0;
    const inputs = [file, fc.record({ a: cell, b: cell, c: cell }), fc.constantFrom(...Object.values(KEYS))] as const;
    const property = fc.property(...inputs, (fields, cells, key) => {
      const { profile } = requiredProfile(inputsOf(fields, grants, cells), NOW);
      const { subject, subjectAltName = "" } = expectAccepted(toSign(profile, key));
      expect(subject.split("\n").map((line) => line.split("=")[0])).to.deep.equal([
        "O",
        "OU",
        "CN",
        ...profile.subject.map(({ attribute }) => attribute),
      ]);
      expect(subject.normalize("NFKD").split("=")).to.have.length(4 + profile.subject.length);
      expect(subjectAltName.split(", URI:")).to.have.length(2 + profile.uris.length);
      attributes += profile.subject.length;
    });
    await fc.assert(property, { numRuns: IS_LONG_RUN ? 5_000 : 80, seed: 1 });
    expect(attributes).to.be.above(80);
  });

  it("fits the largest profile into a certificate and its twin, and refuses names beyond that", () => {
    const profile = readProfile(LARGEST_OF_DEVICE) as DeviceProfile;
    const more = { commonName: "c".repeat(64), serialNumber: "7".repeat(64) };
    expectAccepted(toSign(profile, KEYS.rsa, more));
    const withNames = (bytes: number) => {
      const lengths = Array.from({ length: Math.ceil(bytes / 150) }, (_, i) => Math.min(150, bytes - 150 * i));
      const labels = lengths.map((length, i) => `${i}${"a".repeat(length).replaceAll(/a{55}/g, "$&.a")}`);
      const names = labels.map((label) => `${label}.70000.${serverDomain}`);
      return deviceCertificateToSign({ ...certificateFields(), key: KEYS.rsa, ...more }, names, authority, profile);
    };
    let bytes = 0;
    while (codeOfCall(() => withNames(bytes + 10)) === "done") bytes += 10;
    expectAccepted(withNames(bytes));
    expect(() => withNames(bytes + 10)).to.throw("its fleet's profile");
  });

  it("makes the certificates of Swarmkeep 0.6.0 under the profile peer, byte for byte", () => {
    const digestOf = (all: Uint8Array[]) => hex(sha256(Buffer.concat(all))).slice(0, 32);
    const server = (key: CertifiedKey) => ({ ...certificateFields(), key, account: seed("acme") });
    const keys = Object.values(KEYS);
    expect({
      device: digestOf(keys.map((key) => toSign(PROFILES.peer, key, { serialNumber: "7", ownNames: ["a.test"] }))),
      member: digestOf([memberCertificateToSign(memberFields(), authority)]),
      server: digestOf(
        keys.map((key) => serverCertificateToSign(server(key), [`a.${serverDomain}`], authority, PROFILES.peer)),
      ),
    }).to.deep.equal({
      device: "5ba3b21537da53a40d2a3462eb72d579",
      member: "0bfed6a9ff56181e64f1a3d723b1dee4",
      server: "619afab348c61c380f03c51bace5c0f9",
    });
  });
});
