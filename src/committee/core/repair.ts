/**
 * Messages of share repair (docs/protocol/committee.md, section 1.9): a member of the committee in office without a
 * share, because it was late or lost it, gets its own from t others. The computations are in
 * `src/base/crypto/repair.ts`. No input or output.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import { type CborLimits, decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, tuple, uint } from "../../base/encoding/reader.js";
import type { PartCommitments, RepairPlan } from "../../base/crypto/repair.js";
import type { SharePair } from "../../base/crypto/sealing.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";

/**
 * A request by the member that lacks its share (the "late" member). All helpers receive and forward identical bytes.
 */
export interface RepairRequest extends RepairPlan {
  /** The ceremony that put the committee into office. */
  readonly ceremony: number;
  /** Random, 16 bytes. */
  readonly nonce: Uint8Array;
}

/** An operator's consent to the repair of one member's share. */
export interface RepairApproval {
  readonly account: string;
  /** The member's registered address, as the operator saw it. */
  readonly endpoint: string;
  readonly epoch: number;
  /** Seconds since 1970. */
  readonly expiry: number;
}

/** Limit of a request in bytes: the commitments of all helpers to all parts. */
export const MAXIMUM_REPAIR_BYTES = 65_536;

const REQUEST_LIMITS: CborLimits = { maximumLength: 512, maximumDepth: 3 };
const SUMMED: CborLimits = { maximumLength: MAXIMUM_REPAIR_BYTES, maximumDepth: 6 };
const seat = uint(MAXIMUM_COMMITTEE);

const readRequest = tuple<RepairRequest>({
  ceremony: uint(),
  late: seat,
  helpers: list(seat, 1, MAXIMUM_COMMITTEE),
  nonce: bytes(16),
});

function requestFields({ ceremony, late, helpers, nonce }: RepairRequest) {
  return [ceremony, late, [...helpers], nonce];
}

export function encodeRepairRequest(order: RepairRequest): Uint8Array {
  return encodeCbor(requestFields(order));
}

/** Decodes a CBOR-encoded `RepairRequest`. @throws Refusal `malformed`, like every decoder here */
export function decodeRepairRequest(encoded: Uint8Array): RepairRequest {
  return readRequest(decodeCbor(encoded, "repairOrder", REQUEST_LIMITS), "repairOrder");
}

/** Returns a request's identifier, a hash of all its fields. */
export function repairId(order: RepairRequest): string {
  return bytesToHex(sha256(encodeRepairRequest(order)));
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
  readonly order: RepairRequest;
  /** Commitments of each helper, in their order. */
  readonly commitments: readonly PartCommitments[];
}

const readSumRequest = tuple<SumRequest>({
  order: readRequest,
  commitments: list(readCommitments, 1, MAXIMUM_COMMITTEE),
});

export function encodeSumRequest({ order, commitments }: SumRequest): Uint8Array {
  return encodeCbor([requestFields(order), commitments.map(commitmentFields)]);
}

export function decodeSumRequest(encoded: Uint8Array): SumRequest {
  return readSumRequest(decodeCbor(encoded, "sumRequest", SUMMED), "sumRequest");
}

const readPair = tuple<SharePair>({ g1: bytes(32), ed25519: bytes(32) });

/**
 * Encodes one piece of a helper's contribution to the lost share, or a sum of such pieces. The result is secret, and
 * only for the member that has requested it.
 */
export function encodeSharePair({ g1, ed25519 }: SharePair): Uint8Array {
  return encodeCbor([g1, ed25519]);
}

export function decodeSharePair(encoded: Uint8Array): SharePair {
  return readPair(decodeCbor(encoded, "sharePair", REQUEST_LIMITS), "sharePair");
}
