/**
 * Blind issuance of a credential (`credential.ts`) by t members in one round, after Coconut (Sonnino et al., NDSS 2019).
 *
 *     request  M = w H + o g2,  h = hash(M, claim),  P = w h + p g2,  and a proof that both contain the same w
 *     part     (x_j + claim y_j) h + z_j P,  and z_j g2
 *
 * h depends on M and the claim, so that one h is never signed with two sets of attributes: the difference of two such
 * signatures would let their holder make a credential for any claim.
 */
import { DST, TAG } from "../../../base/statements/tags.js";
import { answer, hashToG2 } from "../../../base/crypto/bls.js";
import { type Randomness, chunks, concatBytes, expectLength } from "../../../base/crypto/bytes.js";
import {
  type Credential,
  type CredentialKey,
  G2_BASE,
  type Triple,
  claimKey,
  hashToScalar,
  isPairingOne,
} from "./credential.js";
import { CryptoError } from "../../../base/crypto/errors.js";
import { type G2Point, decodeScalar, encodeScalar, g1, modulo, randomScalar } from "../../../base/crypto/group.js";
import { lagrangeAtZero } from "../../../base/crypto/lagrange.js";
import { g2, g2ToEip2537 } from "../../../base/crypto/points.js";

/** M | P, compressed, the challenge and three responses. */
export const BLINDED_LENGTH = 2 * 96 + 4 * 32;
/** The blinded signature | z_j g2, compressed. */
export const CREDENTIAL_PART_LENGTH = 2 * 96;

/** A request, and the secrets that its holder keeps until the parts have arrived. */
export interface Blinding {
  /** The blinded request that is sent to the members. */
  readonly request: Uint8Array;
  readonly claim: bigint;
  readonly h: G2Point;
  readonly blinded: G2Point;
  readonly secret: bigint;
  readonly mask: bigint;
}

export interface CredentialPart {
  readonly seat: number;
  readonly part: Uint8Array;
}

let secondBase: G2Point | undefined;

/**
 * Returns H, a second generator whose discrete logarithm nobody knows. It is computed lazily, since most programs never
 * need it.
 */
function commitmentBase(): G2Point {
  return (secondBase ??= hashToG2(new Uint8Array(), DST.credential));
}

function baseOf(commitment: G2Point, claim: bigint): G2Point {
  return hashToG2(concatBytes(g2ToEip2537(commitment), encodeScalar(claim)), DST.credential);
}

function challengeOf(claim: bigint, points: readonly G2Point[]): bigint {
  return hashToScalar(TAG.credentialBlinding, encodeScalar(claim), ...points.map(g2ToEip2537));
}

/** Draws the secret of a new credential, and hides it in a request. */
export function blind(claim: bigint, random: Randomness): Blinding {
  const draw = (): bigint => randomScalar(g1, random);
  const hide = (base: G2Point, value: bigint, by: bigint): G2Point => base.multiply(value).add(G2_BASE.multiply(by));
  const [secret, opening, mask, k, l, m] = [draw(), draw(), draw(), draw(), draw(), draw()];
  const commitment = hide(commitmentBase(), secret, opening);
  const h = baseOf(commitment, claim);
  const blinded = hide(h, secret, mask);
  const c = challengeOf(claim, [commitment, blinded, hide(commitmentBase(), k, l), hide(h, k, m)]);
  const scalars = [c, k - c * secret, l - c * opening, m - c * mask].map((value) => modulo(value, g1.order));
  const request = concatBytes(g2.encode(commitment), g2.encode(blinded), ...scalars.map(encodeScalar));
  return { request, claim, h, blinded, secret, mask };
}

/** A member's shares of x, y and z. */
export class CredentialShares {
  readonly #shares: Triple<bigint>;
  #z2: Uint8Array | undefined;

  constructor(shares: Triple<bigint>) {
    this.#shares = shares;
  }

  /**
   * Returns this member's part. The caller has checked that the claim is true for the sender of the request.
   * @throws CryptoError `length`, `point`, `scalar` or `proof`
   */
  sign(claim: bigint, request: Uint8Array): Uint8Array {
    expectLength(request, BLINDED_LENGTH, "a blinded request");
    const [commitment, blinded] = chunks(request.subarray(0, 192), 96).map(g2.decode) as [G2Point, G2Point];
    const scalars = chunks(request.subarray(192), 32).map((word) => decodeScalar(g1, word));
    const [c = 0n, ofSecret = 0n, ofOpening = 0n, ofMask = 0n] = scalars;
    const h = baseOf(commitment, claim);
    const first = g2.weightedSum([commitmentBase(), G2_BASE, commitment], [ofSecret, ofOpening, c]);
    const second = g2.weightedSum([h, G2_BASE, blinded], [ofSecret, ofMask, c]);
    if (challengeOf(claim, [commitment, blinded, first, second]) !== c) {
      throw new CryptoError("proof", "the proof of the blinded request is invalid for this claim");
    }
    const [x, y, z] = this.#shares;
    const signature = h.multiply((x + claim * y) % g1.order).add(blinded.multiply(z));
    return concatBytes(g2.encode(signature), (this.#z2 ??= g2.encode(G2_BASE.multiply(z))));
  }
}

type Signed = readonly [signature: G2Point, z2: G2Point];

function decodePart(part: Uint8Array): Signed {
  expectLength(part, CREDENTIAL_PART_LENGTH, "a part of a credential");
  return [g2.decode(part.subarray(0, 96)), g2.decode(part.subarray(96))];
}

/**
 * Verifies a blinded signature. Z2 is checked separately, because a wrong Z2 would let members trace a holder's proofs.
 */
function isSignedBy(key: CredentialKey, { claim, h, blinded }: Blinding, [signature, z2]: Signed): boolean {
  const minusOne = g1.base.negate();
  return (
    isPairingOne([
      [key[2], G2_BASE],
      [minusOne, z2],
    ]) &&
    isPairingOne([
      [claimKey(key, claim), h],
      [key[2], blinded],
      [minusOne, signature],
    ])
  );
}

/**
 * Verifies one member's part of a credential.
 * @param key the public key that corresponds to the member's shares
 */
export function verifyCredentialPart(key: CredentialKey, blinding: Blinding, part: Uint8Array): boolean {
  return answer(() => isSignedBy(key, blinding, decodePart(part)));
}

/** Interpolates t parts and removes the blinding. Returns undefined if there are too few, or one is invalid. */
export function unblind(
  key: CredentialKey,
  blinding: Blinding,
  parts: readonly CredentialPart[],
): Credential | undefined {
  let decoded: Signed[];
  try {
    decoded = parts.map(({ part }) => decodePart(part));
  } catch (error) {
    if (error instanceof CryptoError) return undefined;
    throw error;
  }
  const seats = parts.map(({ seat }) => seat);
  const weights = lagrangeAtZero(seats, g1.order);
  const interpolate = (which: 0 | 1): G2Point =>
    g2.weightedSum(
      decoded.map((one) => one[which]),
      weights,
    );
  const [signature, z2] = [interpolate(0), interpolate(1)];
  if (!isSignedBy(key, blinding, [signature, z2])) return undefined;
  const { h, secret, mask } = blinding;
  return { h, s: signature.subtract(z2.multiply(mask)), z2, secret };
}
