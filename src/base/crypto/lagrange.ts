/** Polynomials over a scalar field: evaluation, commitments, interpolation (Shamir 1979; Feldman 1987). */
import type { Randomness } from "./bytes.js";
import { CryptoError } from "./errors.js";
import { commit, modulo, randomScalar, smallMultiple, type Group, type GroupPoint } from "./group.js";

/** Inverse of a public value by the extended Euclidean algorithm. */
function inverse(value: bigint, prime: bigint): bigint {
  let [remainder, next] = [prime, modulo(value, prime)];
  let [factor, nextFactor] = [0n, 1n];
  while (next !== 0n) {
    const quotient = remainder / next;
    [remainder, next] = [next, remainder - quotient * next];
    [factor, nextFactor] = [nextFactor, factor - quotient * nextFactor];
  }
  return modulo(factor, prime);
}

/** @throws CryptoError `seats` unless all are distinct integers from 1 to 2^16 - 1 */
export function expectSeats(seats: readonly number[]): void {
  const wrong = seats.find(
    (seat, i) => !Number.isInteger(seat) || seat < 1 || seat > 0xffff || seats.indexOf(seat) !== i,
  );
  if (wrong !== undefined) {
    throw new CryptoError("seats", `seat ${wrong} is repeated or out of range: seats are distinct and count from 1`);
  }
}

/** Coefficients at zero: f(0) = sum of coefficient[i] * f(seats[i]) for every f of degree below seats.length. */
export function lagrangeAtZero(seats: readonly number[], order: bigint): bigint[] {
  return lagrangeAt(seats, 0, order);
}

/** Returns the Lagrange coefficients for interpolating at `point`, which is zero or another seat. */
export function lagrangeAt(seats: readonly number[], point: number, order: bigint): bigint[] {
  expectSeats(seats);
  return seats.map((seat) => {
    let [numerator, denominator] = [1n, 1n];
    for (const other of seats) {
      if (other === seat) continue;
      numerator = modulo(numerator * BigInt(other - point), order);
      denominator = modulo(denominator * BigInt(other - seat), order);
    }
    return (numerator * inverse(denominator, order)) % order;
  });
}

/**
 * The coefficients at zero as `factor` times short integers, which may be negative. With seats up to 7 these have at
 * most 8 bits instead of 255, so that interpolating points takes one long multiplication instead of one for each seat.
 */
export function shortLagrangeAtZero(
  seats: readonly number[],
  order: bigint,
): { readonly integers: readonly bigint[]; readonly factor: bigint } {
  expectSeats(seats);
  const fractions = seats.map((seat) => {
    const others = seats.filter((other) => other !== seat);
    const numerator = others.reduce((product, other) => product * BigInt(other), 1n);
    const denominator = others.reduce((product, other) => product * BigInt(other - seat), 1n);
    const divisor = gcd(numerator, denominator);
    return { numerator: numerator / divisor, denominator: denominator / divisor };
  });
  const common = fractions.reduce((lcm, { denominator }) => (lcm * abs(denominator)) / gcd(lcm, denominator), 1n);
  return {
    integers: fractions.map(({ numerator, denominator }) => ((numerator * common) / denominator) % order),
    factor: inverse(common, order),
  };
}

const abs = (value: bigint): bigint => (value < 0n ? -value : value);
const gcd = (a: bigint, b: bigint): bigint => (b === 0n ? abs(a) : gcd(b, a % b));

/** A polynomial of degree t - 1 with f(0) = `constant`, or a random one. Lowest coefficient first. */
export function randomPolynomial<P extends GroupPoint<P>>(
  group: Group<P>,
  t: number,
  random: Randomness,
  constant?: bigint,
): bigint[] {
  const coefficients = Array.from({ length: t }, () => randomScalar(group, random));
  if (constant !== undefined) coefficients[0] = constant;
  return coefficients;
}

/** f(seat) modulo `order` by Horner's rule. */
export function evaluate(coefficients: readonly bigint[], seat: number, order: bigint): bigint {
  return coefficients.reduceRight((sum, coefficient) => (sum * BigInt(seat) + coefficient) % order, 0n);
}

/** Feldman commitments: coefficient[k] * base. */
export function commitments<P extends GroupPoint<P>>(group: Group<P>, coefficients: readonly bigint[]): P[] {
  return coefficients.map((coefficient) => commit(group, coefficient));
}

/** f(seat) * base from the commitments to f, by Horner's rule: seats are small, so each step takes a few doublings. */
export function evaluateCommitments<P extends GroupPoint<P>>(
  group: Group<P>,
  committed: readonly P[],
  seat: number,
): P {
  return committed.reduceRight((sum, commitment) => smallMultiple(group, sum, seat).add(commitment), group.zero);
}
