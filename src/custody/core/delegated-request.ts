/**
 * Delegated requests, which the protocol calls orders (docs/protocol/custody.md, section 12): a client asks one
 * custodian to coordinate an operation. The client signs the request, so the other custodians still apply the policy to
 * the real user, and the coordinator cannot ask for anything else. A seat here is the number of one share; a custodian
 * may hold several.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, nullable, text, tuple, uint } from "../../base/encoding/reader.js";
import { concatBytes, toBytes } from "../../base/crypto/bytes.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";
import { TAG } from "../../base/statements/tags.js";
import type { Custodian, KeyPlan } from "./plan.js";
import { ECDSA_BODY_BYTES } from "./ecdsa-requests.js";
import { MAXIMUM_MESSAGE_BYTES } from "./requests.js";
import { CERTIFICATE_BYTES, DEVICE_GRANT_BYTES } from "../../ca/core/device-grant.js";

export interface DelegatedRequest {
  readonly keyId: Uint8Array;
  /** Digest of the key's record, which selects the version whose shares are used. */
  readonly record: Uint8Array;
  /** SHA-256 of the message, the sender's X25519 key or the blinded input. */
  readonly input: Uint8Array;
  /** Pin of the custodian that coordinates. */
  readonly coordinator: Uint8Array;
  /** How often each share may be asked: the coordinator begins again if a custodian fails in the second round. */
  readonly attempts: number;
  /** Seconds since 1970. */
  readonly time: number;
  /** 16 random bytes. */
  readonly nonce: Uint8Array;
  /** The certificate with which the client connects, DER. */
  readonly certificate: Uint8Array;
  /** The encoded grant, if the client acts for an Ethereum account or a device by one. */
  readonly grant: Uint8Array | null;
}

/** A delegated request with its 64-byte signature by the key in `certificate`. */
export type SignedDelegatedRequest = DelegatedRequest & { readonly signature: Uint8Array };

/** A delegated request is valid for this many seconds before and after its timestamp. */
export const ORDER_SECONDS = 60;
/** The coordinator of a key changes after this time. */
export const TURN_SECONDS = 600;

const ORDER_BYTES = CERTIFICATE_BYTES + DEVICE_GRANT_BYTES + 512;
/** Size in bytes of the largest request with a delegated request or a grant. */
export const ENVELOPE_BYTES = ECDSA_BODY_BYTES + ORDER_BYTES + 128;

const readDelegatedRequest = tuple<SignedDelegatedRequest>({
  keyId: bytes(16),
  record: bytes(32),
  input: bytes(32),
  coordinator: bytes(32),
  attempts: uint(MAXIMUM_COMMITTEE),
  time: uint(),
  nonce: bytes(16),
  certificate: bytes(1, CERTIFICATE_BYTES),
  grant: nullable(bytes(1, DEVICE_GRANT_BYTES)),
  signature: bytes(64),
});

function fieldsOf({ keyId, record, input, coordinator, attempts, time, nonce, certificate, grant }: DelegatedRequest) {
  return [keyId, record, input, coordinator, attempts, time, nonce, certificate, grant];
}

/** Content that the client signs. */
export function delegatedRequestToSign(order: DelegatedRequest): Uint8Array {
  return concatBytes(utf8ToBytes(TAG.custodyOrder), encodeCbor(fieldsOf(order)));
}

export function encodeDelegatedRequest(order: SignedDelegatedRequest): Uint8Array {
  return encodeCbor([...fieldsOf(order), order.signature]);
}

/** Decodes a CBOR-encoded `SignedDelegatedRequest`. @throws Refusal `malformed`, as all decoders here */
export function decodeDelegatedRequest(encoded: Uint8Array): SignedDelegatedRequest {
  return readDelegatedRequest(decodeCbor(encoded, "order", { maximumLength: ORDER_BYTES, maximumDepth: 1 }), "order");
}

/** The client's request to the coordinator. */
export interface CoordinateRequest {
  readonly order: Uint8Array;
  readonly input: Uint8Array;
}

const ENVELOPE_LIMITS = { maximumLength: ENVELOPE_BYTES, maximumDepth: 1 };
const readCoordinate = tuple<CoordinateRequest>({
  order: bytes(1, ORDER_BYTES),
  input: bytes(0, MAXIMUM_MESSAGE_BYTES),
});

export function encodeCoordinateRequest({ order, input }: CoordinateRequest): Uint8Array {
  return encodeCbor([order, input]);
}

export function decodeCoordinateRequest(encoded: Uint8Array): CoordinateRequest {
  return readCoordinate(decodeCbor(encoded, "coordinate", ENVELOPE_LIMITS), "coordinate");
}

/**
 * Wraps a request that is made on behalf of another user, authorised by a grant or a delegated
 * request.
 */
export interface Envelope {
  /** The encoded grant or delegated request. */
  readonly authority: Uint8Array;
  readonly path: string;
  readonly body: Uint8Array;
}

const readEnvelope = tuple<Envelope>({
  authority: bytes(1, ORDER_BYTES),
  path: text("a path of at most 64 printable characters", (path) => /^[!-~]{1,64}$/.test(path)),
  body: bytes(1, ECDSA_BODY_BYTES),
});

export function encodeEnvelope({ authority, path, body }: Envelope): Uint8Array {
  return encodeCbor([authority, path, body]);
}

export function decodeEnvelope(encoded: Uint8Array): Envelope {
  return readEnvelope(decodeCbor(encoded, "envelope", ENVELOPE_LIMITS), "envelope");
}

/**
 * The coordinator's response: either one signature, with seat 0, or the partial results of a decryption or derivation,
 * which only the client can unblind.
 */
export type DelegatedResult = readonly { readonly seat: number; readonly part: Uint8Array }[];

const readResult = list(tuple({ seat: uint(MAXIMUM_COMMITTEE), part: bytes(1, 256) }), 1, MAXIMUM_COMMITTEE);

export function encodeDelegatedResult(result: DelegatedResult): Uint8Array {
  return encodeCbor(result.map(({ seat, part }) => [seat, part]));
}

export function decodeDelegatedResult(encoded: Uint8Array): DelegatedResult {
  return readResult(decodeCbor(encoded, "result", { maximumLength: 16_384, maximumDepth: 2 }), "result");
}

/**
 * Returns a key's custodians in the order in which to try them as coordinator. The order is reshuffled every
 * `TURN_SECONDS`, and is the same for all clients.
 */
export function coordinatorsOf({ keyId, custodians }: KeyPlan, nowSeconds: number): readonly Custodian[] {
  const turn = toBytes(Math.floor(nowSeconds / TURN_SECONDS), 8);
  const placeOf = ({ pin }: Custodian): string =>
    bytesToHex(sha256(concatBytes(utf8ToBytes(TAG.custodyTurn), keyId, turn, pin)));
  return custodians
    .map((custodian) => ({ custodian, place: placeOf(custodian) }))
    .toSorted((a, b) => (a.place < b.place ? -1 : 1))
    .map(({ custodian }) => custodian);
}
