/** Integers and byte strings: big-endian with fixed width, as on the ledger. */
import { bytesToNumberBE, bytesToNumberLE, numberToBytesBE } from "@noble/curves/utils.js";
import { concatBytes } from "@noble/hashes/utils.js";

import { CryptoError } from "./errors.js";

export { bytesToNumberBE, bytesToNumberLE, concatBytes };

/** A source of random bytes: the system's in production, a seeded one for reproducible runs. */
export type Randomness = (length: number) => Uint8Array;

/** @throws CryptoError `length` */
export function expectLength(bytes: Uint8Array, length: number, what: string): void {
  if (!(bytes instanceof Uint8Array) || bytes.length !== length) {
    const given = bytes instanceof Uint8Array ? `${bytes.length} bytes` : typeof bytes;
    throw new CryptoError("length", `${what} must have ${length} bytes, not ${given}`);
  }
}

/** Encodes `width` bytes, big-endian. @throws CryptoError `scalar` if `value` is negative or does not fit */
export function toBytes(value: bigint | number, width: number): Uint8Array {
  const integer = BigInt(value);
  if (integer < 0n || integer >> BigInt(8 * width) !== 0n) {
    throw new CryptoError("scalar", `${integer} does not fit into ${width} bytes`);
  }
  return numberToBytesBE(integer, width);
}

/** Compares byte strings in a time that depends only on their lengths. */
export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  let difference = 0;
  // Use an index loop: `entries()` is ten times slower, and this function runs on all decoded data.
  for (let i = 0; i < a.length; i++) difference |= (a[i] as number) ^ (b[i] as number);
  return difference === 0;
}

/**
 * Bytewise lexicographic order, as in RFC 8949, section 4.2.1. Its time depends on the content.
 * @example
 * ```ts
 * [Uint8Array.of(2), Uint8Array.of(1)].sort(compareBytes)[0]; // => Uint8Array.of(1)
 * ```
 */
export function compareBytes(a: Uint8Array, b: Uint8Array): number {
  for (let i = 0; i < Math.min(a.length, b.length); i++) {
    const difference = (a[i] as number) - (b[i] as number);
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}

/** Splits `bytes` into pieces of `size` bytes. The length must be a multiple of `size`. */
export function chunks(bytes: Uint8Array, size: number): Uint8Array[] {
  if (bytes.length % size !== 0) {
    throw new CryptoError("length", `${bytes.length} bytes cannot be divided into pieces of ${size}`);
  }
  return Array.from({ length: bytes.length / size }, (_, i) => bytes.slice(i * size, (i + 1) * size));
}
