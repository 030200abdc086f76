import { readFileSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { authenticRecord } from "../../src/ca/core/attestation-record.js";
import { decodeCertificate, verifyCertificate } from "../../src/ca/core/certificate.js";
import { HeadMemory } from "../../src/ca/core/head-memory.js";
import { checkRequest } from "../../src/ca/core/request-check.js";
import { decodeRequest } from "../../src/ca/core/request.js";
import { verifyDeviceRevocation } from "../../src/ca/core/revocation-request.js";
import { nobleSignatures } from "../../src/base/encoding/signatures.js";
import { verifyBundle } from "../../src/ca/core/bundle.js";
import { verifyPresentation } from "../../src/ca/core/verify.js";
import { nobleBls } from "../../src/base/crypto/bls.js";
import { parseDealing, verifyDealingProof } from "../../src/base/crypto/dealing.js";
import { decodeSignedRevocation } from "../../src/ca/core/messages.js";
import { examples, formatExample } from "../../scripts/tooling/docs/examples.js";

const folder = join(dirname(fileURLToPath(import.meta.url)), "..", "..", "docs", "examples");
const checks = { bls: nobleBls, device: nobleSignatures };

/** Fields of an example's file. */
function read(name: string) {
  const fields = JSON.parse(readFileSync(join(folder, `${name}.json`), "utf8")) as Record<string, unknown>;
  const text = (field: string): string => fields[field] as string;
  const toBytes = (hex: string): Uint8Array => Uint8Array.from(Buffer.from(hex, "hex"));
  return {
    text,
    number: (field: string): number => fields[field] as number,
    bytes: (field: string): Uint8Array => toBytes(text(field)),
    list: (field: string): Uint8Array[] => (fields[field] as string[]).map(toBytes),
  };
}

describe("the examples of docs/protocol", () => {
  it("match the code (`npm run docs` updates them)", async () => {
    const made = await examples();
    const files = readdirSync(folder).filter((name) => name.endsWith(".json"));
    expect(files.toSorted()).to.deep.equal(
      Object.keys(made)
        .map((name) => `${name}.json`)
        .toSorted(),
    );
    for (const [name, example] of Object.entries(made)) {
      expect(readFileSync(join(folder, `${name}.json`), "utf8"), name).to.equal(formatExample(example));
    }
  });

  it("include a record that verifies under the group key", () => {
    const bundle = read("bundle");
    const now = read("presentation").number("now");
    const trust = verifyBundle(
      bundle.bytes("bundle"),
      { rootFingerprint: bundle.bytes("rootFingerprint"), now },
      checks,
    );
    const record = authenticRecord(read("attestation").bytes("record"), trust, now, nobleBls);
    expect(record.nonce).to.deep.equal(read("attestation").bytes("nonce"));
  });

  it("verify from the root's fingerprint, as on a device", () => {
    const bundle = read("bundle");
    const shown = read("presentation");
    const now = shown.number("now");
    const pins = { rootFingerprint: bundle.bytes("rootFingerprint"), now };
    const trust = verifyBundle(bundle.bytes("bundle"), pins, checks);
    expect(trust.committee?.members).to.have.length(4);
    for (const algorithm of ["bls", "ed25519"]) {
      const result = verifyPresentation({
        trust,
        presentation: shown.bytes(algorithm),
        challenge: shown.bytes("challenge"),
        audience: shown.text("audience"),
        scope: "geo:u33db",
        now,
        memory: new HeadMemory(undefined, () => undefined),
        checks,
      });
      expect(result).to.include({ accepted: true, index: 260, scope: "geo:u33d" });
      expect(
        verifyCertificate(read(`certificate-${algorithm}`).bytes("certificate"), trust, now, checks).index,
      ).to.equal(260);
    }
    for (const name of ["enrolment", "renewal"]) {
      const { serial } = decodeCertificate(read(name).bytes("certificate"));
      const { certificate } = checkRequest(decodeRequest(read(name).bytes("request")), trust, checks);
      expect(certificate.serial, name).to.deep.equal(serial);
    }
    const revocation = read("revocation");
    expect(verifyDeviceRevocation(revocation.bytes("request"), trust, checks).index).to.equal(260);
    const { signature } = decodeSignedRevocation(revocation.bytes("statement"));
    expect(nobleBls.verify(trust.keys.bls, revocation.bytes("digest"), signature)).to.equal(true);
  });

  it("contain dealings with valid proofs, and an activation signed by their outcome", () => {
    const ceremony = read("ceremony");
    const meshId = read("ledger-digests").bytes("meshId");
    const context = { meshId, contract: ceremony.bytes("contract"), ceremony: 1n, attempt: 1 };
    for (const [i, dealing] of ceremony.list("dealings").entries()) {
      const parsed = parseDealing(dealing, "generation", ceremony.number("n"), ceremony.number("t"));
      expect(verifyDealingProof(context, i + 1, parsed)).to.equal(true);
    }
    const [key, digest] = [ceremony.bytes("blsKey"), ceremony.bytes("activationDigest")];
    expect(nobleBls.verify(key, digest, ceremony.bytes("activationSignature"))).to.equal(true);
  });
});
