/** Chains and revocation lists of hardware vendors: each rule that a certificate can break. */
import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

import { expect } from "chai";

import type { VendorRoots } from "../../../src/attestation/evidence/evidence.js";
import {
  type VendorChain,
  certificatesIn,
  endorsementChain,
  verifyChain,
  verifyEndorsementChain,
} from "../../../src/attestation/evidence/vendor-certificate.js";
import { checkNotRevoked, listIssuer, newestList } from "../../../src/attestation/evidence/vendor-crl.js";
import { readVendorCertificate } from "../../../src/attestation/evidence/vendor-x509.js";
import { concatBytes } from "../../../src/base/crypto/bytes.js";
import { pem } from "../../../src/base/encoding/pem.js";
import { derOid, derSequence } from "../../../src/base/encoding/der.js";
import { extension } from "../../../src/base/encoding/x509/x509.js";
import { codeOfCall } from "../../errors.js";
import { FROM, type Issued, NOW, issue, revocationList, rootsOf } from "./test-vendor.js";

const field = "evidence";
const root = issue("root", "P-256", undefined, { isAuthority: true });
const authority = issue("authority", "P-256", root, { isAuthority: true, pathLength: 0 });
const machine = issue("machine", "P-256", authority, { serial: 5 });
const roots: VendorRoots = rootsOf(root, "test");

const chainOf = (...certificates: readonly Issued[]): VendorChain =>
  verifyChain(
    certificates.map(({ certificate }) => certificate),
    { roots, time: NOW, field },
  );
const chainCode = (...certificates: readonly Issued[]): string => codeOfCall(() => chainOf(...certificates));

describe("a vendor's chain of certificates", () => {
  it("accepts a vendor's certificate chain only if it leads to a pinned root", () => {
    expect(chainOf(machine, authority, root)).to.include({ root: "test" });
    expect(chainCode(machine, authority)).to.equal("evidence-untrusted");
    expect(chainCode(root)).to.equal("evidence-untrusted");
  });

  it("builds a vendor's chain from unordered certificates, skipping unusable ones", () => {
    const wanted = [machine, authority, root].map(({ certificate }) => certificate);
    const expired = issue("authority", "P-256", root, { isAuthority: true, notAfter: FROM + 1, keyOf: authority });
    const namesakes = ["authority", "root"].map((name) => issue(name, "P-256", undefined, { isAuthority: true }));
    const spare = [expired, ...namesakes].map(({ certificate }) => certificate);
    const all = [...spare, Uint8Array.of(0x30, 0), root.certificate, authority.certificate];
    for (const order of [all, all.toReversed()]) {
      expect(endorsementChain(machine.certificate, order, NOW)).to.deep.equal(wanted);
    }
    expect(endorsementChain(machine.certificate, [authority.certificate])).to.deep.equal(wanted.slice(0, 2));
  });

  it("splits the concatenated and padded certificates that a TPM stores", () => {
    const stored = concatBytes(authority.certificate, root.certificate, new Uint8Array(9).fill(0xff));
    expect(certificatesIn(stored)).to.deep.equal([authority.certificate, root.certificate]);
  });

  it("refuses a forged vendor certificate that embeds a genuine one as PEM", () => {
    const text = Buffer.from(`\n${pem("CERTIFICATE", machine.certificate)}`);
    const forger = issue("authority", "P-256");
    const forged = issue("machine", "P-256", forger, { extensions: [extension(derOid("1.2.3"), false, text)] });
    expect(chainCode(forged, authority, root)).to.equal("evidence-forged");
  });

  it("refuses a false root of the same name, even if the intermediate CA is cached", () => {
    const namesake = issue("root", "P-256", undefined, { isAuthority: true });
    const chain = [machine, authority, namesake].map(({ certificate }) => certificate);
    for (let round = 0; round < 2; round++) {
      expect(chainOf(machine, authority, root)).to.include({ root: "test" });
      expect(codeOfCall(() => verifyEndorsementChain(chain, NOW))).to.equal("evidence-forged");
    }
  });

  it("frees a vendor's CA certificate once it is evicted from the cache", async () => {
    let issuer = issue("link 0", "P-256", undefined, { isAuthority: true });
    const first = new WeakRef(readVendorCertificate(issuer.certificate, field).x509);
    for (let i = 1; i <= 70; i++) {
      const next = issue(`link ${i}`, "P-256", issuer, { isAuthority: true });
      expect(endorsementChain(next.certificate, [issuer.certificate])).to.have.length(2);
      issuer = next;
    }
    // A weak reference holds its target until the end of the task that created it.
    await setImmediate();
    setFlagsFromString("--expose-gc");
    const collect = runInNewContext("gc") as () => void;
    setFlagsFromString("--no-expose-gc");
    collect();
    expect(first.deref() === undefined, "the first issuer is collected").to.equal(true);
  });

  it("refuses a vendor's chain with an issuer that is not a CA", () => {
    const leafOfRoot = issue("leaf", "P-256", root);
    expect(chainCode(issue("child", "P-256", leafOfRoot), leafOfRoot, root)).to.equal("evidence-untrusted");
  });

  it("refuses a vendor's chain that exceeds a path length constraint", () => {
    const below = issue("below", "P-256", authority, { isAuthority: true });
    expect(chainCode(issue("machine", "P-256", below), below, authority, root)).to.equal("evidence-untrusted");
  });

  it("refuses a vendor's certificate whose issuer name or signature does not match the chain", () => {
    const renamed = issue("machine", "P-256", { ...authority, name: "another" });
    expect(chainCode(renamed, authority, root)).to.equal("evidence-untrusted");
    const sameName = issue("authority", "P-256", root, { isAuthority: true });
    expect(chainCode(machine, sameName, root)).to.equal("evidence-forged");
  });
});

