/**
 * Revocations of single certificates of servers (docs/protocol/certificates.md, section 4.3). The ledger can revoke
 * only whole devices, so each of these revocations is a replicated record, signed with the Ed25519 group key.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, tuple, uint } from "../../base/encoding/reader.js";
import { bytesToSign } from "../../base/encoding/cose.js";
import { COSE_ALG, COSE_TYP } from "../../base/statements/cose.js";

/**
 * Size limit in bytes of a signed ACME request, which contains a certificate or CSR that is base64url-encoded twice.
 */
export const MAXIMUM_ACME_REQUEST = 24_000;

export interface RevocationFields {
  /** The generation of the group key that signs the record. */
  readonly generation: number;
  /** 16 bytes. */
  readonly serial: Uint8Array;
  /** The device from whose quota the certificate was issued. */
  readonly index: number;
  /** CRLs issued from `revoked` and before `until` list the certificate. Both are seconds since 1970. */
  readonly revoked: number;
  readonly until: number;
}

export interface RevokedCertificate extends RevocationFields {
  /** Ed25519, 64 bytes. */
  readonly signature: Uint8Array;
}

/**
 * Maximum number of revoked certificates in a file or message. Members stop signing revocations at a quarter of this
 * number; the margin is for expired records, and for concurrent or withheld ones, which can overshoot that limit.
 */
export const MAXIMUM_REVOKED = 65_536;
/** A record has at most 128 bytes. */
export const MAXIMUM_REVOKED_LENGTH = 128 * MAXIMUM_REVOKED;

const LIST_LIMITS: CborLimits = { maximumLength: MAXIMUM_REVOKED_LENGTH, maximumDepth: 3 };
const RECORD_LIMITS: CborLimits = { maximumLength: 128, maximumDepth: 1 };
const ORDER_LIMITS: CborLimits = { maximumLength: MAXIMUM_ACME_REQUEST + 32, maximumDepth: 2 };

const valuesOf = ({ generation, serial, index, revoked, until }: RevocationFields): CborValue[] => [
  generation,
  serial,
  index,
  revoked,
  until,
];

/**
 * Returns the bytes that the committee signs.
 * @param externalAad the domain separator of the TrustAnchor
 */
export function revocationToSign(externalAad: Uint8Array, fields: RevocationFields): Uint8Array {
  const kind = { typ: COSE_TYP.revokedCertificate, algorithm: COSE_ALG.eddsa };
  return bytesToSign(kind, externalAad, encodeCbor(valuesOf(fields)));
}

/** Identifies the entries that these records add to a list. @param records ascending by serial */
export function revokedDigest(records: readonly RevocationFields[]): Uint8Array {
  return sha256(encodeCbor(records.map(valuesOf)));
}

export function encodeRevokedCertificates(records: readonly RevokedCertificate[]): Uint8Array {
  return encodeCbor(records.map((record) => [...valuesOf(record), record.signature]));
}

export function encodeRevokedCertificate(record: RevokedCertificate): Uint8Array {
  return encodeCbor([...valuesOf(record), record.signature]);
}

const readRecord = tuple<RevokedCertificate>({
  generation: uint(),
  serial: bytes(16),
  index: uint(),
  revoked: uint(),
  until: uint(),
  signature: bytes(64),
});
const readRecords = list(readRecord, 0, MAXIMUM_REVOKED);

/** Decodes one record without verification. @throws Refusal `malformed` */
export function decodeRevokedCertificate(encoded: Uint8Array): RevokedCertificate {
  return readRecord(decodeCbor(encoded, "revokedCertificate", RECORD_LIMITS), "revokedCertificate");
}

/** Decodes without verification. @throws Refusal `malformed` */
export function decodeRevokedCertificates(encoded: Uint8Array): RevokedCertificate[] {
  return readRecords(decodeCbor(encoded, "revokedCertificates", LIST_LIMITS), "revokedCertificates");
}

/** Asks a member to co-sign the revocation of one certificate, which an ACME client has requested. */
export interface CertificateRevocationRequest {
  /** Seconds since 1970. */
  readonly revoked: number;
  /** The flattened JWS (RFC 7515), as the client sent it. */
  readonly request: Uint8Array;
}

const readOrder = tuple<CertificateRevocationRequest>({ revoked: uint(), request: bytes(1, MAXIMUM_ACME_REQUEST) });

export function encodeCertificateRevocationRequest({ revoked, request }: CertificateRevocationRequest): Uint8Array {
  return encodeCbor([revoked, request]);
}

/** Decodes a CBOR-encoded `CertificateRevocationRequest`. @throws Refusal `malformed` */
export function decodeCertificateRevocationRequest(encoded: Uint8Array): CertificateRevocationRequest {
  return readOrder(decodeCbor(encoded, "revocationOrder", ORDER_LIMITS), "revocationOrder");
}
