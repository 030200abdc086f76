/**
 * Conversion of points for the contracts: BLS12-381 as 256-bit words in the EIP-2537 encoding, P-256 as coordinates.
 */
import { bytesToHex } from "@noble/hashes/utils.js";
import { toBeHex } from "ethers";

import { BoundedMap } from "../base/collections/bounded-map.js";
import { concatBytes } from "../base/crypto/bytes.js";
import { g1ForLedger, g1FromEip2537, g2ForLedger, g2FromLedger } from "../base/crypto/points.js";
import type { BLS12381 } from "../../typechain-types/GroupKeys.js";
import type { TlsKeyStruct } from "../../typechain-types/ValidatorRegistry.js";
import { fromHex0x, toHex0x } from "../base/encoding/hex.js";

/** Validators convert the keys of each generation for every block, and the check of a point takes milliseconds. */
const publicKeys = new BoundedMap<string, Uint8Array>(128);

function words(bytes: Uint8Array): bigint[] {
  const hex = bytesToHex(bytes);
  return Array.from({ length: bytes.length / 32 }, (_, i) => BigInt(`0x${hex.slice(64 * i, 64 * i + 64)}`));
}

/** @param encoded 128 bytes. */
export function g1Struct(encoded: Uint8Array): BLS12381.G1PointStruct {
  const [xHi = 0n, xLo = 0n, yHi = 0n, yLo = 0n] = words(encoded);
  return { xHi, xLo, yHi, yLo };
}

/** @param encoded 256 bytes. */
export function g2Struct(encoded: Uint8Array): BLS12381.G2PointStruct {
  const [x0Hi = 0n, x0Lo = 0n, x1Hi = 0n, x1Lo = 0n, y0Hi = 0n, y0Lo = 0n, y1Hi = 0n, y1Lo = 0n] = words(encoded);
  return { x0Hi, x0Lo, x1Hi, x1Lo, y0Hi, y0Lo, y1Hi, y1Lo };
}

/** Converts a public key of 48 bytes. @throws CryptoError */
export function publicKeyStruct(compressed: Uint8Array): BLS12381.G1PointStruct {
  return g1Struct(g1ForLedger(compressed));
}

/** Converts a signature of 96 bytes. @throws CryptoError */
export function signatureStruct(compressed: Uint8Array): BLS12381.G2PointStruct {
  return g2Struct(g2ForLedger(compressed));
}

/**
 * A TLS key with its signature.
 * @param spki 91 bytes, which end with the coordinates, 32 bytes each
 * @param signature r | s, 64 bytes
 */
export function tlsKeyStruct(spki: Uint8Array, signature: Uint8Array): TlsKeyStruct {
  return {
    x: toHex0x(spki.subarray(-64, -32)),
    y: toHex0x(spki.subarray(-32)),
    r: toHex0x(signature.subarray(0, 32)),
    s: toHex0x(signature.subarray(32)),
  };
}

/** The 128 bytes of a point in an event. */
export function g1Bytes(point: { xHi: bigint; xLo: bigint; yHi: bigint; yLo: bigint }): Uint8Array {
  const { xHi, xLo, yHi, yLo } = point;
  return concatBytes(...[xHi, xLo, yHi, yLo].map((word) => fromHex0x(toBeHex(word, 32))));
}

/**
 * Converts a BLS key that a contract returns to its compressed form of 48 bytes, which verifiers take.
 * @throws CryptoError if it is not a point of the group
 * @example
 * ```ts
 * const { groupKeys } = contractsAt(addresses, provider);
 * blsPublicKey(await groupKeys.blsKey()).length; // => 48
 * ```
 */
export function blsPublicKey(point: { xHi: bigint; xLo: bigint; yHi: bigint; yLo: bigint }): Uint8Array {
  const bytes = g1Bytes(point);
  return publicKeys.remember(bytesToHex(bytes), () => g1FromEip2537(bytes).toBytes()).slice();
}

const G2_WORDS = ["x0Hi", "x0Lo", "x1Hi", "x1Lo", "y0Hi", "y0Lo", "y1Hi", "y1Lo"] as const;

/** The 96 bytes of a signature in an event. @throws CryptoError */
export function signatureBytes(point: Readonly<Record<string, bigint>>): Uint8Array {
  const words = G2_WORDS.map((name) => fromHex0x(toBeHex(point[name] ?? 0n, 32)));
  return g2FromLedger(concatBytes(...words));
}
