/**
 * Twins (docs/protocol/issuer.md, section 5): the certificate of a device, a member or a server, signed again by the
 * P-256 issuer. A twin embeds the signature of its Ed25519 original, so the original can be rebuilt from it. The mesh
 * trusts only the original, since f + 1 members are enough to compute the P-256 issuer's key.
 */
import { bytesToHex, concatBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "../../../base/crypto/bytes.js";
import { DER, DerReader, derOid, derTime } from "../../../base/encoding/der.js";
import { Refusal, malformed } from "../../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../../base/encoding/signatures.js";
import { readNumber } from "../../../base/encoding/x509/x509-extensions.js";
import { deviceUri, memberUri } from "../../../base/encoding/x509/x509-names.js";
import {
  type X509Certificate,
  decodeX509Certificate,
  encodeX509Certificate,
  extension,
  isIssuedBy,
} from "../../../base/encoding/x509/x509.js";
import { CLOCK_SKEW_SECONDS, KEY_TYPE } from "../../../base/statements/cose.js";
import { X509_OID } from "../../../base/statements/x509.js";
import { serverSubject } from "../x509/server-certificate.js";
import { checkValidity } from "../certificate.js";
import { type MeshAuthority, signedBySwarm } from "../x509/x509-authority.js";
import { type Leaf, leafToSign, leafUnder } from "../x509/x509-leaf-frame.js";
import { ownExtension, readScope, surroundings } from "../x509/x509-leaf.js";
import {
  TWIN,
  type TwinIssuer,
  asX509Issuer,
  issuerNamed,
  originalCrlUrl,
  readOriginalParts,
  twinExtension,
} from "./twin-frame.js";

export type { TwinIssuer } from "./twin-frame.js";

const KINDS = (["device", "member", "server"] as const).map((kind) => ({ kind, oid: derOid(X509_OID[kind]) }));
const ORIGINAL_END = derOid(X509_OID.originalEnd);
const TWIN_HEX = bytesToHex(TWIN);
/** RFC 5280, appendix A.1: ub-common-name. */
const MAXIMUM_COMMON_NAME = 64;

/** The holder of a certificate. A server's `index` is that of the device whose serial numbers the server uses. */
export type LeafHolder =
  | { readonly kind: "device" | "server"; readonly index: number }
  | { readonly kind: "member"; readonly account: Uint8Array };

/** A decoded certificate of a device, a member or a server. */
export interface MeshLeaf {
  readonly x509: X509Certificate;
  readonly holder: LeafHolder;
  readonly generation: number;
  readonly authority: MeshAuthority;
  /** The Ed25519 original's fields, even if `x509` is the twin. */
  readonly leaf: Leaf;
}

/**
 * Reads the holder and the fields of a leaf certificate.
 * @throws Refusal `malformed`; `wrong-kind` without the extension of a device, a member or a server
 */
function readLeaf(x509: X509Certificate, field: string): MeshLeaf {
  const found = KINDS.find(({ oid }) => x509.extensions.has(bytesToHex(oid)));
  if (found === undefined || x509.isAuthority) {
    throw new Refusal("wrong-kind", `${field}: is not that of a device, a member or a server`, {
      field,
      advice: "Send the Ed25519 certificate that the mesh issued to one of these; authorities have no twin.",
    });
  }
  const { kind, oid } = found;
  const { authority, names } = surroundings(x509, field);
  const own = ownExtension(x509, oid, kind, field);
  const generation = readNumber(own);
  const holder: LeafHolder =
    kind === "member" ? { kind, account: own.content(DER.octetString) } : { kind, index: readNumber(own) };
  const uri: string[] = [];
  if (holder.kind === "member") uri.push(memberUri(authority.label, holder.account));
  if (holder.kind === "device") {
    // Skips the device class, which lies between the index and the scope.
    readNumber(own);
    uri.push(deviceUri(authority.label, holder.index, readScope(own)));
  }
  const leaf = {
    serial: x509.serial,
    subject: kind === "server" ? serverSubject(authority.label, undefined) : x509.subject,
    notBefore: x509.notBefore + CLOCK_SKEW_SECONDS,
    expires: x509.notAfter + 1,
    key: x509.key,
    names: { dns: names.dns, ip: names.ip, uri },
    own: extension(oid, false, x509.extensions.get(bytesToHex(oid)) as Uint8Array),
    isClient: kind !== "server",
  };
  return { x509, holder, generation, authority, leaf };
}

/**
 * Decodes a certificate that can have a twin, without verification.
 * @throws Refusal `malformed`; `wrong-kind` for an authority's certificate, a twin, or one of another CA
 */
export function decodeOriginal(encoded: Uint8Array): MeshLeaf {
  const field = "certificate";
  const x509 = decodeX509Certificate(encoded, field);
  if (x509.issuerKeyType === KEY_TYPE.ed25519) return readLeaf(x509, field);
  throw new Refusal("wrong-kind", `${field}: is not signed with Ed25519`, {
    field,
    advice: "Send the Ed25519 certificate that the mesh issued to a device, a member or a server.",
  });
}

/** Names that a twin keeps only on request: wolfSSL 5.5 refuses a chain with any other name than a DNS name. */
export interface TwinOptions {
  readonly uriName: boolean;
  /** Whether the twin of a member or a device keeps its IP addresses. A server's twin always does, because the server ordered them. */
  readonly addresses: boolean;
  /** Ends the twin with its issuer if the original lasts longer. Its client needs the capability `short-twins`. */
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
  const twin = {
    ...leaf,
    expires: isShort ? issuer.certificate.notAfter + 1 : leaf.expires,
    subject: holder.kind === "server" ? serverSubject(authority.label, commonName) : leaf.subject,
    names: { dns, ip: keepsAddresses ? ip : [], uri: options.uriName ? uri : [] },
    own: concatBytes(leaf.own, ...originalEnd, twinExtension(parts)),
  };
  return leafUnder(twin, asX509Issuer(issuer, authority.crlUrl));
}

/** Returns a twin of a certificate or a list, DER. @param signature r | s, 64 bytes */
export function signedByIssuer(tbs: Uint8Array, signature: Uint8Array): Uint8Array {
  return encodeX509Certificate(tbs, KEY_TYPE.p256, signature);
}

/** Whether a certificate has the signature algorithm and the extension of a twin; nothing is verified. */
export function isTwin({ issuerKeyType, extensions }: X509Certificate): boolean {
  return issuerKeyType === KEY_TYPE.p256 && extensions.has(TWIN_HEX);
}

/**
 * Rebuilds the Ed25519 certificate from a twin's key and fields, DER. Nothing is verified: if a field was changed, the
 * result's signature is invalid.
 * @throws Refusal `malformed` or `wrong-kind`
 */
export function originalOf(twin: X509Certificate): Uint8Array {
  const field = "twin";
  const { signature, keyId, addresses } = readOriginalParts(twin.extensions.get(TWIN_HEX), field);
  const { authority, leaf } = readLeaf(twin, field);
  const crlUrl = authority.crlUrl === undefined ? undefined : originalCrlUrl(authority.crlUrl);
  const names = { ...leaf.names, ip: [...leaf.names.ip, ...addresses] };
  const end = twin.extensions.get(bytesToHex(ORIGINAL_END));
  const expires = end === undefined ? leaf.expires : new DerReader(end, `${field}.originalEnd`).time() + 1;
  return signedBySwarm(leafToSign({ ...leaf, names, expires }, { label: authority.label, keyId, crlUrl }), signature);
}

/**
 * Returns the certificate to verify when authenticating a client. For a P-256 twin, that is the reconstructed Ed25519
 * original; any other input is returned unchanged.
 */
export function judgedCertificate(presented: Uint8Array): Uint8Array {
  try {
    const x509 = decodeX509Certificate(presented, "certificate");
    return isTwin(x509) ? originalOf(x509) : presented;
  } catch (error) {
    if (error instanceof Refusal) return presented;
    throw error;
  }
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
  const options = { uriName: uri.length > 0, addresses: ip.length > 0 };
  if (
    !equalBytes(x509.tbs, twinToSign(decoded, issuer, { ...options, isShort: x509.notAfter < decoded.x509.notAfter }))
  ) {
    throw malformed(field, "differs from its original");
  }
  checkValidity({ ...decoded.leaf, expires: x509.notAfter + 1 }, now);
  return { x509, issuer, original, ...options };
}
