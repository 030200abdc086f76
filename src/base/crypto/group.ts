/**
 * Common interface of the two groups in which a ceremony shares keys.
 *
 * Secrets and timing: secret scalars are passed to `commit` and `multiply`, whose sequence of point operations does not
 * depend on the scalar (@noble/curves; for `commit` blst and libsodium, if loaded). JavaScript's big integers are still
 * not constant-time, and copies of them remain in memory until garbage collection: see docs/security/machines.md. Byte
 * arrays are erased.
 */
import { mulAddUnsafe } from "@noble/curves/abstract/curve.js";
import { bls12_381 } from "@noble/curves/bls12-381.js";
import { ed25519 } from "@noble/curves/ed25519.js";

import { bytesToNumberBE, expectLength, toBytes, type Randomness } from "./bytes.js";
import { edwards, nobleEdwards } from "./edwards.js";
import { CryptoError } from "./errors.js";
import { type G1Point, compressedG1, encodeG1, multiplyG1Base, multiplyG1Public } from "./g1-decoding.js";

export type { G1Point } from "./g1-decoding.js";

export type G2Point = InstanceType<typeof bls12_381.G2.Point>;
export type EdPoint = InstanceType<typeof ed25519.Point>;

/** The point operations that both curves provide. */
export interface GroupPoint<P> {
  add(other: P): P;
  double(): P;
  equals(other: P): boolean;
  is0(): boolean;
  negate(): P;
  subtract(other: P): P;
  /** Multiplies by a secret scalar from 1 to order - 1. */
  multiply(scalar: bigint): P;
  /** Multiplies, in variable time, by a public scalar from 0 to order - 1. */
  multiplyUnsafe(scalar: bigint): P;
}

/** Identifies one of the two groups. A complaint uses it to state which share is invalid. */
export type GroupName = "g1" | "ed25519";

export interface Group<P extends GroupPoint<P>> {
  readonly name: GroupName;
  /** Order of the prime-order subgroup; scalars are below it. */
  readonly order: bigint;
  readonly base: P;
  readonly zero: P;
  /** Bytes of an encoded point. */
  readonly pointLength: number;
  /**
   * Decodes the canonical encoding: 48 compressed bytes (ZCash, in the subgroup) or 32 bytes (RFC 8032). Ed25519 points
   * may have a component of small order, which `multiplyPublic` removes.
   * @throws CryptoError `length` or `point`
   */
  decode(bytes: Uint8Array): P;
  encode(point: P): Uint8Array;
  /** secret * base, for a secret from 1 to order - 1. */
  multiplyBase(secret: bigint): P;
  /** The sum of weights[i] * points[i], all public; twice as fast as separate multiplications. */
  weightedSum(points: readonly P[], weights: readonly bigint[]): P;
  /** scalar * the point's component in the prime-order subgroup, for a public scalar from 0 to order - 1. */
  multiplyPublic(point: P, scalar: bigint): P;
}

function decoder<P>(what: string, length: number, fromBytes: (bytes: Uint8Array) => P): (bytes: Uint8Array) => P {
  return (bytes) => {
    expectLength(bytes, length, what);
    try {
      return fromBytes(bytes);
    } catch (cause) {
      throw new CryptoError("point", `${what} cannot be decoded: ${(cause as Error).message}`, [], cause);
    }
  };
}

/** G1 of BLS12-381. Decoding checks the subgroup. */
export const g1: Group<G1Point> = {
  name: "g1",
  order: bls12_381.fields.Fr.ORDER,
  base: bls12_381.G1.Point.BASE,
  zero: bls12_381.G1.Point.ZERO,
  pointLength: 48,
  decode: decoder("a compressed G1 point", 48, compressedG1),
  encode: encodeG1,
  multiplyBase: multiplyG1Base,
  weightedSum: (points, weights) => mulAddUnsafe(bls12_381.G1.Point, [...points], [...weights]),
  multiplyPublic: multiplyG1Public,
};

