/**
 * Messages of share repair (docs/protocol.md, section 4.9): a member of the committee in office without a share,
 * because it was late or lost it, gets its own from t others. The computations are in `src/base/crypto/repair.ts`. No input or
 * output.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, tuple, uint } from "../../base/encoding/reader.js";
import type { PartCommitments, RepairPlan } from "../../base/crypto/repair.js";
import type { SharePair } from "../../base/crypto/sealing.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";

/** Order of the late member: the same bytes for all helpers, and between them. */
export interface RepairOrder extends RepairPlan {
  /** The ceremony that put the committee into office. */
  readonly ceremony: number;
  /** Random, 16 bytes. */
  readonly nonce: Uint8Array;
}

/** Limit of a request in bytes: the commitments of all helpers to all parts. */
export const MAXIMUM_REPAIR_BYTES = 65_536;

const ORDER: CborLimits = { maximumLength: 512, maximumDepth: 3 };
const SUMMED: CborLimits = { maximumLength: MAXIMUM_REPAIR_BYTES, maximumDepth: 6 };
const seat = uint(MAXIMUM_COMMITTEE);

const readOrder = tuple<RepairOrder>({
  ceremony: uint(),
  late: seat,
  helpers: list(seat, 1, MAXIMUM_COMMITTEE),
  nonce: bytes(16),
});

function orderFields({ ceremony, late, helpers, nonce }: RepairOrder) {
  return [ceremony, late, [...helpers], nonce];
}

export function encodeRepairOrder(order: RepairOrder): Uint8Array {
  return encodeCbor(orderFields(order));
}

/** @throws Refusal `malformed`, like every decoder here */
export function decodeRepairOrder(encoded: Uint8Array): RepairOrder {
  return readOrder(decodeCbor(encoded, "repairOrder", ORDER), "repairOrder");
}

/** Returns the identifier of an order, which covers all of its fields. */
export function repairId(order: RepairOrder): string {
  return bytesToHex(sha256(encodeRepairOrder(order)));
}

const readCommitments = tuple<PartCommitments>({
  g1: list(bytes(48), 1, MAXIMUM_COMMITTEE),
  ed25519: list(bytes(32), 1, MAXIMUM_COMMITTEE),
});

function commitmentFields({ g1, ed25519 }: PartCommitments) {
  return [[...g1], [...ed25519]];
}

export function encodePartCommitments(commitments: PartCommitments): Uint8Array {
  return encodeCbor(commitmentFields(commitments));
}

export function decodePartCommitments(encoded: Uint8Array): PartCommitments {
  return readCommitments(decodeCbor(encoded, "partCommitments", SUMMED), "partCommitments");
}

/** Requests a helper's sum. */
export interface SumRequest {
  readonly order: RepairOrder;
  /** Commitments of each helper, in their order. */
  readonly commitments: readonly PartCommitments[];
}

const readSumRequest = tuple<SumRequest>({
  order: readOrder,
  commitments: list(readCommitments, 1, MAXIMUM_COMMITTEE),
});

export function encodeSumRequest({ order, commitments }: SumRequest): Uint8Array {
  return encodeCbor([orderFields(order), commitments.map(commitmentFields)]);
}

export function decodeSumRequest(encoded: Uint8Array): SumRequest {
  return readSumRequest(decodeCbor(encoded, "sumRequest", SUMMED), "sumRequest");
}

const readPair = tuple<SharePair>({ g1: bytes(32), ed25519: bytes(32) });

/** Encodes a part, or a sum of parts: secret, for the requesting member only. */
export function encodeSharePair({ g1, ed25519 }: SharePair): Uint8Array {
  return encodeCbor([g1, ed25519]);
}

export function decodeSharePair(encoded: Uint8Array): SharePair {
  return readPair(decodeCbor(encoded, "sharePair", ORDER), "sharePair");
}
