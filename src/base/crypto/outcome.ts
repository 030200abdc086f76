/**
 * The outcome of a ceremony (docs/protocol/committee.md, section 1.4). Anyone can derive the group keys, the
 * verification keys and the hash that members acknowledge from the "counted" dealings, which are those that the
 * contract uses for the result. Each member also combines its own shares from them.
 */
import { keccak_256 } from "@noble/hashes/sha3.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";

import { TAG } from "../statements/tags.js";
import { bytesToNumberBE, concatBytes, toBytes } from "./bytes.js";
import { CryptoError } from "./errors.js";
import {
  decodeScalar,
  ed,
  encodeScalar,
  g1,
  type EdPoint,
  type G1Point,
  type Group,
  type GroupPoint,
} from "./group.js";
import type { Commitments } from "./judging.js";
import { evaluateCommitments, expectSeats, lagrangeAtZero, shortLagrangeAtZero } from "./lagrange.js";
import { merkleLeaf, merklePath, merkleRoot } from "./merkle.js";
import { blsKeyHash } from "./points.js";
import type { SharePair } from "./sealing.js";
import type { CeremonyKind } from "./transcript.js";

/** A member's public verification keys: share_j * base in each group. */
export interface VerificationKey {
  readonly seat: number;
  /** 48 bytes. */
  readonly g1: Uint8Array;
  /** 32 bytes. */
  readonly ed25519: Uint8Array;
}

export interface GroupKeys {
  /** 48 bytes. */
  readonly bls: Uint8Array;
  /** 32 bytes, RFC 8032. */
  readonly ed25519: Uint8Array;
  /** In seat order, one for every seat. */
  readonly verificationKeys: readonly VerificationKey[];
}

/**
 * Returns the weights of the Ed25519 polynomials in a key generation. A dealing does not prove knowledge of its Ed25519
 * constant term, so in a plain sum the last dealer could cancel the others' terms and own the key. Each weight depends
 * on all constant terms, as in MuSig's key aggregation (Maxwell, Poelstra, Seurin and Wuille 2018).
 * @param dealers seats of the counted dealers, with `committed` in the same order
 */
export function aggregationWeights(dealers: readonly number[], committed: readonly Commitments[]): bigint[] {
  const constants = committed.map(({ ed25519: [constant] }) => ed.encode(constant as EdPoint));
  const all = keccak_256(concatBytes(...constants));
  const tag = utf8ToBytes(TAG.dealingWeight);
  return dealers.map((seat) => bytesToNumberBE(keccak_256(concatBytes(tag, all, toBytes(seat, 1)))) % ed.order);
}

function weights(kind: CeremonyKind, dealers: readonly number[], order: bigint): bigint[] {
  expectSeats(dealers);
  return kind === "generation" ? dealers.map(() => 1n) : lagrangeAtZero(dealers, order);
}

/** Commitments to the combined polynomial, without components of small order. */
function combineCommitments<P extends GroupPoint<P>>(
  group: Group<P>,
  kind: CeremonyKind,
  dealers: readonly number[],
  committed: readonly (readonly P[])[],
  aggregation: readonly bigint[] = dealers.map(() => 1n),
): P[] {
  expectSeats(dealers);
  const { integers, factor } =
    kind === "generation" ? { integers: aggregation, factor: 1n } : shortLagrangeAtZero(dealers, group.order);
  const magnitudes = integers.map((integer) => (integer < 0n ? -integer : integer));
  const [first] = committed;
  if (first === undefined || committed.length !== dealers.length || committed.some((c) => c.length !== first.length)) {
    throw new CryptoError(
      "seats",
      `${committed.length} dealings of one length are needed for ${dealers.length} dealers`,
    );
  }
  return first.map((_, k) => {
    const points = committed.map((commitments, i) =>
      (integers[i] as bigint) < 0n ? (commitments[k] as P).negate() : (commitments[k] as P),
    );
    return group.multiplyPublic(group.weightedSum(points, magnitudes), factor);
  });
}