const ED_ORDER = ed25519.Point.Fn.ORDER;
/**
 * 8 * INVERSE_OF_8 = 1 modulo the order, so multiplication by both keeps the subgroup component and removes the rest.
 */
const INVERSE_OF_8 = ed25519.Point.Fn.inv(8n);

/** edwards25519, cofactor 8. */
export const ed: Group<EdPoint> = {
  name: "ed25519",
  order: ED_ORDER,
  base: ed25519.Point.BASE,
  zero: ed25519.Point.ZERO,
  pointLength: 32,
  decode: decoder("an Ed25519 point", 32, (bytes) => ed25519.Point.fromBytes(bytes)),
  encode: (point) => point.toBytes(),
  multiplyBase: (secret) =>
    edwards() === nobleEdwards || !ed25519.Point.Fn.isValidNot0(secret)
      ? ed25519.Point.BASE.multiply(secret)
      : ed25519.Point.fromBytes(edwards().multiplyBase(secret)),
  weightedSum: (points, weights) => mulAddUnsafe(ed25519.Point, [...points], [...weights]),
  multiplyPublic(point, scalar) {
    const [cleared, factor] = [point.clearCofactor(), (scalar * INVERSE_OF_8) % ED_ORDER];
    if (edwards() === nobleEdwards || cleared.is0()) return cleared.multiplyUnsafe(factor);
    return ed25519.Point.fromBytes(edwards().combine([], [cleared.toBytes()], [factor]));
  },
};

/** Remainder in [0, modulus), also for negative values. */
export function modulo(value: bigint, modulus: bigint): bigint {
  const remainder = value % modulus;
  return remainder < 0n ? remainder + modulus : remainder;
}

/** A uniform scalar from 1 to order - 1: with 64 random bytes the bias is below 2^-256. */
export function randomScalar<P extends GroupPoint<P>>(group: Group<P>, random: Randomness): bigint {
  const bytes = random(64);
  expectLength(bytes, 64, "the source of randomness");
  const scalar = (bytesToNumberBE(bytes) % (group.order - 1n)) + 1n;
  bytes.fill(0);
  return scalar;
}

/**
 * Decodes 32 bytes, big-endian, the format of stored secrets and sealed shares. @throws CryptoError `length` or
 * `scalar`
 */
export function decodeScalar<P extends GroupPoint<P>>(group: Group<P>, bytes: Uint8Array): bigint {
  expectLength(bytes, 32, `a scalar of ${group.name}`);
  const scalar = bytesToNumberBE(bytes);
  // The value may be secret, so the message does not contain it.
  if (scalar >= group.order)
    throw new CryptoError("scalar", `a scalar of ${group.name} is not below the group's order`);
  return scalar;
}

/** Decodes a share by which points are multiplied. @throws CryptoError as `decodeScalar` does, and `scalar` for zero */
export function decodeNonzeroShare<P extends GroupPoint<P>>(group: Group<P>, bytes: Uint8Array): bigint {
  const share = decodeScalar(group, bytes);
  if (share === 0n) throw new CryptoError("scalar", "a share of zero cannot be used: import or create the key again");
  return share;
}

export function encodeScalar(scalar: bigint): Uint8Array {
  return toBytes(scalar, 32);
}

/** secret * base; zero gives the point at infinity. */
export function commit<P extends GroupPoint<P>>(group: Group<P>, secret: bigint): P {
  return secret === 0n ? group.zero : group.multiplyBase(secret);
}

/** factor * point by doubling, for the small public factors (seats) of Horner's rule. */
export function smallMultiple<P extends GroupPoint<P>>(group: Group<P>, point: P, factor: number): P {
  let result = group.zero;
  for (let bit = 31 - Math.clz32(factor); bit >= 0; bit--) {
    result = result.double();
    if ((factor >>> bit) & 1) result = result.add(point);
  }
  return result;
}
