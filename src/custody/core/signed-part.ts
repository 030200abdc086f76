/**
 * Custodians sign each partial result ("part") of an operation (docs/protocol/custody.md, section 4). An honest
 * custodian signs only what it computed, so a signed wrong part proves to everyone that its sender is dishonest. In an
 * operation's round one the client sends the input, and in round two the custodian returns its part.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, extendedTuple, tuple, uint } from "../../base/encoding/reader.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { concatBytes, equalBytes, toBytes } from "../../base/crypto/bytes.js";
import type { PublicEngine } from "../../base/crypto/ecdsa/engine.js";
import { CryptoError } from "../../base/crypto/errors.js";
import { checkSession, verifySignatureShare } from "../../base/crypto/frost.js";
import type { Bls } from "../../base/crypto/bls.js";
import { verifyPartial } from "../../base/crypto/threshold-bls.js";
import { verifyEvaluation } from "./threshold-oprf.js";
import { verifyPartialSecret } from "./threshold-x25519.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { TAG } from "../../base/statements/tags.js";
import { provesPart } from "./ecdsa-account.js";
import { ecdsaKey } from "./ecdsa-requests.js";
import { type MessageSigner, pinOfKey } from "./message.js";
import { isEcdsa, seatsOf } from "./plan.js";
import {
  type KeyRecord,
  blsKey,
  decodeRecord,
  encodeRecord,
  recordDigest,
  signingKey,
  verificationKeyOf,
} from "./record.js";
import {
  MAXIMUM_MESSAGE_BYTES,
  decodeEvaluateAnswer,
  decodeMultiplyAnswer,
  decodePartialAnswer,
  decodeSignAnswer,
  decodeSignRequest,
} from "./requests.js";

/** Identifies the share and the request that a partial result belongs to. */
export interface PartSubject {
  /** Digest of the record whose share was used. */
  readonly record: Uint8Array;
  readonly seat: number;
  /** The message, point or element from round one. For ECDSA, an encoded `AccountStatement`. */
  readonly input: Uint8Array;
  /** Body of the request of round two. */
  readonly request: Uint8Array;
}

/** The answer of round two. */
export interface SignedPart {
  /** Encoded; its format depends on the kind of the key. */
  readonly part: Uint8Array;
  /** The custodian's compressed P-256 key, 33 bytes. */
  readonly key: Uint8Array;
  readonly signature: Uint8Array;
}

/** A part with its signature and all that is needed to verify it. */
export type PartProof = PartSubject & SignedPart;

const MAXIMUM_PART = 256;
const MAXIMUM_REQUEST = 4_096;
/** Size in bytes of the largest proof. */
export const PROOF_BYTES = MAXIMUM_MESSAGE_BYTES + MAXIMUM_REQUEST + 1_024;

const SIGNED = { part: bytes(1, MAXIMUM_PART), key: bytes(33), signature: bytes(64) };
const readSigned = tuple<SignedPart>(SIGNED);
const readProof = tuple<PartProof>({
  record: bytes(32),
  seat: uint(MAXIMUM_COMMITTEE),
  input: bytes(0, MAXIMUM_MESSAGE_BYTES),
  request: bytes(1, MAXIMUM_REQUEST),
  ...SIGNED,
});

function signedBytes({ record, seat, input, request }: PartSubject, part: Uint8Array): Uint8Array {
  const hashes = [sha256(input), sha256(request)];
  return concatBytes(utf8ToBytes(TAG.custodyPart), record, toBytes(seat, 1), ...hashes, part);
}

export function signPart(subject: PartSubject, part: Uint8Array, signer: MessageSigner): SignedPart {
  return { part, key: signer.key, signature: signer.sign(signedBytes(subject, part)) };
}

export function encodeSignedPart({ part, key, signature }: SignedPart): Uint8Array {
  return encodeCbor([part, key, signature]);
}

/** Decodes a CBOR-encoded `SignedPart`. @throws Refusal `malformed` */
export function decodeSignedPart(encoded: Uint8Array): SignedPart {
  return readSigned(decodeCbor(encoded, "part", { maximumLength: 1_024, maximumDepth: 1 }), "part");
}

export function encodePartProof(proof: PartProof): Uint8Array {
  const { record, seat, input, request, part, key, signature } = proof;
  return encodeCbor([record, seat, input, request, part, key, signature]);
}

