/** Key derivation with node:crypto: HKDF, HMAC and hashes, and the fixed-width integers of their inputs. */
import { type Hmac, createHash, createHmac, hkdfSync } from "node:crypto";

import { SwarmkeepError } from "./errors.js";

const HASH = 32;

/** Big-endian, 8 bytes. @throws RangeError */
export function u64(value: number | bigint): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(BigInt(value));
  return bytes;
}

/** Big-endian, 2 bytes. @throws RangeError */
export function u16(value: number): Buffer {
  const bytes = Buffer.alloc(2);
  bytes.writeUInt16BE(value);
  return bytes;
}

export function sha256(...parts: readonly (Uint8Array | string)[]): Buffer {
  const hash = createHash("sha256");
  for (const part of parts) hash.update(part);
  return hash.digest();
}

export function hmac(key: Uint8Array, ...parts: readonly (Uint8Array | string)[]): Buffer {
  const mac: Hmac = createHmac("sha256", key);
  for (const part of parts) mac.update(part);
  return mac.digest();
}

/**
 * First step of HKDF-SHA-256 (RFC 5869, section 2.2), for several keys from one input. The caller erases the result.
 */
export function hkdfExtract(key: Uint8Array, salt: Uint8Array): Buffer {
  return hmac(salt, key);
}

/** Second step of HKDF-SHA-256 (section 2.3) for 32 bytes. The caller erases the result. */
export function hkdfExpand(extracted: Uint8Array, info: Uint8Array): Buffer {
  return hmac(extracted, info, Uint8Array.of(1));
}

/** HKDF-SHA-256 (RFC 5869); without a salt, as many zero bytes as the hash has. The caller erases the result. */
export function hkdf(key: Uint8Array, salt: Uint8Array | undefined, info: Uint8Array, length: number): Uint8Array {
  if (length !== HASH) return new Uint8Array(hkdfSync("sha256", key, salt ?? new Uint8Array(), info, length));
  // Node's function takes twice as long for one block as its HMAC does for both steps.
  const extracted = hkdfExtract(key, salt ?? new Uint8Array(HASH));
  try {
    const expanded = hkdfExpand(extracted, info);
    return new Uint8Array(expanded.buffer, expanded.byteOffset, HASH);
  } finally {
    wipe(extracted);
  }
}

/**
 * Returns a plain Uint8Array over the same memory. The CBOR decoder copies from a Uint8Array, but returns views into a
 * Buffer.
 */
export function plainView({ buffer, byteOffset, length }: Uint8Array): Uint8Array {
  return new Uint8Array(buffer, byteOffset, length);
}

export function wipe(...secrets: readonly (Uint8Array | undefined)[]): void {
  for (const secret of secrets) secret?.fill(0);
}

/** Returns a key unless `wipe` has zeroed it: anyone could open what it protects. @throws SwarmkeepError `key-erased` */
export function unerased(key: Uint8Array): Uint8Array {
  if (key.reduce((bits, byte) => bits | byte, 0) !== 0) return key;
  throw new SwarmkeepError("a key was used after it was erased", {
    kind: "usage",
    code: "key-erased",
    advice: "Wait for all work with a key before closing it, and read a sealed stream to its end inside the callback.",
  });
}
