/**
 * `tls.p12`: key, chain and trust anchor as PKCS#12 (RFC 7292), with the algorithms that OpenSSL 3 uses by default.
 * It needs the optional package PKI.js, and so is not part of `swarmkeep/device`.
 */
import { createHash } from "node:crypto";

import { Attribute, AuthenticatedSafe, CertBag, PFX, PKCS8ShroudedKeyBag, SafeBag, SafeContents } from "pkijs";

import { DER, der, derOid, derSequence } from "../../base/encoding/der.js";
import { parsePem } from "../../base/encoding/pem.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { TlsForm } from "./tls-folder.js";
import type { TlsMaterial } from "./tls-material.js";

const OID = {
  shroudedKeyBag: "1.2.840.113549.1.12.10.1.2",
  certificateBag: "1.2.840.113549.1.12.10.1.3",
  x509: "1.2.840.113549.1.9.22.1",
  friendlyName: "1.2.840.113549.1.9.20",
  localKeyId: "1.2.840.113549.1.9.21",
  /** Java trusts only certificates with this attribute. */
  trustedKeyUsage: "2.16.840.1.113894.746875.1.1",
  anyKeyUsage: "2.5.29.37.0",
} as const;
const BMP_STRING = 0x1e;
/** Matches Node's iteration count for key encryption. More would not help: tls.key is in the same folder. */
const ITERATIONS = 2_048;

/**
 * Returns the builder of `tls.p12` for a password.
 * @throws SwarmkeepError `pkcs12-password-not-ascii`
 */
export function pkcs12Form(password: string): TlsForm {
  if (!/^[ -~]+$/.test(password)) {
    throw new SwarmkeepError("the password of the PKCS#12 file has a character that is not printable ASCII", {
      kind: "usage",
      code: "pkcs12-password-not-ascii",
      advice:
        "Use ASCII letters, digits and punctuation: Java cannot open the file if its password has other characters.",
    });
  }
  return {
    name: "tls.p12",
    async content(material, known) {
      const certificates = certificateBags(material);
      // Salts are random, so an unchanged file has to be recognised by its content.
      if (known !== undefined && (await contains(known, certificates, password))) return known;
      const contents = [certificates, keyBag(material, password)];
      const authenticatedSafe = new AuthenticatedSafe({
        parsedValue: { safeContents: contents.map((value) => ({ privacyMode: 0, value })) },
      });
      await authenticatedSafe.makeInternalValues({ safeContents: contents.map(() => ({})) });
      const file = new PFX({ parsedValue: { integrityMode: 0, authenticatedSafe } });
      const mac = { iterations: ITERATIONS, pbkdf2HashAlgorithm: "SHA-256", hmacHashAlgorithm: "SHA-256" };
      await file.makeInternalValues({ ...mac, password: bufferOf(password) });
      return new Uint8Array(file.toSchema().toBER());
    },
  };
}

const bufferOf = (text: string): ArrayBuffer => new TextEncoder().encode(text).slice().buffer;

function attribute(type: string, value: Uint8Array): Attribute {
  return Attribute.fromBER(derSequence(derOid(type), der(DER.set, value)).slice());
}

const named = (name: string): Attribute =>
  attribute(OID.friendlyName, der(BMP_STRING, Buffer.from(name, "utf16le").swap16()));

/** Attributes by which readers find the certificate of the key. */
function ownAttributes({ chain }: TlsMaterial): Attribute[] {
  const id = createHash("sha256").update(chain).digest().subarray(0, 20);
  return [named("device"), attribute(OID.localKeyId, der(DER.octetString, id))];
}

function certificateBags(material: TlsMaterial): SafeContents {
  const bag = (certificate: Uint8Array, bagAttributes?: Attribute[]): SafeBag => {
    // Build the bag from raw bytes, since PKI.js would otherwise re-encode the certificate.
    const value = derSequence(derOid(OID.x509), der(DER.context(0), der(DER.octetString, certificate)));
    const bagValue = CertBag.fromBER(value.slice());
    return new SafeBag({ bagId: OID.certificateBag, bagValue, ...(bagAttributes && { bagAttributes }) });
  };
  // Java keeps one entry for each name, so each anchor needs its own.
  const trusted = (position: number) => [
    named(position === 0 ? "root" : `root-${position}`),
    attribute(OID.trustedKeyUsage, derOid(OID.anyKeyUsage)),
  ];
  return new SafeContents({
    safeBags: [
      ...parsePem(material.chain).map((block, i) => bag(block.der, i === 0 ? ownAttributes(material) : undefined)),
      ...parsePem(material.root ?? material.ca).map((block, position) => bag(block.der, trusted(position))),
    ],
  });
}

function keyBag(material: TlsMaterial, passphrase: string): SafeContents {
  const encrypted = material.key.export({ format: "der", type: "pkcs8", cipher: "aes-256-cbc", passphrase });
  const bagValue = PKCS8ShroudedKeyBag.fromBER(new Uint8Array(encrypted));
  const bagAttributes = ownAttributes(material);
  return new SafeContents({ safeBags: [new SafeBag({ bagId: OID.shroudedKeyBag, bagValue, bagAttributes })] });
}

/** Whether a file has these certificates, and is intact under the password. */
async function contains(file: Uint8Array, certificates: SafeContents, password: string): Promise<boolean> {
  if (!Buffer.from(file).includes(Buffer.from(certificates.toSchema().toBER()))) return false;
  try {
    await PFX.fromBER(new Uint8Array(file)).parseInternalValues({ password: bufferOf(password), checkIntegrity: true });
    return true;
  } catch {
    return false;
  }
}
