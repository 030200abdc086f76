/**
 * The verifiable oblivious pseudo-random function of RFC 9497 (ristretto255-SHA512) with a secret key in shares. Each
 * custodian evaluates the blinded input with its share and proves it; the results of t shares (the threshold) are
 * interpolated to that of an ordinary key.
 *
 * Shares are scalars of edwards25519, whose prime-order subgroup has the order of ristretto255, so that its
 * verification keys serve here too. Inputs are blinded and finalised by @noble/curves. A seat here is the number of one
 * share; a custodian may hold several.
 */
import { ristretto255, ristretto255_oprf } from "@noble/curves/ed25519.js";

import { TAG } from "../../base/statements/tags.js";
import { type Randomness, bytesToNumberLE, equalBytes } from "../../base/crypto/bytes.js";
import { edwards } from "../../base/crypto/edwards.js";
import { CryptoError } from "../../base/crypto/errors.js";
import { decodeNonzeroShare, ed, modulo } from "../../base/crypto/group.js";
import { lagrangeAtZero } from "../../base/crypto/lagrange.js";
import { combineElements, decodeElement, isProven, multiplyAndProve } from "./ristretto-proof.js";

const { Point } = ristretto255;
const { voprf, oprf } = ristretto255_oprf;
const NONCE = new TextEncoder().encode(TAG.evaluationNonce);

/** A client's input, with the blinding factor that it needs to compute the output. */
export interface BlindedInput {
  readonly input: Uint8Array;
  /** Secret scalar, 32 bytes. */
  readonly blind: Uint8Array;
  /** The blinded input, 32 bytes. It is sent to the custodians, and reveals nothing about the input. */
  readonly element: Uint8Array;
}

/** One share's evaluation of a blinded input, with the proof that it is right. */
export interface PartialEvaluation {
  /** 32 bytes. */
  readonly element: Uint8Array;
  /** 64 bytes. */
  readonly proof: Uint8Array;
}

/**
 * A public key or verification key of edwards25519 as an element of ristretto255, 32 bytes.
 * @throws CryptoError `point`
 */
export function ristrettoKey(key: Uint8Array): Uint8Array {
  return new Point(ed.decode(key)).toBytes();
}

export function blindInput(input: Uint8Array, random: Randomness): BlindedInput {
  const { blind, blinded } = voprf.blind(input, (length = 32) => random(length));
  return { input, blind, element: blinded };
}

/** @throws CryptoError `point` unless the bytes are the canonical encoding of an element other than the identity */
export function expectElement(element: Uint8Array): void {
  decodeElement(element);
}

/**
 * Evaluates a blinded input with one share.
 * @param share 32 bytes, big-endian. @param verificationKey share * B on edwards25519, 32 bytes
 * @throws CryptoError `point` if `element` is not valid, before the share is used; `scalar` for a share of zero
 */
export function evaluateByShare(
  share: Uint8Array,
  verificationKey: Uint8Array,
  element: Uint8Array,
  random: Randomness,
): PartialEvaluation {
  const given = decodeElement(element);
  // Hash the share and the element into the nonce, so that a broken random source alone does not reveal the share.
  const nonce = modulo(bytesToNumberLE(edwards().hash(NONCE, random(32), share, element)), ed.order);
  return multiplyAndProve(decodeNonzeroShare(ed, share), verificationKey, given, nonce);
}

/** Whether a part is right. @param verificationKey share * B on edwards25519, 32 bytes */
export function verifyEvaluation(
  verificationKey: Uint8Array,
  { element }: Pick<BlindedInput, "element">,
  partial: PartialEvaluation,
): boolean {
  if (!edwards().isValid(verificationKey)) return false;
  try {
    return isProven(verificationKey, decodeElement(element), decodeElement(partial.element), partial.proof);
  } catch (error) {
    if (error instanceof CryptoError) return false;
    throw error;
  }
}

/**
 * Whether the verification keys of t shares belong to a public key. With forged ones, proofs are worthless: the forger
 * knows the shares and can compute the output.
 * @param verificationKeys by seat
 */
export function belongTo(publicKey: Uint8Array, verificationKeys: ReadonlyMap<number, Uint8Array>): boolean {
  const { combine, isValid } = edwards();
  const points = [...verificationKeys.values()];
  const lambdas = lagrangeAtZero([...verificationKeys.keys()], ed.order);
  return points.every(isValid) && equalBytes(combine([], points, lambdas), publicKey);
}

/**
 * The output for an input, 64 bytes, from the verified parts of t shares, by seat.
 * @throws CryptoError `point` or `seats`
 */
export function combineEvaluations(
  { input, blind }: BlindedInput,
  partials: ReadonlyMap<number, PartialEvaluation>,
): Uint8Array {
  const lambdas = lagrangeAtZero([...partials.keys()], ed.order);
  const points = [...partials.values()].map(({ element }) => decodeElement(element));
  // The base mode's `finalize` works here too: the modes of RFC 9497 differ in hashing to the group, not in this step.
  return oprf.finalize(input, blind, combineElements(points, lambdas));
}
