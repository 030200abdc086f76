/** Root certificates of other software. OpenSSL has the same result for each of them. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { utf8ToBytes } from "@noble/hashes/utils.js";
import { expect } from "chai";

import { DER, der, derOid, derSequence, dottedOid } from "../../../../src/base/encoding/der.js";
import { pem } from "../../../../src/base/encoding/pem.js";
import { permittedHosts, meshAuthority } from "../../../../src/ca/core/x509/x509-authority.js";
import {
  CLIENT_AUTH,
  EXTENDED_KEY_USAGE,
  NAME_CONSTRAINTS,
  SERVER_AUTH,
} from "../../../../src/base/encoding/x509/x509-extensions.js";
import { deviceCertificateToSign } from "../../../../src/ca/core/x509/x509-leaf.js";
import { verifyRootCertificate } from "../../../../src/base/encoding/x509/x509-root.js";
import { expectUsableRoot } from "../../../../src/base/encoding/x509/x509-root-use.js";
import {
  caExtensions,
  distinguishedName,
  encodeTbsCertificate,
  encodeX509Certificate,
  extension,
  keyIdentifier,
} from "../../../../src/base/encoding/x509/x509.js";
import { KEY_TYPE } from "../../../../src/base/statements/cose.js";
import { withTool } from "../../../tools.js";
import {
  NOW,
  certificateFields,
  checks,
  expectRefusal,
  facts,
  makeCrossCertificate,
  meshId,
  p256Holder,
  rootHolder,
  seed,
  signX509,
  validity,
} from "../../../ca/core/fixtures.js";

const { key } = rootHolder;

/** The fixture's root with other times and additional extensions. */
function rootWith(extensions: readonly Uint8Array[], times = validity): Uint8Array {
  const name = distinguishedName("Elsewhere");
  const tbs = encodeTbsCertificate({
    serial: seed("root serial").slice(0, 16),
    issuer: name,
    subject: name,
    ...times,
    key,
    issuerKeyType: KEY_TYPE.p256,
    extensions: [...caExtensions(key, 1, keyIdentifier(key)), ...extensions],
  });
  return encodeX509Certificate(tbs, KEY_TYPE.p256, rootHolder.sign(tbs));
}

const dns = (name: string): Uint8Array => derSequence(der(0x82, utf8ToBytes(name)));
const uri = (name: string): Uint8Array => derSequence(der(0x86, utf8ToBytes(name)));
const subject = (name: Uint8Array): Uint8Array => derSequence(der(0xa4, name));
const range = (...bytes: number[]): Uint8Array => derSequence(der(0x87, Uint8Array.from(bytes)));
/** @param which 0 for permitted subtrees, 1 for excluded ones */
const constraints = (which: number, ...subtrees: Uint8Array[]): Uint8Array[] => [
  extension(NAME_CONSTRAINTS, true, derSequence(der(DER.context(which), ...subtrees))),
];
const purposes = (...oids: Uint8Array[]): Uint8Array[] => [extension(EXTENDED_KEY_USAGE, false, derSequence(...oids))];
const ANY_PURPOSE = derOid("2.5.29.37.0");

/** A non-critical extension in which the default value is encoded, as some software does. */
const notCritical = derSequence(
  derOid("2.16.840.1.113730.1.13"),
  der(DER.boolean, Uint8Array.of(0)),
  der(DER.octetString, der(0x16)),
);

