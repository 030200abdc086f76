/**
 * Encoding and decoding of G1 points from untrusted bytes: on the curve, and in the subgroup. In JavaScript the
 * subgroup check takes most of the time, so programs on Node pass in a native library, about twenty times faster and
 * with the same results (`src/base/runtime/blst.ts`).
 */
import { bls12_381 } from "@noble/curves/bls12-381.js";

import { bytesToNumberBE, concatBytes, toBytes } from "./bytes.js";

const { Point } = bls12_381.G1;
export type G1Point = InstanceType<typeof Point>;

/** G1 operations from a native library. Each returns the coordinates x|y, 96 bytes. */
export interface NativeG1 {
  /**
   * Decodes a point from its coordinates or its compressed form (48 bytes). Throws any error if it is infinity or
   * outside the subgroup.
   */
  decode(encoded: Uint8Array): Uint8Array;
  /** Multiplies the generator in constant time, by 32 bytes, big-endian, from 1 to r - 1. */
  multiplyBase(secret: Uint8Array): Uint8Array;
  /** Multiplies coordinates of a point of the subgroup by a public scalar from 1 to r - 1. */
  multiplyPublic(coordinates: Uint8Array, scalar: bigint): Uint8Array;
}

let native: NativeG1 | undefined;

/** Sets the native library; `undefined` restores the JavaScript version. */
export function useNativeG1(library: NativeG1 | undefined): void {
  native = library;
}

function affine(coordinates: Uint8Array): G1Point {
  const [x, y] = [bytesToNumberBE(coordinates.subarray(0, 48)), bytesToNumberBE(coordinates.subarray(48))];
  return Point.fromAffine({ x, y });
}

/** Decodes 48 bytes (ZCash); infinity has a single valid encoding. @throws Error */
export function compressedG1(bytes: Uint8Array): G1Point {
  // Bit 0x40 marks the point at infinity. Invalid encodings may set it too, so JavaScript still decodes these.
  const isFinite = ((bytes[0] ?? 0) & 0x40) === 0;
  return native !== undefined && isFinite ? affine(native.decode(bytes)) : Point.fromBytes(bytes);
}

/** secret * generator, for a secret from 1 to r - 1. */
export function multiplyG1Base(secret: bigint): G1Point {
  if (native === undefined) return Point.BASE.multiply(secret);
  const bytes = toBytes(secret, 32);
  try {
    return affine(native.multiplyBase(bytes));
  } finally {
    bytes.fill(0);
  }
}

/** scalar * point, for a point of the subgroup and a public scalar from 0 to r - 1. */
export function multiplyG1Public(point: G1Point, scalar: bigint): G1Point {
  if (native === undefined || point.is0() || scalar <= 1n || scalar >= Point.Fn.ORDER) {
    return point.multiplyUnsafe(scalar);
  }
  const { x, y } = point.toAffine();
  return affine(native.multiplyPublic(concatBytes(toBytes(x, 48), toBytes(y, 48)), scalar));
}

const HALF_PRIME = (bls12_381.fields.Fp.ORDER - 1n) / 2n;

/**
 * Encodes to 48 bytes (ZCash). The library's own encoder repeats the subgroup check, which takes twenty times as long.
 */
export function encodeG1(point: G1Point): Uint8Array {
  // The library encodes only its own constant for infinity, and throws for a sum that cancels.
  if (point.is0()) return Point.ZERO.toBytes();
  const { x, y } = point.toAffine();
  const bytes = toBytes(x, 48);
  bytes[0] = (bytes[0] as number) | (y > HALF_PRIME ? 0xa0 : 0x80);
  return bytes;
}

/** Creates a point from coordinates that are below the field's prime and not both zero. @throws Error */
export function affineG1(x: bigint, y: bigint): G1Point {
  native?.decode(concatBytes(toBytes(x, 48), toBytes(y, 48)));
  const point = Point.fromAffine({ x, y });
  if (native === undefined) point.assertValidity();
  return point;
}
