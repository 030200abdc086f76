/**
 * Operations of edwards25519 that FROST needs, on encoded points. A native library can replace them, about twenty times
 * faster and with the same results (`src/base/runtime/sodium.ts`). The implementation here is portable and works in
 * browsers.
 */
import { mulAddUnsafe } from "@noble/curves/abstract/curve.js";
import { ed25519 } from "@noble/curves/ed25519.js";
import { sha512 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../collections/bounded-map.js";
import { concatBytes } from "./bytes.js";
import { verifyEd25519 } from "./ed25519-rules.js";

/** Points are 32 bytes (RFC 8032), scalars below the order of the prime-order subgroup. */
export interface Edwards {
  /** Whether the bytes are the canonical encoding of a point of the prime-order subgroup other than the identity. */
  isValid(point: Uint8Array): boolean;
  /** scalar * B for a secret scalar above 0. */
  multiplyBase(scalar: bigint): Uint8Array;
  /** scalar * point for a secret scalar above 0 and a point that has passed `isValid`. */
  multiply(point: Uint8Array, scalar: bigint): Uint8Array;
  /**
   * The sum of `points`, which have passed `isValid`, and of scalars[i] * multiplied[i]. All inputs are public.
   * @throws Error if one of `multiplied` is not valid, which the multiplication detects
   */
  combine(points: readonly Uint8Array[], multiplied: readonly Uint8Array[], scalars: readonly bigint[]): Uint8Array;
  /** Whether `signature` is a valid signature of `key` over the message, by the rules of ed25519-rules.ts. */
  verify(key: Uint8Array, message: Uint8Array, signature: Uint8Array): boolean;
  /** SHA-512 of the concatenated parts. */
  hash(...parts: readonly Uint8Array[]): Uint8Array;
  /** Derives the public key of an Ed25519 private key of 32 bytes. Only a native library has it. */
  publicKeyOf?(privateKey: Uint8Array): Uint8Array;
}

const { Point } = ed25519;
type EdPoint = InstanceType<typeof Point>;

/**
 * Size of the cache of valid points. A FROST coordinator needs each signer's commitments twice: when it checks them,
 * and when it combines the partial signatures.
 */
const MAXIMUM_KNOWN = 512;
const known = new BoundedMap<string, EdPoint>(MAXIMUM_KNOWN);

function decoded(encoded: Uint8Array): EdPoint {
  return known.get(bytesToHex(encoded)) ?? Point.fromBytes(encoded);
}

export const nobleEdwards: Edwards = {
  isValid(encoded) {
    const name = bytesToHex(encoded);
    if (known.has(name)) return true;
    try {
      const point = Point.fromBytes(encoded);
      if (point.is0() || !point.isTorsionFree()) return false;
      known.set(name, point);
      return true;
    } catch {
      return false;
    }
  },
  multiplyBase: (scalar) => Point.BASE.multiply(scalar).toBytes(),
  multiply: (point, scalar) => decoded(point).multiply(scalar).toBytes(),
  combine(points, multiplied, scalars) {
    if (!multiplied.every(nobleEdwards.isValid)) throw new Error("a point is not in the prime-order subgroup");
    const sum = points.reduce((total, point) => total.add(decoded(point)), Point.ZERO);
    return sum.add(mulAddUnsafe(Point, multiplied.map(decoded), [...scalars])).toBytes();
  },
  verify: verifyEd25519,
  hash: (...parts) => sha512(concatBytes(...parts)),
};

let current: Edwards | (() => Edwards) = nobleEdwards;

/** The implementation in use. */
export function edwards(): Edwards {
  if (typeof current === "function") current = current();
  return current;
}

/** Replaces the implementation, usually with the native library. A factory function is called lazily, on first use. */
export function useEdwards(implementation: Edwards | (() => Edwards)): void {
  current = implementation;
}
