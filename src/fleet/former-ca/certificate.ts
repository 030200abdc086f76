/** The fields of a former CA's certificate, whatever its algorithms. OpenSSL verifies its signature. */
import { ECDH, type KeyObject, X509Certificate, createPublicKey } from "node:crypto";

import { bytesToNumberBE } from "@noble/curves/utils.js";

import { type CertifiedKey, P384_ALGORITHM } from "../../base/encoding/certified-key.js";
import { DER, DerReader, derBitString, derOid, derSequence, readSequence } from "../../base/encoding/der.js";
import { type Outline, extensionIn, outlineOf } from "../../base/encoding/files/outline.js";
import { malformed } from "../../base/encoding/refusal.js";
import { nameText } from "../../base/encoding/x509/x509-directory-names.js";
import { KEY_TYPE } from "../../base/statements/cose.js";

export interface FormerCertificate extends Pick<Outline, "issuer" | "subject" | "keyInfo" | "extensions"> {
  readonly x509: X509Certificate;
  readonly serial: bigint;
  /** Seconds since 1970. */
  readonly notBefore: number;
  readonly notAfter: number;
}

/** @throws Refusal `malformed` */
export function decodeFormerCertificate(der: Uint8Array): FormerCertificate {
  let x509: X509Certificate;
  try {
    x509 = new X509Certificate(der);
  } catch (error) {
    throw malformed("certificate", `cannot be read: ${(error as Error).message}`);
  }
  const outline = outlineOf({ kind: "certificate", der, name: "certificate" });
  const serial = readNumber(new DerReader(outline.serial, "serial"));
  // A certificate with unreadable dates counts as old and expired.
  const seconds = (date: string): number => Date.parse(date) / 1000 || 0;
  const [notBefore, notAfter] = [seconds(x509.validFrom), seconds(x509.validTo)];
  return { ...outline, x509, serial, notBefore, notAfter };
}

/** Reads an INTEGER with its sign: some CAs issue negative serials. */
export function readNumber(fields: DerReader): bigint {
  const digits = fields.content(DER.integer);
  return BigInt.asIntN(8 * digits.length, bytesToNumberBE(digits));
}

/** Returns the elements of an extension that is a SEQUENCE. @throws Refusal `malformed` */
export function listIn({ extensions }: FormerCertificate, oid: string): DerReader | undefined {
  const content = extensionIn(extensions, derOid(oid));
  return content && new DerReader(content, `extension ${oid}`);
}

/** Returns the form in which the names of CAs are compared. */
export const issuerName = (name: Uint8Array): string => nameText(name).toLowerCase().replaceAll(/\s+/g, " ");

/** Returns the remaining elements, such as GeneralNames, as texts that are only compared. */
export function elementsOf(list: DerReader): string[] {
  const elements: string[] = [];
  while (!list.done) elements.push(Buffer.from(list.any()).toString("latin1"));
  return elements;
}

/** Returns undefined if OpenSSL does not know the key's algorithm. */
export function publicKeyOf({ x509 }: FormerCertificate): KeyObject | undefined {
  try {
    return x509.publicKey;
  } catch {
    return undefined;
  }
}

/**
 * Returns the key in the one encoding that a device could have here; undefined if there is none. The algorithm's name
 * is ignored, so that explicit curve parameters, a compressed point or the name RSA-PSS hide no compromised key.
 */
export function usualKeyOf({ keyInfo }: FormerCertificate): CertifiedKey | undefined {
  try {
    const info = readSequence(keyInfo, "certificate", "key");
    info.any();
    const bits = info.bitString();
    const point = (curve: string, form: "compressed" | "uncompressed"): Uint8Array =>
      new Uint8Array(ECDH.convertKey(bits, curve, undefined, undefined, form) as Buffer);
    if (bits.length === 32) return { type: KEY_TYPE.ed25519, bytes: Uint8Array.from(bits) };
    if ([33, 65].includes(bits.length)) return { type: KEY_TYPE.p256, bytes: point("prime256v1", "compressed") };
    if ([49, 97].includes(bits.length))
      return { type: "p384", bytes: derSequence(P384_ALGORITHM, derBitString(point("secp384r1", "uncompressed"))) };
    const rsa = createPublicKey({ key: Buffer.from(bits), format: "der", type: "pkcs1" });
    return { type: "rsa", bytes: rsa.export({ format: "der", type: "spki" }) };
  } catch {
    return undefined;
  }
}
