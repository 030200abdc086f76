/**
 * Revocations of single certificates of servers (docs/protocol.md, section 8.3). The ledger has only bits of devices, so
 * each is a record under the Ed25519 group key, which validators store and pass on.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, tuple, uint } from "../../base/encoding/reader.js";
import { bytesToSign } from "../../base/encoding/cose.js";
import { COSE_ALG, COSE_TYP } from "../../base/statements/cose.js";
import { MAXIMUM_ACME_REQUEST } from "./acme/acme.js";

export interface RevocationFields {
  /** Of the group key that signs the record. */
  readonly generation: number;
  /** 16 bytes. */
  readonly serial: Uint8Array;
  /** The device whose serial it is. */
  readonly index: number;
  /** Seconds since 1970: heads issued from the first time and before the second have it on their lists. */
  readonly revoked: number;
  readonly until: number;
}

export interface RevokedCertificate extends RevocationFields {
  /** Ed25519, 64 bytes. */
  readonly signature: Uint8Array;
}

/** Records in a file or a message: four times as many as members sign, since they cannot count concurrent ones. */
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

/** Returns the bytes that the swarm signs. @param externalAad the domain separator of the TrustAnchor */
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

/** Asks a member to sign a record. */
export interface RevocationOrder {
  /** Seconds since 1970. */
  readonly revoked: number;
  /** The flattened JWS (RFC 7515), as the client sent it. */
  readonly request: Uint8Array;
}

const readOrder = tuple<RevocationOrder>({ revoked: uint(), request: bytes(1, MAXIMUM_ACME_REQUEST) });

export function encodeRevocationOrder({ revoked, request }: RevocationOrder): Uint8Array {
  return encodeCbor([revoked, request]);
}

/** @throws Refusal `malformed` */
export function decodeRevocationOrder(encoded: Uint8Array): RevocationOrder {
  return readOrder(decodeCbor(encoded, "revocationOrder", ORDER_LIMITS), "revocationOrder");
}
