/**
 * The proof of RFC 9497, section 2.2, for one element of ristretto255: D = k * C for the k of the key B = k * G.
 *
 * Multiplications are those of `edwards()`, which are native where libsodium is installed; encodings and the hash to a
 * scalar are those of @noble/curves. An element stands for four points of edwards25519 that differ by a point of order
 * 4 or less. Four times any of them is one point of the prime-order subgroup, so that this point is multiplied, by a
 * quarter of the scalar.
 */
import { ed25519, ristretto255, ristretto255_hasher } from "@noble/curves/ed25519.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { bytesToNumberLE, concatBytes, toBytes } from "../../base/crypto/bytes.js";
import { edwards } from "../../base/crypto/edwards.js";
import { CryptoError } from "../../base/crypto/errors.js";

const { Point } = ristretto255;
const { Fn } = Point;
const BASE = ed25519.Point.BASE.toBytes();
const QUARTER = Fn.inv(4n);

const ascii = (text: string): Uint8Array => new TextEncoder().encode(text);
/** The context string of the verifiable mode. */
const CONTEXT = "OPRFV1-\u0001-ristretto255-SHA512";

/** An element other than the identity. */
export interface Element {
  /** RFC 9496, 32 bytes. */
  readonly encoded: Uint8Array;
  /** Four times the element, as a point of the prime-order subgroup of edwards25519, 32 bytes. */
  readonly fourfold: Uint8Array;
}

/**
 * Capacity of the two caches below, which store conversions between ristretto255 encodings and edwards25519 points. One
 * evaluation converts the same blinded input, partial results and public keys several times.
 */
const MAXIMUM_KNOWN = 256;
const decodedElements = new BoundedMap<string, Uint8Array>(MAXIMUM_KNOWN);
const encodedKeys = new BoundedMap<string, Uint8Array>(MAXIMUM_KNOWN);

function cached(
  known: BoundedMap<string, Uint8Array>,
  bytes: Uint8Array,
  convert: (bytes: Uint8Array) => Uint8Array,
): Uint8Array {
  return known.remember(bytesToHex(bytes), () => convert(bytes));
}

/**
 * Decodes a ristretto255 element.
 * @throws CryptoError `point` unless the bytes are the canonical encoding of an element other than the identity
 */
export function decodeElement(encoded: Uint8Array): Element {
  return { encoded, fourfold: cached(decodedElements, encoded, fourfoldOf) };
}

function fourfoldOf(encoded: Uint8Array): Uint8Array {
  let element: InstanceType<typeof Point> | undefined;
  try {
    element = Point.fromBytes(encoded);
  } catch {
    // An invalid encoding leaves `element` undefined, which is reported below.
  }
  if (element === undefined || element.is0()) {
    throw new CryptoError("point", "the blinded input is not an element of ristretto255");
  }
  // Read a private field, because the library has no public conversion to an Edwards point.
  const { ep: point } = element as unknown as { readonly ep: InstanceType<typeof ed25519.Point> };
  return point.double().double().toBytes();
}

/** A point of the prime-order subgroup of edwards25519 as an element, 32 bytes. */
export function encodeElement(point: Uint8Array): Uint8Array {
  return new Point(ed25519.Point.fromBytes(point)).toBytes();
}

/** The sum of scalars[i] * elements[i], encoded. All inputs are public. */
export function combineElements(elements: readonly Element[], scalars: readonly bigint[]): Uint8Array {
  const points = elements.map(({ fourfold }) => fourfold);
  return encodeElement(edwards().combine([], points, scalars.map(quarterOf)));
}

/**
 * Multiplies an element by a secret, and proves it.
 * @param key secret * G on edwards25519. @param nonce a secret scalar above 0 that is used once
 * @returns the product, 32 bytes, and the proof, 64 bytes
 */
export function multiplyAndProve(
  secret: bigint,
  key: Uint8Array,
  given: Element,
  nonce: bigint,
): { readonly element: Uint8Array; readonly proof: Uint8Array } {
  const { multiply, multiplyBase } = edwards();
  const [encodedKey, product] = [cached(encodedKeys, key, encodeElement), multiply(given.fourfold, quarterOf(secret))];
  const element = encodeElement(product);
  const weight = compositeWeight(encodedKey, given.encoded, element);
  const m = multiply(given.fourfold, quarterOf(weight));
  const challenge = challengeOf(encodedKey, [m, multiply(product, weight), multiplyBase(nonce), multiply(m, nonce)]);
  const response = Fn.sub(nonce, Fn.mul(challenge, secret));
  return { element, proof: concatBytes(Fn.toBytes(challenge), Fn.toBytes(response)) };
}

/**
 * Whether `product` is `given` times the secret of `key`.
 * @param key a point of the prime-order subgroup of edwards25519
 */
export function isProven(key: Uint8Array, given: Element, product: Element, proof: Uint8Array): boolean {
  const { combine, multiply } = edwards();
  const scalars = [bytesToNumberLE(proof.subarray(32)), bytesToNumberLE(proof.subarray(0, 32))];
  if (proof.length !== 64 || !scalars.every((scalar) => Fn.isValid(scalar))) return false;
  const encodedKey = cached(encodedKeys, key, encodeElement);
  const weight = quarterOf(compositeWeight(encodedKey, given.encoded, product.encoded));
  const composites = [multiply(given.fourfold, weight), multiply(product.fourfold, weight)];
  const announced = [combine([], [BASE, key], scalars), combine([], composites, scalars)];
  return challengeOf(encodedKey, [...composites, ...announced]) === scalars[1];
}

function quarterOf(scalar: bigint): bigint {
  return Fn.mul(scalar, QUARTER);
}

/** Computes the scalar d_0 of `ComputeComposites` (RFC 9497, section 2.2). */
function compositeWeight(key: Uint8Array, given: Uint8Array, product: Uint8Array): bigint {
  const seed = edwards().hash(prefixed(key), prefixed(ascii(`Seed-${CONTEXT}`)));
  return hashToScalar(prefixed(seed), toBytes(0, 2), prefixed(given), prefixed(product), ascii("Composite"));
}

/**
 * Computes the proof's Fiat-Shamir challenge.
 * @param points M, Z, t2 and t3 on edwards25519
 */
function challengeOf(key: Uint8Array, points: readonly Uint8Array[]): bigint {
  return hashToScalar(...[key, ...points.map(encodeElement)].map(prefixed), ascii("Challenge"));
}

function prefixed(bytes: Uint8Array): Uint8Array {
  return concatBytes(toBytes(bytes.length, 2), bytes);
}

function hashToScalar(...parts: readonly Uint8Array[]): bigint {
  return ristretto255_hasher.hashToScalar(concatBytes(...parts), { DST: ascii(`HashToScalar-${CONTEXT}`) });
}
