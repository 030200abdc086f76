/**
 * Orders (docs/protocol.md, section 21.12): a client has one custodian coordinate an operation. The client signs the order, so that every
 * other custodian still checks the policy for the user itself, and the coordinator can ask for nothing else.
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
import { GRANT_BYTES } from "./users.js";

export interface Order {
  readonly keyId: Uint8Array;
  /** Digest of the record. */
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
  /** Encoded, if the client acts for an account. */
  readonly grant: Uint8Array | null;
}

/** An order with the signature of its certificate's key, 64 bytes. */
export type SignedOrder = Order & { readonly signature: Uint8Array };

/** An order is valid for so long before and after its time. */
export const ORDER_SECONDS = 60;
/** The coordinator of a key changes after this time. */
export const TURN_SECONDS = 600;

const CERTIFICATE_BYTES = 4_096;
const ORDER_BYTES = CERTIFICATE_BYTES + 512;
/** Bytes of the largest request with an order or a grant. */
export const ENVELOPE_BYTES = ECDSA_BODY_BYTES + ORDER_BYTES + 128;

const readOrder = tuple<SignedOrder>({
  keyId: bytes(16),
  record: bytes(32),
  input: bytes(32),
  coordinator: bytes(32),
  attempts: uint(MAXIMUM_COMMITTEE),
  time: uint(),
  nonce: bytes(16),
  certificate: bytes(1, CERTIFICATE_BYTES),
  grant: nullable(bytes(1, GRANT_BYTES)),
  signature: bytes(64),
});

function fieldsOf({ keyId, record, input, coordinator, attempts, time, nonce, certificate, grant }: Order) {
  return [keyId, record, input, coordinator, attempts, time, nonce, certificate, grant];
}

/** Content that the client signs. */
export function orderBytes(order: Order): Uint8Array {
  return concatBytes(utf8ToBytes(TAG.custodyOrder), encodeCbor(fieldsOf(order)));
}

export function encodeOrder(order: SignedOrder): Uint8Array {
  return encodeCbor([...fieldsOf(order), order.signature]);
}

/** @throws Refusal `malformed`, as all decoders here */
export function decodeOrder(encoded: Uint8Array): SignedOrder {
  return readOrder(decodeCbor(encoded, "order", { maximumLength: ORDER_BYTES, maximumDepth: 1 }), "order");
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

/** Another request, in the name of the user of a grant or an order. */
export interface Envelope {
  /** The encoded grant or order. */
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

/** A signature, with the seat 0; or the encoded parts of a decryption or derivation, which only the client can use. */
export type OrderResult = readonly { readonly seat: number; readonly part: Uint8Array }[];

const readResult = list(tuple({ seat: uint(MAXIMUM_COMMITTEE), part: bytes(1, 256) }), 1, MAXIMUM_COMMITTEE);

export function encodeOrderResult(result: OrderResult): Uint8Array {
  return encodeCbor(result.map(({ seat, part }) => [seat, part]));
}

export function decodeOrderResult(encoded: Uint8Array): OrderResult {
  return readResult(decodeCbor(encoded, "result", { maximumLength: 16_384, maximumDepth: 2 }), "result");
}

/** The custodians of a key in the order in which they coordinate at a time. All clients of the key compute the same. */
export function coordinatorsOf({ keyId, custodians }: KeyPlan, nowSeconds: number): readonly Custodian[] {
  const turn = toBytes(Math.floor(nowSeconds / TURN_SECONDS), 8);
  const placeOf = ({ pin }: Custodian): string =>
    bytesToHex(sha256(concatBytes(utf8ToBytes(TAG.custodyTurn), keyId, turn, pin)));
  return custodians
    .map((custodian) => ({ custodian, place: placeOf(custodian) }))
    .toSorted((a, b) => (a.place < b.place ? -1 : 1))
    .map(({ custodian }) => custodian);
}
