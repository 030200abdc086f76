/** Converts public keys of X25519 (RFC 7748) to edwards25519, where their order can be checked. */
import { ed25519 } from "@noble/curves/ed25519.js";

import { bytesToNumberLE, expectLength } from "./bytes.js";
import { edwards } from "./edwards.js";
import { CryptoError } from "./errors.js";

const { Fp } = ed25519.Point;

/**
 * Converts a u-coordinate of Curve25519 to the point of edwards25519 with an even x, 32 bytes (RFC 7748, section 4.1).
 * @throws CryptoError `length`; `point` unless it is canonical and belongs to the prime-order subgroup
 */
export function edwardsPoint(u: Uint8Array): Uint8Array {
  expectLength(u, 32, "an X25519 public key");
  const value = bytesToNumberLE(u);
  // The conversion y = (u - 1) / (u + 1) is undefined for u = p - 1, and larger values are not canonical.
  if (value < Fp.ORDER - 1n) {
    const point = Fp.toBytes(Fp.div(Fp.sub(value, 1n), Fp.add(value, 1n)));
    if (edwards().isValid(point)) return point;
  }
  throw new CryptoError("point", "the X25519 public key is not in the prime-order subgroup of Curve25519");
}

/** Whether some private key has exactly this public key. */
export function isX25519PublicKey(u: Uint8Array): boolean {
  try {
    edwardsPoint(u);
    return true;
  } catch {
    return false;
  }
}