const GOOD: readonly (readonly [string, Uint8Array])[] = [
  ["without limits", rootWith([])],
  ["with `critical` written out where it is false", rootWith([notCritical])],
  ["for private names", rootWith(constraints(0, dns("internal"), uri(".swarm.internal")))],
  [
    "for all names but others",
    rootWith(constraints(1, dns("example.org"), uri("example.org"), range(10, 0, 0, 0, 255, 0, 0, 0))),
  ],
  ["for TLS", rootWith(purposes(SERVER_AUTH, CLIENT_AUTH))],
];
const BAD: readonly (readonly [string, Uint8Array, RegExp])[] = [
  ["that has ended", rootWith([], { notBefore: NOW - 9_000, notAfter: NOW - 1 }), /expired at 2027/],
  ["that has not begun", rootWith([], { notBefore: NOW + 61, notAfter: NOW + 9_000 }), /not valid before 2027/],
  ["for a company's names", rootWith(constraints(0, dns("example.org"))), /permit only example\.org/],
  ["for one host's URIs", rootWith(constraints(0, uri("swarm.internal"))), /permit only swarm\.internal/],
  ["for a company's subjects", rootWith(constraints(0, subject(distinguishedName("Example")))), /permit only subjects/],
  ["for no private names", rootWith(constraints(1, dns("internal"))), /exclude names of swarm\.internal/],
  ["for servers alone", rootWith(purposes(SERVER_AUTH)), /serverAuth or clientAuth/],
  ["for any purpose, which OpenSSL takes for none", rootWith(purposes(ANY_PURPOSE)), /serverAuth or clientAuth/],
];

describe("an external root certificate", () => {
  const use = (root: Uint8Array): void => expectUsableRoot(verifyRootCertificate(root, checks.device), NOW);

  for (const [what, root] of GOOD) it(`${what} is taken`, () => use(root));
  for (const [what, root, reason] of BAD) {
    it(`${what} is refused with the reason`, () => {
      expectRefusal(() => use(root), "wrong-kind", "root");
      expect(() => use(root)).to.throw(reason);
    });
  }

  it("is refused with an unknown critical extension, naming its identifier", () => {
    const policies = derOid("2.5.29.36");
    expect(dottedOid(policies)).to.equal("2.5.29.36");
    expect(() => use(rootWith([extension(policies, true, derSequence())]))).to.throw(/critical extension 2\.5\.29\.36/);
  });

  it("omits members' hosts that it does not permit from the mesh certificate", async () => {
    const root = rootWith(constraints(1, dns("outside.example"), range(10, 0, 0, 0, 255, 0, 0, 0)));
    const hosts = {
      dns: ["a.example", "b.outside.example"],
      ip: [Uint8Array.of(10, 1, 2, 3), Uint8Array.of(192, 0, 2, 1)],
    };
    const [domain, ...permitted] = permittedHosts(await makeCrossCertificate(root, {}, validity, hosts)).dns;
    expect([domain?.endsWith(".swarm.internal"), ...permitted]).to.deep.equal([true, "a.example"]);
    expect(permittedHosts(await makeCrossCertificate(root, {}, validity, hosts)).ip).to.deep.equal([hosts.ip[1]]);
  });

  withTool("openssl", "OpenSSL about roots from elsewhere", () => {
    const folder = mkdtempSync(join(tmpdir(), "swarmkeep-roots-"));
    after(() => rmSync(folder, { recursive: true }));
    const file = (name: string, encoded: Uint8Array): string => {
      const path = join(folder, name);
      writeFileSync(path, pem("CERTIFICATE", encoded));
      return path;
    };
    const authority = meshAuthority({ meshId, keys: facts.keys, crlUrl: undefined });
    const device = signX509(deviceCertificateToSign(certificateFields({ key: p256Holder().key }), [], authority));

    /** Whether OpenSSL accepts the device as client and as server. */
    async function trusts(root: Uint8Array): Promise<boolean> {
      const chain = [
        "-CAfile",
        file("root.pem", root),
        "-untrusted",
        file("cross.pem", await makeCrossCertificate(root)),
      ];
      return ["sslclient", "sslserver"].every((purpose) => {
        const args = ["verify", "-attime", String(NOW), "-purpose", purpose, ...chain, file("device.pem", device)];
        return spawnSync("openssl", args).status === 0;
      });
    }

    it("has the same result with openssl", async () => {
      for (const [what, root] of GOOD) expect(await trusts(root), what).to.equal(true);
      for (const [what, root] of BAD) expect(await trusts(root), what).to.equal(false);
    });
  });
});
