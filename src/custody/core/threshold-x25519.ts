/**
 * X25519 (RFC 7748) with a secret key in shares. Each custodian multiplies the peer's point by its share, and the
 * results of t shares (the threshold) are interpolated to the shared secret, which equals that of an ordinary X25519
 * key.
 *
 * Shares are scalars of edwards25519, where points can be added. The peer's u-coordinate belongs to two points P and
 * -P; either gives the same u-coordinate in the end. A point outside the prime-order subgroup would reveal a share
 * modulo 8, and one on the twist more, so both are refused before a share is used. A seat here is the number of one
 * share; a custodian may hold several.
 */
import { ed25519 } from "@noble/curves/ed25519.js";

import { TAG } from "../../base/statements/tags.js";
import { type Randomness, bytesToNumberLE, concatBytes, equalBytes, toBytes } from "../../base/crypto/bytes.js";
import { edwards } from "../../base/crypto/edwards.js";
import { CryptoError } from "../../base/crypto/errors.js";
import { decodeNonzeroShare, ed, modulo, randomScalar } from "../../base/crypto/group.js";
import { lagrangeAtZero } from "../../base/crypto/lagrange.js";
import { edwardsPoint } from "../../base/crypto/x25519.js";

const BASE = ed25519.Point.BASE.toBytes();
const IDENTITY = ed25519.Point.ZERO.toBytes();
const [PROOF, NONCE] = [TAG.sharedSecretProof, TAG.sharedSecretNonce].map((tag) => new TextEncoder().encode(tag)) as [
  Uint8Array,
  Uint8Array,
];

/** One share's part of a shared secret, with the proof that it is right (Chaum and Pedersen 1992). */
export interface PartialSecret {
  /** share * P, 32 bytes (RFC 8032). */
  readonly point: Uint8Array;
  /** Scalars of 32 bytes, little-endian. */
  readonly challenge: Uint8Array;
  readonly response: Uint8Array;
}

/** The u-coordinate of a point of edwards25519: a public key or a shared secret of X25519, 32 bytes. */
export function montgomeryCoordinate(point: Uint8Array): Uint8Array {
  return ed25519.utils.toMontgomery(point);
}

/**
 * Multiplies a peer's point by a share.
 * @param share 32 bytes, big-endian. @param peer from `edwardsPoint`
 * @throws CryptoError `point` if `peer` is not in the prime-order subgroup; `scalar` for a share of zero
 */
export function multiplyByShare(share: Uint8Array, peer: Uint8Array, random: Randomness): PartialSecret {
  const { hash, isValid, multiply, multiplyBase } = edwards();
  if (!isValid(peer)) throw new CryptoError("point", "the peer's point is not in the prime-order subgroup");
  const secret = decodeNonzeroShare(ed, share);
  const point = multiply(peer, secret);
  // Hash the share and the point into the nonce, so that a broken random source alone does not reveal the share.
  const nonce = modulo(bytesToNumberLE(hash(NONCE, random(32), share, peer)), ed.order);
  const announced = [multiplyBase(nonce), multiply(peer, nonce)];
  const challenge = challengeOf([multiplyBase(secret), peer, point, ...announced]);
  return {
    point,
    challenge: littleEndian(challenge),
    response: littleEndian((nonce + challenge * secret) % ed.order),
  };
}

/** Whether a part is right. @param verificationKey share * B, 32 bytes */
export function verifyPartialSecret(verificationKey: Uint8Array, peer: Uint8Array, partial: PartialSecret): boolean {
  const [challenge, response] = [bytesToNumberLE(partial.challenge), bytesToNumberLE(partial.response)];
  const { combine, isValid } = edwards();
  if (challenge >= ed.order || response >= ed.order || ![verificationKey, peer, partial.point].every(isValid))
    return false;
  const scalars = [response, modulo(-challenge, ed.order)];
  const announced = [combine([], [BASE, verificationKey], scalars), combine([], [peer, partial.point], scalars)];
  return challengeOf([verificationKey, peer, partial.point, ...announced]) === challenge;
}

/**
 * Interpolates the shared secret from the parts of t shares, by seat, 32 bytes. It is right only if each part has passed
 * `verifyPartialSecret`.
 * @returns undefined if a part is not a point of the subgroup
 */
export function combineSecret(partials: ReadonlyMap<number, PartialSecret>): Uint8Array | undefined {
  const { combine, isValid } = edwards();
  const points = [...partials.values()].map(({ point }) => point);
  const lambdas = lagrangeAtZero([...partials.keys()], ed.order);
  if (!points.every(isValid)) return undefined;
  const sum = combine([], points, lambdas);
  // The sum of wrong parts can be the identity, which has no u-coordinate.
  return equalBytes(sum, IDENTITY) ? undefined : montgomeryCoordinate(sum);
}

/**
 * Blinds a peer's point. Without this, a coordinator that collects t partial results would learn the shared secret.
 * @returns an X25519 public key to use instead, and a function that converts its shared secret into the real one
 */
export function blindPeer(
  peer: Uint8Array,
  random: Randomness,
): { readonly blinded: Uint8Array; readonly unblind: (secret: Uint8Array) => Uint8Array } {
  const { multiply } = edwards();
  const blind = randomScalar(ed, random);
  return {
    blinded: montgomeryCoordinate(multiply(peer, blind)),
    unblind: (secret) => montgomeryCoordinate(multiply(edwardsPoint(secret), ed25519.Point.Fn.inv(blind))),
  };
}

function challengeOf(points: readonly Uint8Array[]): bigint {
  return modulo(bytesToNumberLE(edwards().hash(PROOF, concatBytes(...points))), ed.order);
}

function littleEndian(value: bigint): Uint8Array {
  return toBytes(value, 32).reverse();
}
