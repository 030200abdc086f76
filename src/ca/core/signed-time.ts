/** A member's time, signed with its share for a device's nonce (docs/protocol/agent.md). */
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { toBytes } from "../../base/crypto/bytes.js";
import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, tuple, uint } from "../../base/encoding/reader.js";
import { Refusal } from "../../base/encoding/refusal.js";
import type { SwarmSignatures } from "../../base/encoding/signatures.js";
import { TAG } from "../../base/statements/tags.js";
import type { CommitteeMember } from "./committee-list.js";

export const TIME_NONCE_LENGTH = 32;
export const TIME_LIMITS = { maximumLength: 128, maximumDepth: 1 } as const;

/**
 * Maximum round trip in milliseconds. A delay falsifies an answer by at most half of it, and rounding by 0.5 s. That
 * leaves 9 s of `TIME_TOLERANCE` for the difference between a correct clock and an honest member's.
 */
const MAXIMUM_ROUND_TRIP = 20_000;

export interface SignedTime {
  /** Seconds since 1970. */
  readonly time: number;
  readonly signature: Uint8Array;
}

/** The tag and the fixed length keep a crafted nonce from turning this into another message that the share signs. */
export function timeToSign(externalAad: Uint8Array, nonce: Uint8Array, time: number): Uint8Array {
  return concatBytes(utf8ToBytes(TAG.signedTime), externalAad, nonce, toBytes(time, 8));
}

/**
 * Answers a time request by signing the time together with the client's nonce.
 * @throws Refusal `malformed` unless the request is a nonce
 */
export function answerTime(
  request: Uint8Array,
  externalAad: Uint8Array,
  time: number,
  sign: (message: Uint8Array) => Uint8Array,
): Uint8Array {
  const nonce = bytes(TIME_NONCE_LENGTH)(decodeCbor(request, "nonce", TIME_LIMITS), "nonce");
  return encodeCbor([time, sign(timeToSign(externalAad, nonce, time))]);
}

const readSignedTime = tuple<SignedTime>({ time: uint(), signature: bytes(96) });

/** Decodes a CBOR-encoded `SignedTime`. @throws Refusal `malformed` */
export function decodeSignedTime(encoded: Uint8Array): SignedTime {
  return readSignedTime(decodeCbor(encoded, "signedTime", TIME_LIMITS), "signedTime");
}

export interface TimeRequest {
  readonly member: Pick<CommitteeMember, "seat" | "blsKey">;
  readonly externalAad: Uint8Array;
  readonly nonce: Uint8Array;
  /** Milliseconds from the request to the answer. */
  readonly roundTrip: number;
}

/**
 * Verifies an answer, and returns the member's time at its arrival, in milliseconds.
 * @throws Refusal `malformed`, `message-stale` or `bad-signature`
 */
export function verifySignedTime(encoded: Uint8Array, request: TimeRequest, bls: SwarmSignatures): number {
  const { member, externalAad, nonce, roundTrip } = request;
  const { time, signature } = decodeSignedTime(encoded);
  if (roundTrip > MAXIMUM_ROUND_TRIP) {
    throw new Refusal("message-stale", `the time of seat ${member.seat} arrived too late`);
  }
  if (!bls.verify(member.blsKey, timeToSign(externalAad, nonce, time), signature)) {
    throw new Refusal("bad-signature", `the time of seat ${member.seat} is not signed for this nonce`);
  }
  return 1000 * time + 500 + roundTrip / 2;
}
