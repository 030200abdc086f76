/**
 * Messages between members about the P-256 issuer's key (docs/protocol/issuer.md, section 3). They travel in the
 * `subject` field of threshold ECDSA requests.
 */
import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { type Reader, bytes, nullable, tuple, uint } from "../../base/encoding/reader.js";
import { MAXIMUM_RECORD_LENGTH, type SignedIssuerRecord, decodeIssuerRecord, encodeIssuerRecord } from "./record.js";

export const ISSUER_KEY_PATH = {
  /** GET, with `/<issuer number>`: the validator's signed records, newest first; public. POST: submits a record. */
  records: "/v1/issuer/records",
  /** GET, with `/<epoch>`: the validator's term key; public, since dealers may have left office. */
  termKey: "/v1/issuer/term-key",
  /** POST, with `/<epoch>`: requests of threshold ECDSA to the receiver's seat in that epoch (`step-batch.ts`). */
  batch: "/v1/issuer/batch",
  /** POST, with `/<epoch>`: one such request. Only members of Swarmkeep 0.7.0 send requests there. */
  step: "/v1/issuer/step",
} as const;

/** Maximum length of a signing request in bytes. Larger messages, such as CRLs, are only referred to in the request. */
export const MAXIMUM_ISSUER_REQUEST = 10_272;
const LIMITS: CborLimits = { maximumLength: MAXIMUM_ISSUER_REQUEST + MAXIMUM_RECORD_LENGTH + 32, maximumDepth: 2 };

/** The purpose of a key generation or a handover. */
export interface SharingSubject {
  /** The issuer number. */
  readonly number: number;
  /** The epoch of the committee that receives the shares. */
  readonly epoch: number;
  /** The record whose key is handed over; null for a new key. */
  readonly previous: SignedIssuerRecord | null;
}

/** The purpose of a signature. */
export interface SigningSubject {
  /**
   * The kind of message, such as a certificate or a CRL. It selects how each signer builds the bytes from `request`.
   */
  readonly kind: number;
  readonly request: Uint8Array;
  readonly record: SignedIssuerRecord;
}

const record: Reader<SignedIssuerRecord> = (value, field) =>
  decodeIssuerRecord(bytes(1, MAXIMUM_RECORD_LENGTH)(value, field));
const readSharing = tuple<SharingSubject>({ number: uint(0xffff_ffff), epoch: uint(), previous: nullable(record) });
const readSigning = tuple<SigningSubject>({ kind: uint(255), request: bytes(0, MAXIMUM_ISSUER_REQUEST), record });

export function encodeSharingSubject({ number, epoch, previous }: SharingSubject): Uint8Array {
  return encodeCbor([number, epoch, previous && encodeIssuerRecord(previous)]);
}

/** Decodes a CBOR-encoded `SharingSubject`. @throws Refusal `malformed` or `wrong-kind` */
export function decodeSharingSubject(subject: Uint8Array): SharingSubject {
  return readSharing(decodeCbor(subject, "subject", LIMITS), "subject");
}

export function encodeSigningSubject(subject: SigningSubject): Uint8Array {
  return encodeCbor([subject.kind, subject.request, encodeIssuerRecord(subject.record)]);
}

/** Decodes a CBOR-encoded `SigningSubject`. @throws Refusal `malformed` or `wrong-kind` */
export function decodeSigningSubject(subject: Uint8Array): SigningSubject {
  return readSigning(decodeCbor(subject, "subject", LIMITS), "subject");
}
