/**
 * The issuer record: the swarm's statement that a committee holds shares of a P-256 key (docs/protocol/issuer.md,
 * section 3). The P-256 root certifies the key of such a record, and each handover starts from one.
 */
import { sha256 } from "@noble/hashes/sha2.js";

import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytesToSign, decodeSignedObject, encodeSignedObject } from "../../base/encoding/cose.js";
import { bytes, list, tuple, uint } from "../../base/encoding/reader.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { SwarmSignatures } from "../../base/encoding/signatures.js";
import { COSE_ALG, COSE_TYP } from "../../base/statements/cose.js";
import { MAXIMUM_COMMITTEE, quorumOf } from "../../base/statements/quorum.js";
import { type GenerationTrust, checkGeneration } from "../../committee/core/succession.js";

export const MAXIMUM_RECORD_LENGTH = 1_024;
/** Maximum number of records in one response. */
export const MAXIMUM_RECORDS = 16;
export const MAXIMUM_RECORDS_LENGTH = MAXIMUM_RECORDS * (MAXIMUM_RECORD_LENGTH + 3) + 1;

const KIND = { typ: COSE_TYP.issuerRecord, algorithm: COSE_ALG.bls } as const;
const LIMITS: CborLimits = { maximumLength: MAXIMUM_RECORD_LENGTH, maximumDepth: 3 };
const LIST_LIMITS: CborLimits = { maximumLength: MAXIMUM_RECORDS_LENGTH, maximumDepth: 2 };

/** Describes one sharing of an issuer key. The signature's external data binds the record to its mesh. */
export interface IssuerRecord {
  /** The issuer number. */
  readonly number: number;
  /** The key generation and epoch of the committee that holds the shares. */
  readonly generation: number;
  readonly epoch: number;
  /** Commitments to the f + 1 coefficients of the shared polynomial: uncompressed points (SEC 1), 65 bytes each. */
  readonly commitments: readonly Uint8Array[];
}

export interface SignedIssuerRecord extends IssuerRecord {
  /** The signature by the BLS group key of the record's generation. */
  readonly signature: Uint8Array;
}

export interface RecordTrust extends Pick<GenerationTrust, "generation"> {
  readonly keys: { readonly bls: Uint8Array };
  /** The EIP-712 domain separator of the mesh's TrustAnchor. */
  readonly externalAad: Uint8Array;
}

const readRecord = tuple<IssuerRecord>({
  number: uint(0xffff_ffff),
  generation: uint(),
  epoch: uint(),
  commitments: list(bytes(65), 2, quorumOf(MAXIMUM_COMMITTEE).f + 1),
});

/** Returns the issuer's public key: an uncompressed point, 65 bytes. */
export function publicKeyOfRecord({ commitments }: IssuerRecord): Uint8Array {
  return commitments[0] as Uint8Array;
}

export function recordPayload({ number, generation, epoch, commitments }: IssuerRecord): Uint8Array {
  return encodeCbor([number, generation, epoch, commitments]);
}

/** Decodes a CBOR-encoded `IssuerRecord`. @throws Refusal `malformed` */
export function decodeRecordPayload(payload: Uint8Array): IssuerRecord {
  return readRecord(decodeCbor(payload, "record", LIMITS), "record");
}

/** Identifies a record within its mesh. */
export function recordDigest(record: IssuerRecord): Uint8Array {
  return sha256(recordPayload(record));
}

export function recordToSign(externalAad: Uint8Array, record: IssuerRecord): Uint8Array {
  return bytesToSign(KIND, externalAad, recordPayload(record));
}

export function encodeIssuerRecord(record: SignedIssuerRecord): Uint8Array {
  return encodeSignedObject({ ...KIND, payload: recordPayload(record), signature: record.signature });
}

/** Decodes without verification. @throws Refusal `malformed` or `wrong-kind` */
export function decodeIssuerRecord(encoded: Uint8Array): SignedIssuerRecord {
  const { payload, signature } = decodeSignedObject(encoded, "record", KIND.typ, [KIND.algorithm], LIMITS);
  return { ...decodeRecordPayload(payload), signature };
}

/** The answer of `ISSUER_KEY_PATH.records`; an empty list until a key is generated. */
export function encodeIssuerRecords(records: readonly SignedIssuerRecord[]): Uint8Array {
  return encodeCbor(records.map(encodeIssuerRecord));
}

/** Decodes without verification. @throws Refusal `malformed` or `wrong-kind` */
export function decodeIssuerRecords(body: Uint8Array): SignedIssuerRecord[] {
  const read = list(bytes(1, MAXIMUM_RECORD_LENGTH), 0, MAXIMUM_RECORDS);
  return read(decodeCbor(body, "records", LIST_LIMITS), "records").map(decodeIssuerRecord);
}

/**
 * Verifies that the current group key signed a record. Replaced group keys get no grace period, because a re-key or a
 * recovery also retires the issuer's key.
 * @throws Refusal `generation-old`, `generation-unknown` or `bad-signature`
 */
export function verifyIssuerRecord(record: SignedIssuerRecord, trust: RecordTrust, bls: SwarmSignatures): void {
  checkGeneration(record.generation, trust.generation);
  if (bls.verify(trust.keys.bls, recordToSign(trust.externalAad, record), record.signature)) return;
  throw new Refusal("bad-signature", `the record of issuer ${record.number} is not signed by this mesh's group key`);
}
