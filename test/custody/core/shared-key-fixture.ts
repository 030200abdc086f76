/** A key pair in shares from a trusted dealer, for tests that only sign. */
import { CURVES } from "../../../src/base/crypto/ecdsa/curve.js";
import type { CurveName } from "../../../src/base/crypto/ecdsa/types.js";
import { commit, ed, encodeScalar, g1 } from "../../../src/base/crypto/group.js";
import { evaluate, randomPolynomial } from "../../../src/base/crypto/lagrange.js";
import type { SharedEdKey } from "../../../src/base/crypto/frost.js";
import type { SharedBlsKey } from "../../../src/base/crypto/threshold-bls.js";
import { quorumOf } from "../../../src/base/statements/quorum.js";
import { seeded } from "../../base/crypto/ceremony-fixture.js";

export interface SharedKeys {
  readonly bls: SharedBlsKey;
  readonly ed25519: SharedEdKey;
  /** By seat, from 1. */
  readonly blsShares: ReadonlyMap<number, Uint8Array>;
  readonly edShares: ReadonlyMap<number, Uint8Array>;
}

/**
 * @param t that of a committee if not given
 * @param resharing selects other shares of the same keys
 */
export function sharedKeys(n: number, seed: string, t = quorumOf(n).t, resharing = 0): SharedKeys {
  const random = seeded(seed);
  const reshared = (polynomial: readonly bigint[], order: bigint): bigint[] =>
    polynomial.map((coefficient, power) => (coefficient + BigInt(power * resharing)) % order);
  const f = reshared(randomPolynomial(g1, t, random), g1.order);
  const h = reshared(randomPolynomial(ed, t, random), ed.order);
  const seats = Array.from({ length: n }, (_, i) => i + 1);
  const bySeat = <T>(value: (seat: number) => T) => new Map(seats.map((seat) => [seat, value(seat)]));
  return {
    bls: {
      groupKey: commit(g1, f[0] as bigint).toBytes(),
      t,
      verificationKeys: bySeat((seat) => commit(g1, evaluate(f, seat, g1.order)).toBytes()),
    },
    ed25519: {
      groupKey: commit(ed, h[0] as bigint).toBytes(),
      t,
      n,
      verificationKeys: bySeat((seat) => commit(ed, evaluate(h, seat, ed.order)).toBytes()),
    },
    blsShares: bySeat((seat) => encodeScalar(evaluate(f, seat, g1.order))),
    edShares: bySeat((seat) => encodeScalar(evaluate(h, seat, ed.order))),
  };
}

/** The commitments of an ECDSA key, and its shares by seat. */
export function sharedEcdsaKey(curve: CurveName, n: number, seed: string, t: number) {
  const { order, Point } = CURVES[curve];
  const random = seeded(`${seed} ${curve}`);
  const polynomial = Array.from({ length: t }, () => CURVES[curve].reduce(random(48)));
  return {
    commitments: CURVES[curve].encode(...polynomial.map((coefficient) => Point.BASE.multiply(coefficient))),
    shares: new Map(Array.from({ length: n }, (_, i) => [i + 1, encodeScalar(evaluate(polynomial, i + 1, order))])),
  };
}
