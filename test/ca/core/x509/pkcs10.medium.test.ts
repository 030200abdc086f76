import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { utf8ToBytes } from "@noble/hashes/utils.js";
import { expect } from "chai";

import {
  EXTENSION_REQUEST,
  decodeCertificateRequest,
  verifyCertificateRequest,
} from "../../../../src/ca/core/x509/pkcs10.js";
import { type RequestedNames, readRequestedNames, requestedNames } from "../../../../src/ca/core/x509/csr-names.js";
import { makeCertificateRequest } from "../../../../src/ca/core/x509/csr-proofs.js";
import { DER, der, derBitString, derOid, derSequence } from "../../../../src/base/encoding/der.js";
import { Refusal } from "../../../../src/base/encoding/refusal.js";
import { SUBJECT_ALT_NAME } from "../../../../src/base/encoding/x509/x509-extensions.js";
import { KEY_TYPE } from "../../../../src/base/statements/cose.js";
import { withTool } from "../../../tools.js";
import { readVectorBytes, withVectors } from "../../../vectors.js";
import { makeBareCsr, makeCsr } from "./csr-fixture.js";
import { checks, ed25519Holder, expectRefusal, p256Holder } from "../fixtures.js";

const verify = (encoded: Uint8Array): unknown => verifyCertificateRequest(encoded, checks.device);