/** Decodes a CBOR-encoded `PartProof`. @throws Refusal `malformed` */
export function decodePartProof(encoded: Uint8Array): PartProof {
  return readProof(decodeCbor(encoded, "proof", { maximumLength: PROOF_BYTES, maximumDepth: 1 }), "proof");
}

/** A proof that a custodian of a key is dishonest, for the others. */
export interface Report {
  readonly keyId: Uint8Array;
  readonly proof: PartProof;
  /** The older record that the proof refers to, for custodians that joined from standby later and never had it. */
  readonly record?: KeyRecord;
}

const RECORD_BYTES = 32_768;
const readReport = extendedTuple(
  { keyId: bytes(16), proof: bytes(1, PROOF_BYTES) },
  { record: bytes(1, RECORD_BYTES) },
);
export const REPORT_BYTES = PROOF_BYTES + RECORD_BYTES + 64;

export function encodeReport({ keyId, proof, record }: Report): Uint8Array {
  return encodeCbor([keyId, encodePartProof(proof), ...(record === undefined ? [] : [encodeRecord(record)])]);
}

/** Decodes a CBOR-encoded `Report`. @throws Refusal `malformed`; SwarmkeepError from `checkPlan` */
export function decodeReport(encoded: Uint8Array): Report {
  const { keyId, proof, record } = readReport(
    decodeCbor(encoded, "report", { maximumLength: REPORT_BYTES, maximumDepth: 1 }),
    "report",
  );
  return { keyId, proof: decodePartProof(proof), ...(record && { record: decodeRecord(record) }) };
}

/** Cryptography that a proof needs. */
export interface ProofTools {
  readonly signatures: DeviceSignatures;
  readonly bls: Bls;
  readonly ecdsa: PublicEngine;
}

/**
 * The position of the custodian that a proof shows to be dishonest; undefined if it proves nothing: the part is right,
 * another party has signed it, or it belongs to another record.
 */
export function culpritOfPart(record: KeyRecord, proof: PartProof, tools: ProofTools): number | undefined {
  const custodian = seatsOf(record.plan).findIndex((seats) => seats.includes(proof.seat));
  const pin = record.plan.custodians[custodian]?.pin;
  const signer = pinOfKey(proof.key);
  if (pin === undefined || signer === undefined || !equalBytes(signer, pin)) return undefined;
  if (!equalBytes(proof.record, recordDigest(record))) return undefined;
  if (!tools.signatures.verifyP256(proof.key, signedBytes(proof, proof.part), proof.signature)) return undefined;
  return isRight(record, proof, tools) ? undefined : custodian;
}

/**
 * Verifies a partial result. Also returns true if the request itself is invalid, since the result then proves nothing
 * about the share.
 */
function isRight(
  record: KeyRecord,
  { seat, input, request, part }: PartProof,
  { signatures, bls, ecdsa }: ProofTools,
): boolean {
  if (isEcdsa(record.plan.kind)) return provesPart(ecdsa, ecdsaKey(record, signatures), seat, input, part);
  if (record.plan.kind === "ed25519") {
    const key = signingKey(record);
    try {
      const session = { message: input, commitments: decodeSignRequest(request).commitments };
      checkSession(key, session);
      return verifySignatureShare(key, session, seat, decoded(decodeSignAnswer, part) ?? new Uint8Array());
    } catch (error) {
      if (error instanceof CryptoError || error instanceof Refusal) return true;
      throw error;
    }
  }
  const verificationKey = verificationKeyOf(record, seat);
  if (record.plan.kind === "x25519") {
    const partial = decoded(decodeMultiplyAnswer, part);
    return partial !== undefined && verifyPartialSecret(verificationKey, input, partial);
  }
  if (record.plan.kind === "prf") {
    const partial = decoded(decodeEvaluateAnswer, part);
    return partial !== undefined && verifyEvaluation(verificationKey, { element: input }, partial);
  }
  const signature = decoded(decodePartialAnswer, part);
  return signature !== undefined && verifyPartial(bls, blsKey(record), input, { seat, signature });
}

/** Returns undefined for a malformed partial result, which callers treat as wrong. */
function decoded<T>(decode: (encoded: Uint8Array) => T, part: Uint8Array): T | undefined {
  try {
    return decode(part);
  } catch (error) {
    if (error instanceof Refusal) return undefined;
    throw error;
  }
}
