/**
 * edwards25519 by libsodium, for FROST on Node. Importing this module enables it if the package `sodium-native` is
 * installed; otherwise FROST runs in JavaScript. The package is an optional dependency, with binaries for common
 * platforms only.
 */
import { createHash } from "node:crypto";
import { createRequire } from "node:module";

import { type Edwards, nobleEdwards, useEdwards } from "../crypto/edwards.js";

/**
 * The functions of `sodium-native` that are used here; each writes to its first argument and throws if libsodium
 * returns -1.
 */
interface Sodium {
  crypto_core_ed25519_is_valid_point(point: Uint8Array): boolean;
  crypto_core_ed25519_add(sum: Uint8Array, first: Uint8Array, second: Uint8Array): void;
  crypto_scalarmult_ed25519_base_noclamp(product: Uint8Array, scalar: Uint8Array): void;
  crypto_scalarmult_ed25519_noclamp(product: Uint8Array, scalar: Uint8Array, point: Uint8Array): void;
  crypto_sign_seed_keypair(publicKey: Uint8Array, keyPair: Uint8Array, seed: Uint8Array): void;
  crypto_sign_verify_detached(signature: Uint8Array, message: Uint8Array, key: Uint8Array): boolean;
}

const BYTES = 32;

/** 32 bytes, little-endian. */
function encodeScalar(scalar: bigint): Uint8Array {
  const bytes = new Uint8Array(BYTES);
  const view = new DataView(bytes.buffer);
  for (let offset = 0, rest = scalar; offset < BYTES; offset += 8, rest >>= 64n) {
    view.setBigUint64(offset, rest & 0xffff_ffff_ffff_ffffn, true);
  }
  return bytes;
}

function edwardsBy(sodium: Sodium): Edwards {
  return {
    isValid: (point) => point.length === BYTES && sodium.crypto_core_ed25519_is_valid_point(point),
    multiplyBase(scalar) {
      const secret = encodeScalar(scalar);
      const product = new Uint8Array(BYTES);
      sodium.crypto_scalarmult_ed25519_base_noclamp(product, secret);
      secret.fill(0);
      return product;
    },
    multiply(point, scalar) {
      const secret = encodeScalar(scalar);
      const product = new Uint8Array(BYTES);
      sodium.crypto_scalarmult_ed25519_noclamp(product, secret, point);
      secret.fill(0);
      return product;
    },
    combine(points, multiplied, scalars) {
      // Starts with the identity if there is no point.
      const [first = Uint8Array.of(1, ...new Uint8Array(BYTES - 1)), ...others] = points;
      // Not `slice`, which returns a view of the same memory for a Buffer.
      const sum = Uint8Array.from(first);
      const term = new Uint8Array(BYTES);
      for (const point of others) sodium.crypto_core_ed25519_add(sum, sum, point);
      for (const [i, point] of multiplied.entries()) {
        const scalar = scalars[i] as bigint;
        // The library refuses to return the identity.
        if (scalar === 0n) continue;
        sodium.crypto_scalarmult_ed25519_noclamp(term, encodeScalar(scalar), point);
        sodium.crypto_core_ed25519_add(sum, sum, term);
      }
      return sum;
    },
    verify: (key, message, signature) =>
      signature.length === 2 * BYTES && sodium.crypto_sign_verify_detached(signature, message, key),
    hash(...parts) {
      const hash = createHash("sha512");
      for (const part of parts) hash.update(part);
      return hash.digest();
    },
    publicKeyOf(privateKey) {
      const [publicKey, keyPair] = [new Uint8Array(BYTES), new Uint8Array(2 * BYTES)];
      sodium.crypto_sign_seed_keypair(publicKey, keyPair, privateKey);
      keyPair.fill(0);
      return publicKey;
    },
  };
}

let loaded: Edwards | undefined;

/** Returns undefined if the package is not installed or has no binary for this platform. */
export function loadSodiumEdwards(): Edwards | undefined {
  try {
    return (loaded ??= edwardsBy(createRequire(import.meta.url)("sodium-native") as Sodium));
  } catch {
    return undefined;
  }
}

// Loading takes tens of milliseconds, and most commands never need it.
useEdwards(() => loadSodiumEdwards() ?? nobleEdwards);
