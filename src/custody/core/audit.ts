/**
 * A custodian's log of what it did with one key (docs/protocol/custody.md, section 9). Each entry has the hash of
 * the previous one, so that the custodian's signature over the newest hash covers all of them.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, nullable, text, tuple, uint } from "../../base/encoding/reader.js";
import type { DeviceSignatures } from "../../base/encoding/signatures.js";
import { concatBytes, equalBytes, toBytes } from "../../base/crypto/bytes.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { TAG } from "../../base/statements/tags.js";
import { type MessageSigner, pinOfKey } from "./message.js";

/** Operations with a share, and changes of the key. */
export type AuditedAction =
  | "sign"
  | "decrypt"
  | "derive"
  | "approve"
  | "store-shares"
  | "request-change"
  | "cancel-changes"
  | "request-deletion"
  | "cancel-deletion";

export interface AuditEntry {
  /** Seconds since 1970, by the custodian's clock. */
  readonly time: number;
  /** One of `AuditedAction`; later versions may have others. */
  readonly action: string;
  /** The key version, or 0 if the request named a version that the custodian does not have. */
  readonly version: number;
  /** Pin of the client. */
  readonly user: Uint8Array;
  /** SHA-256 of what the custodian was given to sign, decrypt, derive from, approve or store; null for nothing. */
  readonly digest: Uint8Array | null;
  /** The error code if the request was refused, otherwise empty. */
  readonly refusal: string;
  /**
   * The number of the requested share, followed by the other participating shares where known, as in Ed25519 signing.
   */
  readonly seats: readonly number[];
  /** Number of refusals since the previous entry that were not logged individually. */
  readonly omitted: number;
}

/** An entry as it is stored, with the hash of the previous one. */
export interface ChainedEntry {
  /** Hash of the previous entry, 32 bytes. */
  readonly previous: Uint8Array;
  readonly entry: AuditEntry;
}

const WORD = /^[a-z0-9-]{0,40}$/;
const readChained = tuple<ChainedEntry>({
  previous: bytes(32),
  entry: tuple<AuditEntry>({
    time: uint(),
    action: text("a word", (word) => WORD.test(word)),
    version: uint(0xffff_ffff),
    user: bytes(32),
    digest: nullable(bytes(32)),
    refusal: text("the code of an error", (word) => WORD.test(word)),
    seats: list(uint(MAXIMUM_COMMITTEE), 0, MAXIMUM_COMMITTEE),
    omitted: uint(),
  }),
});

export function encodeEntry({ previous, entry }: ChainedEntry): Uint8Array {
  const { time, action, version, user, digest, refusal, seats, omitted } = entry;
  return encodeCbor([previous, [time, action, version, user, digest, refusal, [...seats], omitted]]);
}

/** Decodes a CBOR-encoded `ChainedEntry`. @throws Refusal `malformed` */
export function decodeEntry(encoded: Uint8Array): ChainedEntry {
  return readChained(decodeCbor(encoded, "entry", { maximumLength: 512, maximumDepth: 3 }), "entry");
}

/** Stands for the previous hash in the first entry. */
export function firstHash(keyId: Uint8Array): Uint8Array {
  return sha256(concatBytes(utf8ToBytes(TAG.custodyAudit), keyId));
}

/**
 * Returns the hash by which the next entry refers to this one.
 * @param encoded as `encodeEntry` returns it
 */
export function hashOfEntry(encoded: Uint8Array): Uint8Array {
  return sha256(concatBytes(utf8ToBytes(TAG.custodyAudit), encoded));
}

/** The state of a log: its number of entries since the first one, and the hash of the newest. */
export interface AuditPosition {
  readonly sequence: number;
  readonly hash: Uint8Array;
}

/** A position with the custodian's signature. Two that contradict each other prove that it changed its log. */
export interface AuditHead extends AuditPosition {
  readonly keyId: Uint8Array;
  /** The custodian's compressed P-256 key, 33 bytes. Its pin identifies the custodian. */
  readonly key: Uint8Array;
  readonly signature: Uint8Array;
}

const HEAD = { keyId: bytes(16), sequence: uint(), hash: bytes(32), key: bytes(33), signature: bytes(64) };
export const readHead = tuple<AuditHead>(HEAD);

export function headValue({ keyId, sequence, hash, key, signature }: AuditHead) {
  return [keyId, sequence, hash, key, signature];
}

function signedBytes({ keyId, sequence, hash }: Pick<AuditHead, "keyId" | "sequence" | "hash">): Uint8Array {
  return concatBytes(utf8ToBytes(TAG.custodyAuditHead), keyId, toBytes(sequence, 8), hash);
}

export function signHead(keyId: Uint8Array, { sequence, hash }: AuditPosition, signer: MessageSigner): AuditHead {
  return { keyId, sequence, hash, key: signer.key, signature: signer.sign(signedBytes({ keyId, sequence, hash })) };
}

/**
 * Whether a log position belongs to this key, and is signed by this custodian.
 * @param custodian the custodian's TLS pin
 */
export function isSignedHead(
  head: AuditHead,
  keyId: Uint8Array,
  custodian: Uint8Array,
  signatures: DeviceSignatures,
): boolean {
  const pin = pinOfKey(head.key);
  const isItsOwn = pin !== undefined && equalBytes(pin, custodian) && equalBytes(head.keyId, keyId);
  return isItsOwn && signatures.verifyP256(head.key, signedBytes(head), head.signature);
}

/** Requests the log entries starting at sequence number `from`. */
export interface AuditRequest {
  readonly keyId: Uint8Array;
  readonly from: number;
}

const readRequest = tuple<AuditRequest>({ keyId: bytes(16), from: uint() });

export function encodeAuditRequest({ keyId, from }: AuditRequest): Uint8Array {
  return encodeCbor([keyId, from]);
}

/** Decodes a CBOR-encoded `AuditRequest`. @throws Refusal `malformed`, as all decoders here */
export function decodeAuditRequest(encoded: Uint8Array): AuditRequest {
  return readRequest(decodeCbor(encoded, "audit", { maximumLength: 64, maximumDepth: 1 }), "audit");
}

export interface AuditAnswer {
  readonly head: AuditHead;
  /** Number of the first entry: larger than requested if older ones were removed. */
  readonly first: number;
  /** The log entries, each CBOR-encoded with the hash of its predecessor. */
  readonly entries: readonly Uint8Array[];
}

/** A log is never pruned to fewer than this many entries. */
export const KEPT_ENTRIES = 16_384;
/** Limits on the number of entries in one answer, and on its size. */
export const ANSWER_ENTRIES = 2_048;
export const AUDIT_ANSWER_BYTES = ANSWER_ENTRIES * 520;
const ANSWER_LIMITS: CborLimits = { maximumLength: AUDIT_ANSWER_BYTES, maximumDepth: 2 };
const readAnswer = tuple<AuditAnswer>({
  head: readHead,
  first: uint(),
  entries: list(bytes(1, 512), 0, ANSWER_ENTRIES),
});

export function encodeAuditAnswer({ head, first, entries }: AuditAnswer): Uint8Array {
  return encodeCbor([headValue(head), first, [...entries]]);
}

export function decodeAuditAnswer(encoded: Uint8Array): AuditAnswer {
  return readAnswer(decodeCbor(encoded, "audit", ANSWER_LIMITS), "audit");
}
