/** Bodies of the CA's routes (docs/protocol/http.md, section 1): deterministic CBOR with strict decoders. */
import { keccak_256 } from "@noble/hashes/sha3.js";

import { type CborLimits, type CborValue, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { type Reader, bytes, expectAscending, list, map, optional, tuple, uint } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import { type CommitmentAnswer, type PartialAnswer, readCommitment, readPartial } from "../../committee/core/api.js";
import { MAXIMUM_ACME_REQUEST } from "./revoked-certificates.js";

const SMALL: CborLimits = { maximumLength: 24_576, maximumDepth: 4 };
const LARGE: CborLimits = { maximumLength: 1 << 20, maximumDepth: 4 };
const U32 = 0xffff_ffff;

/**
 * One member's response to a certificate request. It has a partial BLS signature or FROST commitments for the compact
 * certificate, and commitments for the X.509 certificate if that was requested.
 */
export interface IssueAnswer {
  readonly compact: PartialAnswer | CommitmentAnswer;
  readonly x509: CommitmentAnswer | undefined;
}

const readCompact: Reader<PartialAnswer | CommitmentAnswer> = (value, field) =>
  Array.isArray(value) && value.length === 3 ? readPartial(value, field) : readCommitment(value, field);
const readIssueAnswer = tuple({ compact: readCompact, x509: readCommitment });

/** Encodes a response. If no X.509 form was requested, the result is just the compact part, not a pair. */
export function encodeIssueAnswer({ compact, x509 }: IssueAnswer): Uint8Array {
  const part = (answer: PartialAnswer | CommitmentAnswer): CborValue =>
    "partial" in answer
      ? [answer.seat, answer.partial, answer.evidence]
      : [answer.seat, answer.session, answer.hiding, answer.binding];
  return encodeCbor(x509 === undefined ? part(compact) : [part(compact), part(x509)]);
}

/**
 * Decodes a member's response to a certificate request.
 * @param hasX509 whether the X.509 form was requested
 */
export function decodeIssueAnswer(encoded: Uint8Array, hasX509: boolean): IssueAnswer {
  const value = decodeCbor(encoded, "issueAnswer", SMALL);
  if (hasX509) return readIssueAnswer(value, "issueAnswer");
  return { compact: readCompact(value, "issueAnswer"), x509: undefined };
}

/** Maximum number of devices in one revocation request. */
export const MAXIMUM_REVOKED_AT_ONCE = 1_024;

/**
 * A revocation request by the fleet's registrar (RevocationRequest, docs/protocol/statements.md, section 2.1) or by the
 * device itself (COSE).
 */
export type RevokeRequest =
  | {
      readonly by: "registrar";
      /** Ascending. */
      readonly indexes: readonly number[];
      readonly reason: number;
      readonly expiry: number;
      /** secp256k1, r | s | v, 65 bytes. */
      readonly signature: Uint8Array;
    }
  | { readonly by: "device"; readonly request: Uint8Array }
  /** An ACME client's signed request (docs/protocol/acme.md, section 4), and the expiry that its validator chose. */
  | { readonly by: "server"; readonly request: Uint8Array; readonly expiry: number };

const readRevoke = map({
  registrar: optional(
    1,
    tuple({
      indexes: list(uint(), 1, MAXIMUM_REVOKED_AT_ONCE),
      reason: uint(0xff),
      expiry: uint(),
      signature: bytes(65),
    }),
  ),
  device: optional(2, bytes(1, 8_192)),
  server: optional(3, tuple({ request: bytes(1, MAXIMUM_ACME_REQUEST), expiry: uint() })),
});

export function encodeRevokeRequest(request: RevokeRequest): Uint8Array {
  if (request.by === "device") return encodeCbor(new Map([[2, request.request]]));
  if (request.by === "server") return encodeCbor(new Map([[3, [request.request, request.expiry]]]));
  const { indexes, reason, expiry, signature } = request;
  return encodeCbor(new Map([[1, [indexes, reason, expiry, signature]]]));
}

export function decodeRevokeRequest(encoded: Uint8Array): RevokeRequest {
  const { registrar, device, server } = readRevoke(decodeCbor(encoded, "revoke", SMALL), "revoke");
  if ([registrar, device, server].filter((one) => one !== undefined).length !== 1) {
    throw malformed("revoke", "must have one of the keys 1 (registrar), 2 (device) and 3 (server)");
  }
  if (registrar !== undefined) {
    expectAscending(registrar.indexes, "revoke.registrar.indexes");
    return { by: "registrar", ...registrar };
  }
  if (device !== undefined) return { by: "device", request: device };
  return { by: "server", ...(server as NonNullable<typeof server>) };
}

/** A revocation for the ledger: words and masks of the bitmap, signed by the committee. */
export interface SignedRevocation {
  /** Ascending. */
  readonly words: readonly number[];
  /** One for each word, 32 bytes, big-endian. */
  readonly masks: readonly Uint8Array[];
  readonly reason: number;
  readonly expiry: number;
  /** 96 bytes. */
  readonly signature: Uint8Array;
}

const readSignedRevocation = tuple<SignedRevocation>({
  words: list(uint(U32), 1, MAXIMUM_REVOKED_AT_ONCE),
  masks: list(bytes(32), 1, MAXIMUM_REVOKED_AT_ONCE),
  reason: uint(0xff),
  expiry: uint(),
  signature: bytes(96),
});

export function encodeSignedRevocation(revocation: SignedRevocation): Uint8Array {
  const { words, masks, reason, expiry, signature } = revocation;
  return encodeCbor([words, masks, reason, expiry, signature]);
}

export function decodeSignedRevocation(encoded: Uint8Array): SignedRevocation {
  const revocation = readSignedRevocation(decodeCbor(encoded, "revocation", LARGE), "revocation");
  expectAscending(revocation.words, "revocation.words");
  if (revocation.words.length !== revocation.masks.length)
    throw malformed("revocation.masks", "must have one entry for each word");
  return revocation;
}

/** Maximum number of keys in one request. */
export const MAXIMUM_PRE_SHARED_KEYS = 16_384;

/** One validator's keys for devices of a fleet, from the fleet's registrar. */
export interface PreSharedKeys {
  readonly fleetId: number;
  readonly expiry: number;
  /** Ascending by index; keys for this validator (`validatorPreSharedKey`), 32 bytes. */
  readonly keys: readonly { readonly index: number; readonly key: Uint8Array }[];
  /** The registrar's signature over the statement PreSharedKeys, 65 bytes. */
  readonly signature: Uint8Array;
  /** The receiving validator's account, 20 bytes. Only messages that were stored before 0.4.0 lack it. */
  readonly recipient?: Uint8Array | undefined;
}

const readKeys = list(tuple({ index: uint(), key: bytes(32) }), 1, MAXIMUM_PRE_SHARED_KEYS);
const KEY_FIELDS = { fleetId: uint(), expiry: uint(), keys: readKeys, signature: bytes(65) };
const readUnaddressedKeys = tuple(KEY_FIELDS);
const readAddressedKeys = tuple({ ...KEY_FIELDS, recipient: bytes(20) });

/** Encodes the signed part. */
export function encodeKeyList(keys: PreSharedKeys["keys"], recipient?: Uint8Array): Uint8Array {
  const pairs = keys.map(({ index, key }) => [index, key]);
  return encodeCbor(recipient === undefined ? pairs : [recipient, pairs]);
}

/** Returns `keysHash` of the statement PreSharedKeys. */
export function keysHashOf({ keys, recipient }: Pick<PreSharedKeys, "keys" | "recipient">): Uint8Array {
  return keccak_256(encodeKeyList(keys, recipient));
}

export function encodePreSharedKeys({ fleetId, expiry, keys, signature, recipient }: PreSharedKeys): Uint8Array {
  const fields = [fleetId, expiry, keys.map(({ index, key }) => [index, key]), signature];
  return encodeCbor(recipient === undefined ? fields : [...fields, recipient]);
}

export function decodePreSharedKeys(encoded: Uint8Array): PreSharedKeys {
  const value = decodeCbor(encoded, "preSharedKeys", LARGE);
  const read = Array.isArray(value) && value.length === 5 ? readAddressedKeys : readUnaddressedKeys;
  const message = read(value, "preSharedKeys");
  expectAscending(
    message.keys.map(({ index }) => index),
    "preSharedKeys.keys",
  );
  return message;
}

/** How many of a batch's channel keys a validator stores. */
export interface KeyCount {
  /** First index of the batch. */
  readonly base: number;
  readonly all: number;
  /** Number of keys whose upload named this validator as the recipient. */
  readonly addressed: number;
}

export const MAXIMUM_KEY_COUNTS_BYTES = LARGE.maximumLength;
const readKeyCounts = list(tuple<KeyCount>({ base: uint(), all: uint(), addressed: uint() }), 0, 65_536);

export function encodeKeyCounts(counts: readonly KeyCount[]): Uint8Array {
  return encodeCbor(counts.map(({ base, all, addressed }) => [base, all, addressed]));
}

export function decodeKeyCounts(encoded: Uint8Array): readonly KeyCount[] {
  return readKeyCounts(decodeCbor(encoded, "keyCounts", LARGE), "keyCounts");
}
