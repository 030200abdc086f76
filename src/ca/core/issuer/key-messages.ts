/**
 * Messages between members about the P-256 issuer's key (docs/protocol.md, section 27.3). Threshold ECDSA carries them as the
 * subjects of its orders.
 */
import { type CborLimits, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { type Reader, bytes, nullable, tuple, uint } from "../../../base/encoding/reader.js";
import { MAXIMUM_RECORD_LENGTH, type SignedIssuerRecord, decodeIssuerRecord, encodeIssuerRecord } from "./record.js";

export const ISSUER_KEY_PATH = {
  /** GET, with `/<issuer number>`: a validator's signed records, the newest first; for anyone. POST: passes one on. */
  records: "/v1/issuer/records",
  /** POST, with `/<epoch>`: a request of threshold ECDSA to the receiver's seat in that epoch. */
  step: "/v1/issuer/step",
} as const;

/** Limit of a request to a topic. A topic for larger messages names them, and each signer reads its own copy. */
export const MAXIMUM_ISSUER_REQUEST = 10_272;
const LIMITS: CborLimits = { maximumLength: MAXIMUM_ISSUER_REQUEST + MAXIMUM_RECORD_LENGTH + 32, maximumDepth: 2 };

/** The purpose of a key generation or a handover. */
export interface SharingSubject {
  /** The issuer number. */
  readonly number: number;
  /** Of the committee that receives the shares. */
  readonly epoch: number;
  /** The record whose key is handed over; null for a new key. */
  readonly previous: SignedIssuerRecord | null;
}

/** The purpose of a signature. */
export interface SigningSubject {
  /** Selects the topic that builds the message from `request`. */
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

/** @throws Refusal `malformed` or `wrong-kind` */
export function decodeSharingSubject(subject: Uint8Array): SharingSubject {
  return readSharing(decodeCbor(subject, "subject", LIMITS), "subject");
}

export function encodeSigningSubject(subject: SigningSubject): Uint8Array {
  return encodeCbor([subject.kind, subject.request, encodeIssuerRecord(subject.record)]);
}

/** @throws Refusal `malformed` or `wrong-kind` */
export function decodeSigningSubject(subject: Uint8Array): SigningSubject {
  return readSigning(decodeCbor(subject, "subject", LIMITS), "subject");
}
