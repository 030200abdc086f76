/** Parts that twins of certificates and of revocation lists have in common (docs/protocol/issuer.md, section 5). */
import { equalBytes } from "../../base/crypto/bytes.js";
import { DER, der, derSequence } from "../../base/encoding/der.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { type X509Certificate, extension, keyIdentifier } from "../../base/encoding/x509/x509.js";
import { KEY_TYPE } from "../../base/statements/cose.js";
import type { X509Issuer } from "../../ca/core/x509/x509-authority.js";
import { TWIN, type OriginalParts } from "../../ca/core/x509/twin-original.js";

/** A P-256 issuer whose certificate the caller has verified. */
export interface TwinIssuer {
  readonly number: number;
  readonly certificate: X509Certificate;
}

export function twinExtension({ signature, keyId, addresses }: OriginalParts): Uint8Array {
  const parts = [signature, keyId, ...addresses].map((part) => der(DER.octetString, part));
  return extension(TWIN, false, derSequence(...parts));
}

/**
 * Returns the address of an issuer's list: `x-p256-2.crl` for `x.crl`. Each issuer has its own, since TLS software
 * accepts only a list that the certificate's issuer has signed.
 */
export function twinCrlUrl(url: string, issuerNumber: number): string {
  return url.replace(/(\.crl)?$/, `-p256-${issuerNumber}$1`);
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
