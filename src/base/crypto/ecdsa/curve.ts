/** Arithmetic on public points and scalars of P-256 and secp256k1. It is not constant-time: never pass it a secret. */
import { mulAddUnsafe } from "@noble/curves/abstract/curve.js";
import type { WeierstrassPoint } from "@noble/curves/abstract/weierstrass.js";
import { p256, p256_hasher } from "@noble/curves/nist.js";
import { secp256k1, secp256k1_hasher } from "@noble/curves/secp256k1.js";

import { malformed } from "../../encoding/refusal.js";
import { TAG } from "../../statements/tags.js";
import { bytesToNumberBE, concatBytes, toBytes } from "../bytes.js";
import { shortLagrangeAtZero } from "../lagrange.js";
import type { PublicEngine } from "./engine.js";
import type { CurveName } from "./types.js";

export type Point = WeierstrassPoint<bigint>;

export const SCALAR_BYTES = 32;
export const POINT_BYTES = 65;

export const scalarBytes = (scalar: bigint): Uint8Array => toBytes(scalar, SCALAR_BYTES);

export class Curve {
  readonly name: CurveName;
  readonly ecdsa: typeof p256;
  readonly Point: typeof p256.Point;
  readonly order: bigint;
  readonly #hasher: typeof p256_hasher;
  #second: Point | undefined;

  constructor(name: CurveName, ecdsa: typeof p256, hasher: typeof p256_hasher) {
    this.name = name;
    this.ecdsa = ecdsa;
    this.Point = ecdsa.Point;
    this.order = ecdsa.Point.Fn.ORDER;
    this.#hasher = hasher;
  }

