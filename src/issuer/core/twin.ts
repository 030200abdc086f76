/**
 * Twins (docs/protocol/issuer.md, section 5): the certificate of a device, a member or a server, signed again by the
 * P-256 issuer. A twin embeds the signature of its Ed25519 original, so the original can be rebuilt from it. The mesh
 * trusts only the original, since f + 1 members are enough to compute the P-256 issuer's key.
 */
import { equalBytes } from "../../base/crypto/bytes.js";
import { derTime } from "../../base/encoding/der.js";
import { Refusal, malformed } from "../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import {
  type X509Certificate,
  decodeX509Certificate,
  encodeX509Certificate,
  extension,
  isIssuedBy,
} from "../../base/encoding/x509/x509.js";
import { KEY_TYPE } from "../../base/statements/cose.js";
import { serverSubject } from "../../ca/core/x509/server-certificate.js";
import { checkValidity } from "../../ca/core/certificate.js";
import { surroundings } from "../../ca/core/x509/x509-leaf.js";
import { type TwinIssuer, asX509Issuer, issuerNamed, twinExtension } from "./twin-frame.js";
import {
  ORIGINAL_END,
  type MeshLeaf,
  decodeOriginal,
  originalOf,
  underIssuer,
} from "../../ca/core/x509/twin-original.js";

export type { TwinIssuer } from "./twin-frame.js";

/** RFC 5280, appendix A.1: ub-common-name. */
const MAXIMUM_COMMON_NAME = 64;

/** Names that a twin keeps only on request: wolfSSL 5.5 refuses a chain with any other name than a DNS name. */
export interface TwinOptions {
  /** Whether it keeps the SPIFFE ID. It always keeps further URIs. */
  readonly uriName: boolean;
  /** Whether the twin of a member or a device keeps its IP addresses. A server's twin always does, because the server ordered them. */
  readonly addresses: boolean;
  /** Ends the twin with its issuer if the original lasts longer. Its client has to ask with `short=1`. */
  readonly isShort?: boolean;
}

/** Returns whether a certificate ends after a P-256 issuer. */
export const outlasts = ({ x509 }: MeshLeaf, { certificate }: TwinIssuer): boolean =>
  x509.notAfter > certificate.notAfter;

/** Returns the TBSCertificate of a twin. @param original verified by the caller */
export function twinToSign(original: MeshLeaf, issuer: TwinIssuer, options: TwinOptions): Uint8Array {
  const { x509, holder, authority, leaf } = original;
  const { dns, ip, uri } = leaf.names;
  // OpenVPN refuses a certificate without a common name.
  const commonName = dns.find((name) => name.length <= MAXIMUM_COMMON_NAME);
  const keepsAddresses = options.addresses || holder.kind === "server";
  const parts = { signature: x509.signature, keyId: authority.keyId, addresses: keepsAddresses ? [] : ip };
  const isShort = options.isShort === true && outlasts(original, issuer);
  const originalEnd = isShort ? [extension(ORIGINAL_END, false, derTime(x509.notAfter))] : [];
  return underIssuer(x509, asX509Issuer(issuer, authority.crlUrl), {
    expires: isShort ? issuer.certificate.notAfter + 1 : leaf.expires,
    subject: holder.kind === "server" ? serverSubject(authority.label, commonName) : leaf.subject,
    names: { dns, ip: keepsAddresses ? ip : [], uri: options.uriName ? uri : uri.slice(1) },
    last: [...originalEnd, twinExtension(parts)],
  });
}

/** Returns a twin of a certificate or a list, DER. @param signature r | s, 64 bytes */
export function signedByIssuer(tbs: Uint8Array, signature: Uint8Array): Uint8Array {
  return encodeX509Certificate(tbs, KEY_TYPE.p256, signature);
}

export interface VerifiedTwin<Issuer extends TwinIssuer> extends TwinOptions {
  readonly x509: X509Certificate;
  readonly issuer: Issuer;
  /** The Ed25519 certificate, DER, not verified. */
  readonly original: Uint8Array;
}

/**
 * Verifies that a twin is signed by one of `issuers`, contains only its original's fields, and is valid at `now`. The
 * caller must verify the original, or compare it with a verified certificate.
 * @param now seconds since 1970
 * @throws Refusal `malformed`, `wrong-kind`, `wrong-mesh`, `bad-signature`, `not-yet-valid` or `expired`
 */
export function verifyTwin<Issuer extends TwinIssuer>(
  encoded: Uint8Array,
  issuers: readonly Issuer[],
  now: number,
  signatures: DeviceSignatures,
): VerifiedTwin<Issuer> {
  const field = "twin";
  const x509 = decodeX509Certificate(encoded, field);
  const issuer = issuerNamed(x509.issuer, issuers, field);
  if (!isIssuedBy(x509, issuer.certificate, signatures)) {
    throw new Refusal("bad-signature", `the twin is not signed by P-256 issuer ${issuer.number}`, { field });
  }
  const original = originalOf(x509);
  const decoded = decodeOriginal(original);
  const { uri, ip } = surroundings(x509, field).names;
  const options = { uriName: uri.length > 0 && uri[0] === decoded.leaf.names.uri[0], addresses: ip.length > 0 };
  if (
    !equalBytes(x509.tbs, twinToSign(decoded, issuer, { ...options, isShort: x509.notAfter < decoded.x509.notAfter }))
  ) {
    throw malformed(field, "differs from its original");
  }
  checkValidity({ ...decoded.leaf, expires: x509.notAfter + 1 }, now);
  return { x509, issuer, original, ...options };
}