describe("certificate request (PKCS#10)", () => {
  it("of mbed TLS 2.28 is accepted, although its signature's algorithm has parameters", () => {
    const base64 = [
      "MIHNMHMCAQAwETEPMA0GA1UEAwwGZGV2aWNlMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE7ybYclOTGdM+iF9q4w8qaUvSRTgS",
      "QSiAXHrMP1SvQB7Ee2kpkCt5zfl9i7eh40ZH0w6FaT0TpXStBN7VYQ3hHaAAMAwGCCqGSM49BAMCBQADSAAwRQIgE5D81sUIGw4W",
      "M5LJKyNCPpFgua0/z99vZiOKMKafrIcCIQC/x8R/Co2GrMCHL2wsS5JMrx0pcZQxQf2d5LsvS9088Q==",
    ];
    expect(verify(new Uint8Array(Buffer.from(base64.join(""), "base64")))).to.have.nested.property(
      "key.type",
      KEY_TYPE.p256,
    );
  });

  for (const holder of [ed25519Holder(), p256Holder()]) {
    it(`contains its key of type ${holder.key.type}`, () => {
      expect(verify(makeCsr(holder))).to.deep.include({ key: holder.key });
    });
  }

  withTool("openssl", "made by openssl", () => {
    for (const [name, type, options] of [
      ["P-256", KEY_TYPE.p256, ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"]],
      ["Ed25519", KEY_TYPE.ed25519, ["-newkey", "ed25519"]],
    ] as const) {
      it(`verifies if made by openssl with a ${name} key and attributes`, () => {
        const folder = mkdtempSync(join(tmpdir(), "swarmkeep-csr-"));
        try {
          const file = join(folder, "csr.der");
          const subject = ["-subj", "/O=Example/CN=device 7", "-addext", "subjectAltName=DNS:device7.example"];
          const output = ["-outform", "DER", "-out", file, "-keyout", join(folder, "key.pem"), "-nodes"];
          execFileSync("openssl", ["req", "-new", ...options, ...subject, ...output], { stdio: "pipe" });
          const request = verifyCertificateRequest(readFileSync(file), checks.device);
          expect(request.key.type).to.equal(type);
          expect(requestedNames(request)).to.deep.equal(["device7.example"]);
        } finally {
          rmSync(folder, { recursive: true });
        }
      });
    }
  });

  withTool("openssl", "refusals of another algorithm", () => {
    for (const [options, problem] of [
      [["-newkey", "rsa:1024"], "the RSA key has 1024 bits; expected 2048 to 4096"],
      [["-newkey", "rsa:2048", "-pkeyopt", "rsa_keygen_pubexp:3"], "needs an odd exponent from 65537"],
      [["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:secp521r1"], "the public key has the type P-521; expected"],
      [
        ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-sha1"],
        "the request is signed with ECDSA with SHA-1, but its key requires ECDSA with SHA-256, SHA-384 or SHA-512",
      ],
    ] as const) {
      it(`is refused with the found and the expected value: ${problem}`, () => {
        const words = [
          "req",
          "-new",
          ...options,
          "-nodes",
          "-keyout",
          "/dev/null",
          "-subj",
          "/CN=x",
          "-outform",
          "DER",
        ];
        const csr = execFileSync("openssl", words, { stdio: ["ignore", "pipe", "ignore"] });
        expect(() => verify(Uint8Array.from(csr)))
          .to.throw(problem)
          .with.property("code", "wrong-kind");
      });
    }
  });

  it("returns the requested names, in order without duplicates", () => {
    const asked = (...names: string[]) => requestedNames(decodeCertificateRequest(makeCsr(p256Holder(), 0, names)));
    expect(asked("b.example", "A.example", "b.example")).to.deep.equal(["a.example", "b.example"]);
    expect(asked()).to.deep.equal([]);
  });

  it("may lack the field of attributes, as in requests of embedded devices", () => {
    const request = verifyCertificateRequest(makeBareCsr(p256Holder()), checks.device);
    expect([request.key, requestedNames(request)]).to.deep.equal([p256Holder().key, []]);
  });

  describe("requested extensions", () => {
    const names = derSequence(SUBJECT_ALT_NAME, der(DER.octetString, derSequence(der(0x82, utf8ToBytes("a.example")))));
    const usage = derSequence(derOid("2.5.29.15"), der(DER.octetString, derBitString(Uint8Array.of(0x80), 7)));
    const falseFlag = der(DER.boolean, Uint8Array.of(0));
    /** @param sets content of the attribute. */
    const asked = async (...sets: Uint8Array[]): Promise<RequestedNames> => {
      const holder = p256Holder();
      const attributes = [derSequence(EXTENSION_REQUEST, der(DER.set, ...sets))];
      const fields = { commonName: "device", key: holder.key, attributes };
      const csr = await makeCertificateRequest(fields, async (message) => holder.sign(message));
      return readRequestedNames(decodeCertificateRequest(csr));
    };
    const refusedAt = async (...sets: Uint8Array[]): Promise<void> => {
      const reason: unknown = await asked(...sets).catch((error: unknown) => error);
      expect(reason).to.be.instanceOf(Refusal).and.to.have.property("code", "malformed");
    };

    it("are read in any order, also with `critical` encoded as false", async () => {
      const flagged = derSequence(SUBJECT_ALT_NAME, falseFlag, names.subarray(2 + SUBJECT_ALT_NAME.length));
      for (const list of [[names, usage], [usage, names], [flagged]]) {
        expect((await asked(derSequence(...list))).dns).to.deep.equal(["a.example"]);
      }
      expect((await asked(derSequence(usage))).dns).to.deep.equal([]);
    });

    it("are never skipped: those after the first one are read or refused", async () => {
      await refusedAt(derSequence(names, names));
      await refusedAt(derSequence(names, Uint8Array.of(0x30, 5, 1)));
      await refusedAt(derSequence(names, derSequence(derOid("2.5.29.15"))));
      await refusedAt(derSequence(usage), derSequence(names));
      await refusedAt(derSequence(names), Uint8Array.of(5, 0));
    });
  });

  it("is refused if signed by another key", () => {
    const forged = makeCsr({ key: p256Holder().key, sign: p256Holder("thief").sign });
    expectRefusal(() => verify(forged), "bad-signature");
  });

  it("is refused with any byte changed", () => {
    const csr = makeCsr(p256Holder());
    for (let at = 0; at < csr.length; at++) {
      const changed = csr.slice();
      changed[at] = (changed[at] as number) ^ 1;
      expect(() => verify(changed), `byte ${at}`)
        .to.throw()
        .with.property("name", "Refusal");
    }
  });

  it("is refused if of another version, too long or not DER", () => {
    expectRefusal(() => verify(makeCsr(ed25519Holder(), 1)), "malformed", "csr.info");
    expectRefusal(() => verify(new Uint8Array(4_097)), "malformed", "csr");
    expectRefusal(() => verify(Uint8Array.of(0x30, 0x80, 0, 0)), "malformed", "csr");
  });

  withVectors("broken certificate requests", () => {
    for (const [name, code] of [
      ["csr.ber-length", "malformed"],
      ["csr.trailing", "malformed"],
      ["csr.truncated", "malformed"],
      ["csr.sig-bit", "wrong-kind"],
      ["csr.subject-bit", "wrong-kind"],
    ] as const) {
      it(`${name} is refused (an RSA request: ${code})`, () => {
        expectRefusal(() => verify(readVectorBytes("est", `${name}.tampered.der`)), code);
      });
    }

    it("is refused as another kind of key if it is an RSA request", () => {
      const csr = readVectorBytes("est", "rfc7030_clientSimpleEnrol.der");
      expectRefusal(() => decodeCertificateRequest(csr), "wrong-kind");
    });
  });
});