describe("the certificate of an endorsement key", () => {
  const codeFor = (...purposes: readonly string[]): string => {
    const usage = extension(derOid("2.5.29.37"), true, derSequence(...purposes.map(derOid)));
    const tpm = issue("tpm", "P-256", authority, { extensions: purposes.length === 0 ? [] : [usage] });
    return codeOfCall(() => verifyEndorsementChain([tpm.certificate, authority.certificate], NOW));
  };

  it("refuses an endorsement key certificate that was issued only for another purpose", () => {
    const [server, endorsement] = ["1.3.6.1.5.5.7.3.1", "2.23.133.8.1"];
    expect(codeFor(endorsement)).to.equal("done");
    expect(codeFor(server, endorsement)).to.equal("done");
    expect(codeFor()).to.equal("done");
    expect(codeFor(server)).to.equal("evidence-untrusted");
  });
});

describe("a vendor's revocation list", () => {
  const { leaf, authorities } = chainOf(machine, authority, root);
  const listCode = (list: Uint8Array, time = NOW): string =>
    codeOfCall(() => checkNotRevoked(leaf, authorities[0]!, list, { time, field }));

  it("refuses a certificate that its vendor's CRL lists", () => {
    expect(listCode(revocationList(authority, [4, 6]))).to.equal("done");
    expect(listCode(revocationList(authority, [4, 5, 6]))).to.equal("evidence-revoked");
  });

  it("picks an issuer's newest CRL among several", () => {
    const [old, newer] = [revocationList(authority, []), revocationList(authority, [5], undefined, FROM + 1)];
    const lists = [old, revocationList(root, [], undefined, FROM + 2), newer, old];
    expect(newestList(lists, listIssuer(old, field))).to.equal(newer);
  });

  it("refuses a vendor's CRL outside its validity, or from another issuer or key", () => {
    expect(listCode(revocationList(authority, [], NOW - 1))).to.equal("evidence-expired");
    expect(listCode(revocationList(authority, []), FROM - 7_200)).to.equal("evidence-expired");
    expect(listCode(revocationList(root, []))).to.equal("evidence-untrusted");
    const sameName = issue("authority", "P-256", root, { isAuthority: true });
    expect(listCode(revocationList(sameName, []))).to.equal("evidence-forged");
  });
});
