/** Parts that twins of certificates and of revocation lists have in common (docs/protocol/issuer.md, section 5). */
import { equalBytes } from "../../../base/crypto/bytes.js";
import { DER, der, derOid, derSequence, readSequence } from "../../../base/encoding/der.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { type X509Certificate, extension, keyIdentifier } from "../../../base/encoding/x509/x509.js";
import { KEY_TYPE } from "../../../base/statements/cose.js";
import { X509_OID } from "../../../base/statements/x509.js";
import type { X509Issuer } from "../x509/x509-authority.js";

/** A P-256 issuer whose certificate the caller has verified. */
export interface TwinIssuer {
  readonly number: number;
  readonly certificate: X509Certificate;
}

/** Object identifier of a twin's extension, DER. */
export const TWIN: Uint8Array = derOid(X509_OID.twin);

/** The parts of the Ed25519 original that cannot be derived from the twin's other fields. */
export interface OriginalParts {
  /** Ed25519, 64 bytes. */
  readonly signature: Uint8Array;
  /** Identifier of the Ed25519 group key, 20 bytes. */
  readonly keyId: Uint8Array;
  /** IP addresses that the twin leaves out. */
  readonly addresses: readonly Uint8Array[];
}

export function twinExtension({ signature, keyId, addresses }: OriginalParts): Uint8Array {
  const parts = [signature, keyId, ...addresses].map((part) => der(DER.octetString, part));
  return extension(TWIN, false, derSequence(...parts));
}

/**
 * Decodes the twin extension.
 * @param value the extension's value; undefined if the extension is missing
 * @throws Refusal `malformed` or `wrong-kind`
 */
export function readOriginalParts(value: Uint8Array | undefined, field: string): OriginalParts {
  if (value === undefined) throw new Refusal("wrong-kind", `${field}: lacks the extension of a twin`, { field });
  const parts = readSequence(value, field, "twin");
  const [signature, keyId] = [parts.content(DER.octetString), parts.content(DER.octetString)];
  const addresses: Uint8Array[] = [];
  while (!parts.done) addresses.push(parts.content(DER.octetString));
  if (signature.length === 64 && keyId.length === 20) return { signature, keyId, addresses };
  throw parts.problem(`has a signature of ${signature.length} bytes and a key identifier of ${keyId.length}`);
}

/**
 * Returns the address of an issuer's list: `x-p256-2.crl` for `x.crl`. Each issuer has its own, since TLS software
 * accepts only a list that the certificate's issuer has signed.
 */
export function twinCrlUrl(url: string, issuerNumber: number): string {
  return url.replace(/(\.crl)?$/, `-p256-${issuerNumber}$1`);
}

/** The inverse of `twinCrlUrl`. */
export function originalCrlUrl(url: string): string {
  return url.replace(/-p256-\d+(\.crl)?$/, "$1");
}

/** Returns the issuer fields for a twin. @param crlUrl the CRL address in the Ed25519 original */
export function asX509Issuer({ number, certificate }: TwinIssuer, crlUrl: string | undefined): X509Issuer {
  return {
    name: certificate.subject,
    keyType: KEY_TYPE.p256,
    keyId: certificate.subjectKeyId ?? keyIdentifier(certificate.key),
    crlUrl: crlUrl === undefined ? undefined : twinCrlUrl(crlUrl, number),
  };
}

/** Returns the issuer of this name. @throws Refusal `wrong-mesh` */
export function issuerNamed<Issuer extends TwinIssuer>(
  name: Uint8Array,
  issuers: readonly Issuer[],
  field: string,
): Issuer {
  const issuer = issuers.find(({ certificate }) => equalBytes(certificate.subject, name));
  if (issuer !== undefined) return issuer;
  throw new Refusal("wrong-mesh", `the issuer of the ${field} is not in the issuer chain`, {
    field: `${field}.issuer`,
    advice: "Fetch the newest issuer chain of this mesh.",
  });
}
