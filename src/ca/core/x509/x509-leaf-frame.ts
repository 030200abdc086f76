/**
 * The structure shared by all X.509 leaf certificates that the committee issues (docs/protocol/certificates.md, section
 * 2.2).
 */
import { CLOCK_SKEW_SECONDS } from "../../../base/statements/cose.js";
import type { CertifiedKey } from "../../../base/encoding/certified-key.js";
import { encodeTbsCertificate, keyIdentifier } from "../../../base/encoding/x509/x509.js";
import { type MeshAuthority, type X509Issuer, authorityAsIssuer } from "./x509-authority.js";
import {
  type AlternativeNames,
  authorityKeyIdentifier,
  crlDistributionPoints,
  endEntityExtensions,
  subjectAltName,
  subjectKeyIdentifier,
} from "../../../base/encoding/x509/x509-extensions.js";

/** The fields that differ between device, member and server certificates. */
export interface Leaf {
  readonly serial: Uint8Array;
  readonly subject: Uint8Array;
  readonly notBefore: number;
  readonly expires: number;
  readonly key: CertifiedKey;
  readonly names: AlternativeNames;
  /** Swarmkeep's extensions, one after the other. */
  readonly own: Uint8Array;
  /** Whether the certificate is also valid for TLS client authentication. */
  readonly isClient: boolean;
}

/** The TBSCertificate of a device, a member or a server under the Ed25519 group key. */
export function leafToSign(leaf: Leaf, authority: MeshAuthority): Uint8Array {
  return leafUnder(leaf, authorityAsIssuer(authority));
}

/** Builds the TBSCertificate of a leaf under any issuer. */
export function leafUnder(leaf: Leaf, { name, keyType, keyId, crlUrl }: X509Issuer): Uint8Array {
  const { serial, subject, key, names, own, isClient } = leaf;
  return encodeTbsCertificate({
    serial,
    issuer: name,
    subject,
    // Backdate the start, since TLS software tolerates no clock skew. notAfter is inclusive, unlike `expires`.
    notBefore: leaf.notBefore - CLOCK_SKEW_SECONDS,
    notAfter: leaf.expires - 1,
    key,
    issuerKeyType: keyType,
    extensions: [
      ...endEntityExtensions(isClient, key.type === "rsa"),
      subjectKeyIdentifier(keyIdentifier(key)),
      authorityKeyIdentifier(keyId),
      subjectAltName(names),
      ...(crlUrl === undefined ? [] : [crlDistributionPoints(crlUrl)]),
      own,
    ],
  });
}
