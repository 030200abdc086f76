/**
 * The interface to the native code that threshold ECDSA needs, implemented in `src/base/runtime/ecdsa-engine.ts`. There
 * is no portable implementation: JavaScript's big integers are not constant-time, so no secret is ever a `bigint`.
 */
import { TAG } from "../../statements/tags.js";
import type { CurveName } from "./types.js";

/** Constant-time arithmetic modulo a prime. Elements are 32 bytes, big-endian, below the prime. */
export interface Field {
  /** Reduces a number of up to 64 bytes. */
  reduce(number: Uint8Array): Uint8Array;
  add(a: Uint8Array, b: Uint8Array): Uint8Array;
  subtract(a: Uint8Array, b: Uint8Array): Uint8Array;
  multiply(a: Uint8Array, b: Uint8Array): Uint8Array;
  /** Returns zero for zero. */
  invert(a: Uint8Array): Uint8Array;
}

/** The operations needed to coordinate a signature or a key sharing. Points are 65 bytes (SEC 1, uncompressed). */
export interface PublicEngine {
  sha256(data: Uint8Array): Uint8Array;
  shake256(data: Uint8Array, length: number): Uint8Array;
  /** Encrypts with AES-256-GCM and an all-zero nonce, so each key must be used only once. */
  seal(key: Uint8Array, plain: Uint8Array): Uint8Array;
  /** Returns undefined if the tag is wrong. */
  unseal(key: Uint8Array, sealed: Uint8Array): Uint8Array | undefined;
  /** scalar * G in constant time, for a scalar other than zero. */
  multiplyBase(curve: CurveName, scalar: Uint8Array): Uint8Array;
  /** The x-coordinate of scalar * point in constant time, for a valid point and a scalar other than zero. */
  multiplyToX(curve: CurveName, point: Uint8Array, scalar: Uint8Array): Uint8Array;
  /** Verifies ECDSA with SHA-256; `signature` is r | s. Returns false for an invalid key. */
  verify(curve: CurveName, publicKey: Uint8Array, message: Uint8Array, signature: Uint8Array): boolean;
}

/** The operations needed by a member, which computes with secret shares. */
export interface Engine extends PublicEngine {
  scalars(curve: CurveName): Field;
  coordinates(curve: CurveName): Field;
  /** Signs with ECDSA, P-256 and SHA-256; returns r | s. */
  sign(secret: Uint8Array, message: Uint8Array): Uint8Array;
  /** Overwrites the last scalars that native code has kept. */
  wipe(): void;
}

const PREFIX = new TextEncoder().encode(TAG.thresholdEcdsa);

/** The first byte after the tag, which separates the uses of the hash functions. */
const PURPOSES = {
  termKey: 1,
  seed: 2,
  keyOrder: 3,
  nonceOrder: 4,
  seal: 5,
  dealing: 6,
  context: 7,
  shift: 8,
  masks: 9,
  testimony: 10,
  account: 11,
  proof: 12,
  opening: 13,
  weights: 14,
} as const;
type Purpose = keyof typeof PURPOSES;

/** Joins the tag, the purpose and the items, each after its length in four bytes. A number is an item of one byte. */
function framed(purpose: Purpose, items: readonly (Uint8Array | number)[]): Uint8Array {
  let length = PREFIX.length + 1;
  for (const item of items) length += 4 + (typeof item === "number" ? 1 : item.length);
  const bytes = new Uint8Array(length);
  bytes.set(PREFIX);
  let at = PREFIX.length;
  bytes[at++] = PURPOSES[purpose];
  for (const item of items) {
    const size = typeof item === "number" ? 1 : item.length;
    for (let shift = 24; shift >= 0; shift -= 8) bytes[at++] = size >>> shift;
    if (typeof item === "number") bytes[at] = item;
    else bytes.set(item, at);
    at += size;
  }
  return bytes;
}

export function hash(engine: PublicEngine, purpose: Purpose, ...items: readonly (Uint8Array | number)[]): Uint8Array {
  const input = framed(purpose, items);
  const digest = engine.sha256(input);
  input.fill(0);
  return digest;
}

/** Bytes that are reduced to one scalar, with a bias below 2^-128. */
export const WIDE_BYTES = 48;

/** Derives `count` numbers of `WIDE_BYTES` with SHAKE256. A smaller count gives a prefix of the same sequence. */
export function expand(
  engine: PublicEngine,
  purpose: Purpose,
  count: number,
  ...items: readonly Uint8Array[]
): Uint8Array[] {
  const input = framed(purpose, items);
  const stream = engine.shake256(input, count * WIDE_BYTES);
  input.fill(0);
  return Array.from({ length: count }, (_, i) => stream.subarray(i * WIDE_BYTES, (i + 1) * WIDE_BYTES));
}

export function wipe(...secrets: readonly Uint8Array[]): void {
  for (const secret of secrets) secret.fill(0);
}