  /**
   * The second generator of Pedersen commitments. It is hashed to the curve (RFC 9380), so nobody knows its logarithm.
   */
  get H(): Point {
    return (this.#second ??= this.#hasher.hashToCurve(new Uint8Array(0), { DST: TAG.thresholdEcdsa }));
  }

  reduce(number: Uint8Array): bigint {
    return bytesToNumberBE(number) % this.order;
  }

  /** @throws Refusal `malformed` unless the bytes are `count` scalars below the order */
  scalars(bytes: Uint8Array, count: number, field: string): bigint[] {
    return pieces(bytes, count, SCALAR_BYTES, field).map((piece, i) => {
      const scalar = bytesToNumberBE(piece);
      if (scalar >= this.order) throw malformed(`${field}[${i}]`, `is not below the order of ${this.name}`);
      return scalar;
    });
  }

  /** @throws Refusal `malformed` unless the bytes are `count` points of the curve, which excludes infinity */
  points(bytes: Uint8Array, count: number, field: string): Point[] {
    return pieces(bytes, count, POINT_BYTES, field).map((piece, i) => {
      try {
        return this.Point.fromBytes(piece);
      } catch (cause) {
        throw malformed(`${field}[${i}]`, `is not an uncompressed point of ${this.name}`, cause);
      }
    });
  }

  point(bytes: Uint8Array, field: string): Point {
    return this.points(bytes, 1, field)[0] as Point;
  }

  /** Encodes points with one inversion for all. Infinity becomes zeros, which `points` refuses. */
  encode(...points: readonly Point[]): Uint8Array {
    const inverses = this.Point.Fp.invertBatch(points.map(({ Z }) => Z));
    return concatBytes(
      ...points.map((point, i) => {
        if (point.is0()) return new Uint8Array(POINT_BYTES);
        const { x, y } = point.toAffine(inverses[i]);
        return concatBytes(Uint8Array.of(4), scalarBytes(x), scalarBytes(y));
      }),
    );
  }

  /** Reads a point that this process has computed; zeros are infinity. */
  computed(bytes: Uint8Array): Point {
    if (bytes[0] === 0) return this.Point.ZERO;
    return this.Point.fromAffine({ x: bytesToNumberBE(bytes.subarray(1, 33)), y: bytesToNumberBE(bytes.subarray(33)) });
  }

  base(engine: PublicEngine, scalar: bigint): Point {
    return scalar === 0n ? this.Point.ZERO : this.computed(engine.multiplyBase(this.name, scalarBytes(scalar)));
  }

  /**
   * Returns the sum of scalars[i] * points[i]. It uses OpenSSL only for P-256: each product needs two Diffie-Hellman
   * operations, which on secp256k1 are slower than JavaScript.
   */
  weightedSum(engine: PublicEngine, points: readonly Point[], scalars: readonly bigint[]): Point {
    const terms = points
      .map((point, i) => ({ point, scalar: scalars[i] as bigint }))
      .filter(({ point }) => !point.is0());
    if (this.name === "p256") {
      return terms.reduce((sum, { point, scalar }) => sum.add(this.#multiply(engine, point, scalar)), this.Point.ZERO);
    }
    const [first] = terms;
    // `multiplyUnsafe` is twice as fast for a single point, because it uses the curve's endomorphism.
    if (first !== undefined && terms.length === 1) return first.point.multiplyUnsafe(first.scalar);
    return mulAddUnsafe(
      this.Point,
      terms.map(({ point }) => point),
      terms.map(({ scalar }) => scalar),
    );
  }

  /**
   * Returns scalar * point using native Diffie-Hellman, which gives only x. It recovers y from the x-coordinates of sP
   * and (s + 1)P, by the formula in secrets.ts.
   */
  #multiply(engine: PublicEngine, point: Point, scalar: bigint): Point {
    if (scalar === 0n || point === this.Point.BASE) return this.base(engine, scalar);
    if (scalar === 1n) return point;
    if (scalar === this.order - 1n) return point.negate();
    const { Fp } = this.Point;
    const { a, b } = this.Point.CURVE();
    const { x: x0, y: y0 } = point.toAffine();
    const encoded = concatBytes(Uint8Array.of(4), scalarBytes(x0), scalarBytes(y0));
    const xOf = (factor: bigint): bigint =>
      bytesToNumberBE(engine.multiplyToX(this.name, encoded, scalarBytes(factor)));
    const [x1, x2] = [xOf(scalar), xOf(scalar + 1n)];
    const twice = Fp.create((x0 * x1 + a) * (x0 + x1) + 2n * b - x2 * (x0 - x1) ** 2n);
    return this.Point.fromAffine({ x: x1, y: Fp.div(twice, Fp.add(y0, y0)) });
  }

  /** The commitments to the sum of the seats' polynomials, each multiplied by its Lagrange coefficient at zero. */
  interpolate(engine: PublicEngine, seats: readonly number[], all: readonly (readonly Point[])[]): Point[] {
    const { integers, factor } = shortLagrangeAtZero(seats, this.order);
    const magnitudes = integers.map((integer) => (integer < 0n ? -integer : integer));
    return (all[0] ?? []).map((_, k) => {
      const column = all.map((points, i) => ((integers[i] as bigint) < 0n ? points[k]?.negate() : points[k]) as Point);
      return this.weightedSum(engine, [mulAddUnsafe(this.Point, column, magnitudes)], [factor]);
    });
  }

  /** The commitment to a polynomial's value at `seat`, by Horner's rule. */
  commitmentAt(commitments: readonly Point[], seat: number): Point {
    return commitments.reduceRight((sum, commitment) => {
      let multiple = sum;
      for (const bit of seat.toString(2).slice(1))
        multiple = bit === "1" ? multiple.double().add(sum) : multiple.double();
      return multiple.add(commitment);
    });
  }
}

function pieces(bytes: Uint8Array, count: number, size: number, field: string): Uint8Array[] {
  if (bytes.length !== count * size) throw malformed(field, `must have ${count * size} bytes, not ${bytes.length}`);
  return Array.from({ length: count }, (_, i) => bytes.subarray(i * size, (i + 1) * size));
}

export const CURVES: Readonly<Record<CurveName, Curve>> = {
  p256: new Curve("p256", p256, p256_hasher),
  secp256k1: new Curve("secp256k1", secp256k1, secp256k1_hasher),
};

/** The commitments to the sum of polynomials. */
export function sumOfCommitments(all: readonly (readonly Point[])[]): readonly Point[] {
  return all.reduce((sum, one) => sum.map((point, i) => point.add(one[i] as Point)));
}
