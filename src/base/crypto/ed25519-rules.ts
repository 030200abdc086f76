/**
 * The rules for Ed25519 that all implementations here share. RFC 8032 does not define whether keys of small order are
 * valid and whether the cofactor is cleared, so verifiers could disagree about a crafted signature. Here the key and
 * R must be canonical and not of small order, and the equation is compared exactly (no cofactor), as in libsodium.
 */
import { ED25519_TORSION_SUBGROUP, ed25519 } from "@noble/curves/ed25519.js";
import { bytesToNumberLE } from "@noble/curves/utils.js";
import { sha512 } from "@noble/hashes/sha2.js";
import { bytesToHex, concatBytes } from "@noble/hashes/utils.js";

import { equalBytes } from "./bytes.js";

const { Point } = ed25519;
const FIELD_PRIME = Point.Fp.ORDER;
const Y_BITS = (1n << 255n) - 1n;

/** y of the points whose order divides 8, little-endian hex without the sign of x. */
const SMALL_ORDER_Y: ReadonlySet<string> = new Set(
  ED25519_TORSION_SUBGROUP.map((encoded) => bytesToHex(Point.fromHex(encoded, true).toBytes().map(withoutSign))),
);

function withoutSign(byte: number, position: number): number {
  return position === 31 ? byte & 0x7f : byte;
}

/** Whether a key or R is canonical and not of small order. Whether it is on the curve is checked when it is decoded. */
export function isUsableEd25519Point(point: Uint8Array): boolean {
  return (
    point.length === 32 &&
    (bytesToNumberLE(point) & Y_BITS) < FIELD_PRIME &&
    !SMALL_ORDER_Y.has(bytesToHex(point.map(withoutSign)))
  );
}

/** Whether a signature has 64 bytes and a usable R. OpenSSL does not check R. */
export function isUsableEd25519Signature(signature: Uint8Array): boolean {
  return signature.length === 64 && isUsableEd25519Point(signature.subarray(0, 32));
}

function decodedKey(key: Uint8Array): InstanceType<typeof Point> | undefined {
  try {
    return isUsableEd25519Point(key) ? Point.fromBytes(key) : undefined;
  } catch {
    return undefined;
  }
}

/** RFC 8032, section 5.1.7, with the exact comparison s*B = R + k*A. */
export function verifyEd25519(key: Uint8Array, message: Uint8Array, signature: Uint8Array): boolean {
  const point = decodedKey(key);
  if (point === undefined || !isUsableEd25519Signature(signature)) return false;
  const s = bytesToNumberLE(signature.subarray(32));
  if (s >= Point.Fn.ORDER) return false;
  const r = signature.subarray(0, 32);
  const k = Point.Fn.create(bytesToNumberLE(sha512(concatBytes(r, key, message))));
  const expected = Point.BASE.multiplyUnsafe(s).subtract(point.multiplyUnsafe(k));
  return equalBytes(expected.toBytes(), r);
}
