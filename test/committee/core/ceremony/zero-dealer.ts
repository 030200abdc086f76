/**
 * A dealer that posts last, and chooses its polynomials so that its own combined shares are zero. Every share that it
 * deals is valid, so no member can complain.
 */
import { invert } from "@noble/curves/abstract/modular.js";

import { type Randomness, bytesToNumberBE } from "../../../../src/base/crypto/bytes.js";
import { type Dealing, encodeDealing, proveDealing } from "../../../../src/base/crypto/dealing.js";
import {
  type G1Point,
  type GroupName,
  commit,
  ed,
  encodeScalar,
  g1,
  modulo,
  randomScalar,
} from "../../../../src/base/crypto/group.js";
import { type Commitments, decodeCommitments } from "../../../../src/base/crypto/judging.js";
import { commitments, evaluate, randomPolynomial } from "../../../../src/base/crypto/lagrange.js";
import { aggregationWeights, combineShares } from "../../../../src/base/crypto/outcome.js";
import { type SharePair, sealShares, unsealShares } from "../../../../src/base/crypto/sealing.js";
import type { CeremonyContext, CeremonyKind } from "../../../../src/base/crypto/transcript.js";
import type { CeremonyView } from "../../../../src/committee/core/ceremony/view.js";

export const INFINITE_SIGNATURE = new Uint8Array(96).fill(0xc0, 0, 1);
export const ZERO_SHARES: SharePair = { g1: encodeScalar(0n), ed25519: encodeScalar(0n) };
export const NONZERO_SHARES: SharePair = { g1: encodeScalar(1n), ed25519: encodeScalar(1n) };

export type Polynomials = Readonly<Record<GroupName, bigint[]>>;

export interface Dealer {
  readonly context: CeremonyContext;
  readonly dealer: number;
  readonly random: Randomness;
}

export function sharesAt(polynomials: Polynomials, seat: number): SharePair {
  return {
    g1: encodeScalar(evaluate(polynomials.g1, seat, g1.order)),
    ed25519: encodeScalar(evaluate(polynomials.ed25519, seat, ed.order)),
  };
}

/** Random polynomials, whose constant terms are the `held` shares if there are any. */
export function polynomialsOf(t: number, random: Randomness, held?: SharePair): Polynomials {
  return {
    g1: randomPolynomial(g1, t, random, held && bytesToNumberBE(held.g1)),
    ed25519: randomPolynomial(ed, t, random, held && bytesToNumberBE(held.ed25519)),
  };
}

/** Returns a valid dealing of these polynomials, whose coefficients may be zero. */
export function dealingOf(
  kind: CeremonyKind,
  polynomials: Polynomials,
  receivers: readonly G1Point[],
  { context, dealer, random }: Dealer,
): Uint8Array {
  const [ephemeral, constant] = [randomScalar(g1, random), polynomials.g1[0] as bigint];
  return encodeDealing({
    ephemeralKey: commit(g1, ephemeral),
    ...(kind === "generation" && { constant: commit(g1, constant) }),
    proof: proveDealing(context, dealer, kind === "generation" ? [ephemeral, constant] : [ephemeral], random),
    g1Commitments: commitments(g1, polynomials.g1).map(g1.encode),
    edCommitments: commitments(ed, polynomials.ed25519).map(ed.encode),
    sealedShares: receivers.map((key, i) =>
      sealShares(context, dealer, i + 1, key.multiply(ephemeral), sharesAt(polynomials, i + 1)),
    ),
  });
}

export interface ZeroDealer extends Dealer {
  /** The dealer's seat as a receiver, and its one-time private key. */
  readonly receiver: number;
  readonly secret: Uint8Array;
  /** Its shares in the committee in office, in a resharing. */
  readonly held: SharePair | undefined;
}

/** Returns the dealing that cancels the shares which the other dealers of seats 1 to t have dealt to this one. */
export function zeroingDealing(view: CeremonyView, options: ZeroDealer): Uint8Array {
  const { context, dealer, receiver, secret, held, random } = options;
  const own = polynomialsOf(view.t, random, held);
  const counted = Array.from({ length: view.t }, (_, i) => i + 1);
  const committed = counted.map((seat) =>
    seat === dealer
      ? { g1: commitments(g1, own.g1), ed25519: commitments(ed, own.ed25519) }
      : (decodeCommitments(view.dealings.get(seat) as Dealing) as Commitments),
  );
  const received = counted.map((seat) => {
    if (seat === dealer) return sharesAt(own, receiver);
    const { ephemeralKey, sealedShares } = view.dealings.get(seat) as Dealing;
    const shared = ephemeralKey.multiply(bytesToNumberBE(secret));
    return unsealShares(context, seat, receiver, shared, sealedShares[receiver - 1] as Uint8Array);
  });
  const edWeights = view.kind === "generation" ? aggregationWeights(counted, committed) : undefined;
  const combined = (shares: readonly SharePair[]): SharePair => combineShares(view.kind, counted, shares, edWeights);
  const sums = combined(received);
  const weights = combined(counted.map((seat) => (seat === dealer ? NONZERO_SHARES : ZERO_SHARES)));
  // Only the linear coefficients change, since the weights depend on the constant terms.
  for (const { name, order } of [g1, ed]) {
    const excess = bytesToNumberBE(sums[name]) * invert(bytesToNumberBE(weights[name]) * BigInt(receiver), order);
    own[name][1] = modulo((own[name][1] as bigint) - excess, order);
  }
  return dealingOf(view.kind, own, view.receivingKeys() as G1Point[], options);
}
