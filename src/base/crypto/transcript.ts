/**
 * Context of the proofs in a ceremony, and their Fiat-Shamir challenges (docs/protocol/committee.md, section 1). A
 * proof is valid for one mesh, contract, ceremony, attempt and seat only.
 */
import { keccak_256 } from "@noble/hashes/sha3.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { bytesToNumberBE, concatBytes, expectLength, toBytes } from "./bytes.js";
import { g1, type G1Point } from "./group.js";
import { g1ToEip2537 } from "./points.js";

/** A key generation adds the dealers' polynomials; a resharing interpolates them at zero. */
export type CeremonyKind = "generation" | "resharing";

/** One attempt of a ceremony. */
export interface CeremonyContext {
  /** 32 bytes. */
  readonly meshId: Uint8Array;
  /** Address of the KeyCeremony contract, 20 bytes. */
  readonly contract: Uint8Array;
  readonly ceremony: bigint;
  /** Counts from 1. */
  readonly attempt: number;
}

/** address | u64 ceremony | u32 attempt | u8 seat ...: the common input of sealed shares' keys and of challenges. */
export function encodeContext(context: CeremonyContext, ...seats: readonly number[]): Uint8Array {
  expectLength(context.meshId, 32, "a mesh id");
  expectLength(context.contract, 20, "a contract's address");
  return concatBytes(
    context.contract,
    toBytes(context.ceremony, 8),
    toBytes(context.attempt, 4),
    ...seats.map((seat) => toBytes(seat, 1)),
  );
}

/** keccak256(tag | mesh id | context | points in EIP-2537 encoding) modulo the order of G1. */
export function challenge(
  tag: string,
  context: CeremonyContext,
  seats: readonly number[],
  points: readonly G1Point[],
): bigint {
  const transcript = concatBytes(
    utf8ToBytes(tag),
    context.meshId,
    encodeContext(context, ...seats),
    ...points.map(g1ToEip2537),
  );
  return bytesToNumberBE(keccak_256(transcript)) % g1.order;
}
