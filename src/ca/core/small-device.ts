/** Messages of a device that trusts only signatures, and of the members that serve it (docs/protocol/small-devices.md). */
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

import { toBytes } from "../../base/crypto/bytes.js";
import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, nullable, text, tuple, uint } from "../../base/encoding/reader.js";
import { MAXIMUM_X509_LENGTH } from "../../base/encoding/x509/x509-frame.js";
import { TAG } from "../../base/statements/tags.js";
import { MAXIMUM_CERTIFICATE_LENGTH } from "./certificate.js";
import { REQUEST_LIMITS } from "./request.js";

/**
 * Returns the value that a request contains in place of the channel binding. It names the coordinator, so that a signer
 * cannot use up the device's rate limit at the other members by replaying the request.
 * @param coordinatorPin SHA-256 of the coordinator's TLS key
 */
export function smallDeviceBinding(coordinatorPin: Uint8Array): Uint8Array {
  return sha256(encodeCbor([TAG.smallDevice, coordinatorPin]));
}

/** The coordinator's answer. Its last three fields are unsigned hints. */
export interface FinishedAnswer {
  /** The inputs of the certificates' serial. */
  readonly period: number;
  readonly k: number;
  readonly compact: Uint8Array;
  /** Null if it was not requested, or if the root has yet to certify the group keys. */
  readonly x509: Uint8Array | null;
  readonly epoch: number;
  /** The default issuer of the device's fleet. */
  readonly issuer: string;
  /** The sequence number of the root history; null if the root has never changed. */
  readonly rootSequence: number | null;
}

const ANSWER_LIMITS: CborLimits = { maximumLength: 4_608, maximumDepth: 1 };
const readAnswer = tuple<FinishedAnswer>({
  period: uint(),
  k: uint(0xffff_ffff),
  compact: bytes(1, MAXIMUM_CERTIFICATE_LENGTH),
  x509: nullable(bytes(1, MAXIMUM_X509_LENGTH)),
  epoch: uint(),
  issuer: text("the name of an issuer", (name) => name.length <= 16),
  rootSequence: nullable(uint()),
});

export function encodeFinishedAnswer(answer: FinishedAnswer): Uint8Array {
  const { period, k, compact, x509, epoch, issuer, rootSequence } = answer;
  return encodeCbor([period, k, compact, x509, epoch, issuer, rootSequence]);
}

/** Decodes a CBOR-encoded `FinishedAnswer`, and verifies nothing. @throws Refusal `malformed` */
export function decodeFinishedAnswer(encoded: Uint8Array): FinishedAnswer {
  return readAnswer(decodeCbor(encoded, "finishedAnswer", ANSWER_LIMITS), "finishedAnswer");
}

/** Returns the bytes by which a member states that a request can get no certificate with its serial in a period. */
export function spentSerialToSign(externalAad: Uint8Array, request: Uint8Array, period: number): Uint8Array {
  return concatBytes(utf8ToBytes(TAG.serialSpent), externalAad, sha256(request), toBytes(period, 8));
}

/** A device's request, with the coordinator's choices. */
export interface ForwardedRequest {
  readonly request: Uint8Array;
  readonly period: number;
  /** The request's own start time, or that of an earlier certificate with the same serial. */
  readonly notBefore: number;
  /** SHA-256 of the forms that the coordinator has built. A signer with other names refuses before it uses the serial. */
  readonly digest: Uint8Array;
}

const FORWARDED_LIMITS: CborLimits = { maximumLength: REQUEST_LIMITS.maximumLength + 64, maximumDepth: 1 };
const readForwarded = tuple<ForwardedRequest>({
  request: bytes(1, REQUEST_LIMITS.maximumLength),
  period: uint(),
  notBefore: uint(),
  digest: bytes(32),
});

export function encodeForwardedRequest({ request, period, notBefore, digest }: ForwardedRequest): Uint8Array {
  return encodeCbor([request, period, notBefore, digest]);
}

/** Decodes a CBOR-encoded `ForwardedRequest`. @throws Refusal `malformed` */
export function decodeForwardedRequest(encoded: Uint8Array): ForwardedRequest {
  return readForwarded(decodeCbor(encoded, "forwardedRequest", FORWARDED_LIMITS), "forwardedRequest");
}
