/**
 * A custodian's log of what it did with one key (docs/protocol.md, section 21.9). Each entry has the hash of the previous one, so that
 * the custodian's signature over the newest hash covers all of them.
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
  /** Of the key; 0 if the request named one that the custodian does not have. */
  readonly version: number;
  /** Pin of the client. */
  readonly user: Uint8Array;
  /** SHA-256 of what the custodian was given to sign, decrypt, derive from, approve or store; null for nothing. */
  readonly digest: Uint8Array | null;
  /** Empty if it was done, else the code of the error. */
  readonly refusal: string;
  /** The share that was asked for, and the others that took part, which a custodian learns for Ed25519 signatures. */
  readonly seats: readonly number[];
  /** Refusals since the previous entry that have no entry of their own. */
  readonly omitted: number;
}

/** An entry as it is stored, with the hash of the previous one. */
export interface ChainedEntry {
  /** 32 bytes. */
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

/** @throws Refusal `malformed` */
export function decodeEntry(encoded: Uint8Array): ChainedEntry {
  return readChained(decodeCbor(encoded, "entry", { maximumLength: 512, maximumDepth: 3 }), "entry");
}

/** Stands for the previous hash in the first entry. */
export function firstHash(keyId: Uint8Array): Uint8Array {
  return sha256(concatBytes(utf8ToBytes(TAG.custodyAudit), keyId));
}

/** @param encoded as `encodeEntry` returns it */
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
  /** P-256, 33 bytes; its pin says whose it is. */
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

/** @param custodian its pin */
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

/** Entries from a sequence number on. */
export interface AuditRequest {
  readonly keyId: Uint8Array;
  readonly from: number;
}

const readRequest = tuple<AuditRequest>({ keyId: bytes(16), from: uint() });

export function encodeAuditRequest({ keyId, from }: AuditRequest): Uint8Array {
  return encodeCbor([keyId, from]);
}

/** @throws Refusal `malformed`, as all decoders here */
export function decodeAuditRequest(encoded: Uint8Array): AuditRequest {
  return readRequest(decodeCbor(encoded, "audit", { maximumLength: 64, maximumDepth: 1 }), "audit");
}

export interface AuditAnswer {
  readonly head: AuditHead;
  /** Number of the first entry: larger than requested if older ones were removed. */
  readonly first: number;
  /** As `encodeEntry` returns them. */
  readonly entries: readonly Uint8Array[];
}

/** Entries that a log keeps at least, once it has had as many. */
export const KEPT_ENTRIES = 16_384;
/** Entries of one answer, and its bytes. */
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
