/**
 * The checks and computations of signing and blame that need no secret. Signers and the coordinator ("owner") use them.
 */
import { mulAddUnsafe } from "@noble/curves/abstract/curve.js";

import { malformed } from "../../encoding/refusal.js";
import { lagrangeAtZero } from "../lagrange.js";
import { type Curve, CURVES, type Point } from "./curve.js";
import { expand, hash, type PublicEngine } from "./engine.js";
import type { NonceRequest } from "./messages.js";
import type { Claim } from "./proof.js";
import { commitmentsOf } from "./term.js";
import type { SharedKey, Term } from "./types.js";

/**
 * A dealer of a nonce deals three polynomials: for the nonce k, for the "blind" b by which k is multiplied before it is
 * revealed, and for the "hider", which is the randomness of the Pedersen commitments to b.
 */
export const NONCE_POLYNOMIALS = 3;

export function nonceOrderDigest(engine: PublicEngine, term: Term, order: NonceRequest): Uint8Array {
  return hash(engine, "nonceOrder", term.id, order.key, order.digest, order.subject, ...order.signers);
}

/** The public values of the second round. */
export interface Round {
  readonly key: SharedKey;
  readonly seats: readonly number[];
  /** The digest that is signed, as a scalar. */
  readonly h: bigint;
  /** Summed commitments to the nonce. */
  readonly nonce: readonly Point[];
  /** c: the hash of the request, the commitments and the dealings, on which all signers must agree. */
  readonly context: Uint8Array;
  /**
   * The offset d, which is derived from `context`. The signature's nonce is k + d, so no party knows r until all inputs
   * of `context` are fixed.
   */
  readonly shift: bigint;
  readonly r: bigint;
  /** Recovery identifier of the signature before s is made low. */
  readonly recovery: number;
}

export interface RoundOptions extends Pick<Round, "key" | "seats" | "h" | "nonce"> {
  readonly order: Uint8Array;
  /**
   * Salt and digest of each of the t dealings. A signer cannot verify the digests of other dealers, so only the salt,
   * which selects the decryption key, binds the decrypted shares to the context c.
   */
  readonly dealings: readonly { readonly salt: Uint8Array; readonly digest: Uint8Array }[];
  /** The encoding of `nonce`. */
  readonly commitments: Uint8Array;
}

export function roundOf(engine: PublicEngine, options: RoundOptions): Round {
  const { key, seats, h, nonce, order, dealings, commitments } = options;
  const curve = CURVES[key.term.curve];
  const context = hash(
    engine,
    "context",
    order,
    commitments,
    ...dealings.flatMap(({ salt, digest }) => [salt, digest]),
  );
  const shift = curve.reduce(expand(engine, "shift", 1, context)[0] as Uint8Array);
  const { x, y } = (nonce[0] as Point).add(curve.base(engine, shift)).toAffine();
  const r = x % curve.order;
  // With r = 0 the signature would not depend on the key. Causing this would require a hash preimage.
  if (r === 0n) throw malformed("commitments", "give r = 0");
  return { key, seats, h, nonce, context, shift, r, recovery: Number(y & 1n) | (x === r ? 0 : 2) };
}

export function weightOf({ key, seats }: Round, seat: number): bigint {
  return lagrangeAtZero(seats, CURVES[key.term.curve].order)[seats.indexOf(seat)] as bigint;
}

/**
 * Derives the masks for u and v that two signers have in common and, if `count` is 4, the blinding factors of the
 * commitments to these masks. The lower seat adds the masks and the higher seat subtracts them, so they cancel out.
 */
export function maskNumbers(engine: PublicEngine, seed: Uint8Array, context: Uint8Array, count: 2 | 4): Uint8Array[] {
  return expand(engine, "masks", count, seed, context);
}

/** Returns the digest with which a dealer acknowledges its dealing and the commitments to its blinding polynomial. */
export function testimonyDigest(engine: PublicEngine, dealing: Uint8Array, blinds: Uint8Array): Uint8Array {
  return hash(engine, "testimony", dealing, blinds);
}

/** Returns the digest with which a signer acknowledges its mask commitments for one signing context. */
export function accountDigest(
  engine: PublicEngine,
  context: Uint8Array,
  seat: number,
  masks: readonly Uint8Array[],
): Uint8Array {
  return hash(engine, "account", context, seat, ...masks);
}

/** Computes a Pedersen commitment in variable time. Use it only for values whose seed was revealed during blame. */
export function openCommitment(curve: Curve, value: Uint8Array, hider: Uint8Array): Point {
  return mulAddUnsafe(curve.Point, [curve.Point.BASE, curve.H], [curve.reduce(value), curve.reduce(hider)]);
}

export interface PartOptions {
  readonly seat: number;
  /** The partial signature (u, v). */
  readonly part: readonly bigint[];
  readonly masks: readonly Uint8Array[];
  /** Summed Pedersen commitments to the blind. */
  readonly blinds: readonly Point[];
}

/**
 * Builds the statement that a signer proves during blame: its partial signature (u, v) was computed from the masks and
 * the share of the blind to which it is committed. The proof's secrets are that share, its hider, and for each of u and
 * v the sum of the masks' hiders, added or subtracted like the masks.
 * @throws Refusal `malformed` unless there are two points for each other signer
 */
export function partClaim(engine: PublicEngine, round: Round, { seat, part, masks, blinds }: PartOptions): Claim {
  const curve = CURVES[round.key.term.curve];
  const { BASE, ZERO } = curve.Point;
  if (masks.length !== round.seats.length) {
    throw malformed("masks", `must have ${round.seats.length} items, not ${masks.length}`);
  }
  let unmasked = part.map((scalar) => curve.base(engine, scalar));
  for (const [i, peer] of round.seats.entries()) {
    const points = curve.points(masks[i] as Uint8Array, peer === seat ? 0 : 2, `masks[${i}]`);
    if (peer === seat) continue;
    unmasked = unmasked.map((sum, j) => (seat < peer ? sum.subtract(points[j] as Point) : sum.add(points[j] as Point)));
  }
  const weight = weightOf(round, seat);
  const nonce = curve.commitmentAt(round.nonce, seat).add(curve.base(engine, round.shift));
  const share = curve.commitmentAt(commitmentsOf(round.key), seat);
  const forU = curve.weightedSum(engine, [nonce], [weight]);
  const forV = curve
    .weightedSum(engine, [share], [(weight * round.r) % curve.order])
    .add(curve.base(engine, (weight * round.h) % curve.order));
  const minusH = curve.H.negate();
  return {
    context: accountDigest(engine, round.context, seat, masks),
    rows: [
      [BASE, curve.H, ZERO, ZERO],
      [forU, ZERO, minusH, ZERO],
      [forV, ZERO, ZERO, minusH],
    ],
    images: [curve.commitmentAt(blinds, seat), ...unmasked],
  };
}