/**
 * Derives the group keys and the verification keys of seats 1..n.
 * @param dealers seats of the counted dealers, with `committed` in the same order
 * @param edWeights the `aggregationWeights` of a key generation. Without them the polynomials are added, which is safe
 * only if every dealer was bound to its dealing before it saw another
 */
export function deriveGroupKeys(
  kind: CeremonyKind,
  dealers: readonly number[],
  committed: readonly Commitments[],
  n: number,
  edWeights?: readonly bigint[],
): GroupKeys {
  const g1Combined = combineCommitments<G1Point>(
    g1,
    kind,
    dealers,
    committed.map((c) => c.g1),
  );
  const edCombined = combineCommitments<EdPoint>(
    ed,
    kind,
    dealers,
    committed.map((c) => c.ed25519),
    edWeights,
  );
  return {
    bls: g1.encode(g1Combined[0] as G1Point),
    ed25519: ed.encode(edCombined[0] as EdPoint),
    verificationKeys: Array.from({ length: n }, (_, i) => ({
      seat: i + 1,
      g1: g1.encode(evaluateCommitments(g1, g1Combined, i + 1)),
      ed25519: ed.encode(evaluateCommitments(ed, edCombined, i + 1)),
    })),
  };
}

/**
 * Combines a member's shares from the counted dealers, in the same order, to its shares of the group keys.
 * @param edWeights as in `deriveGroupKeys`
 */
export function combineShares(
  kind: CeremonyKind,
  dealers: readonly number[],
  shares: readonly SharePair[],
  edWeights?: readonly bigint[],
): SharePair {
  if (dealers.length === 0 || shares.length !== dealers.length) {
    throw new CryptoError("seats", `there are ${shares.length} shares for ${dealers.length} dealers`);
  }
  const combine = <P extends GroupPoint<P>>(
    group: Group<P>,
    lambdas: readonly bigint[] = weights(kind, dealers, group.order),
  ): Uint8Array => {
    const sum = shares.reduce(
      (total, pair, i) => total + (lambdas[i] as bigint) * decodeScalar(group, pair[group.name]),
      0n,
    );
    return encodeScalar(sum % group.order);
  };
  return { g1: combine(g1), ed25519: combine(ed, edWeights) };
}

function verificationLeaves(keys: readonly VerificationKey[]): Uint8Array[] {
  return keys.map((key) => merkleLeaf(keccak_256, toBytes(key.seat, 1), key.g1, key.ed25519));
}

/** Root over the verification keys of all seats in order. */
export function verificationRoot(keys: readonly VerificationKey[]): Uint8Array {
  return merkleRoot(keccak_256, verificationLeaves(keys));
}

/** Merkle path of a seat's verification key, which a dealer of a resharing reveals. */
export function verificationPath(keys: readonly VerificationKey[], seat: number): Uint8Array[] {
  return merklePath(keccak_256, verificationLeaves(keys), seat - 1);
}

/** keccak256(abi.encode(ceremony, attempt, bitmap of the counted seats)). */
export function qualifiedHash(ceremony: bigint, attempt: number, counted: readonly number[]): Uint8Array {
  expectSeats(counted);
  const bitmap = counted.reduce((bits, seat) => bits | (1n << BigInt(seat)), 0n);
  return keccak_256(concatBytes(toBytes(ceremony, 32), toBytes(attempt, 32), toBytes(bitmap, 32)));
}

/**
 * keccak256(abi.encode(qualifiedHash, verificationRoot, keccak256(BLS key), Ed25519 key)), which members acknowledge.
 */
export function outcomeHash(qualified: Uint8Array, keys: GroupKeys): Uint8Array {
  return keccak_256(
    concatBytes(qualified, verificationRoot(keys.verificationKeys), blsKeyHash(keys.bls), keys.ed25519),
  );
}
