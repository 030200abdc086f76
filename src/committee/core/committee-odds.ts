/**
 * The seats that an attacker with a fraction of the total weight wins in a draw: exact probabilities of f + 1 seats,
 * which can halt the mesh, and of t seats, which control it (docs/security/committee.md).
 *
 * - `open`: any account may stake under several identities, so many candidates share the weight and a seat is one draw
 *   with probability p: binomial. This is the limit of the hypergeometric distribution for a large swarm.
 * - `permissioned`: one candidate for each operator; an attacker controls m of N candidates of equal weight:
 *   hypergeometric.
 */
import { quorumOf } from "../../base/statements/quorum.js";

/** log of n! for small n, exact to double precision by summation. */
const LOG_FACTORIALS: number[] = [0];

function logFactorial(n: number): number {
  for (let i = LOG_FACTORIALS.length; i <= n; i++) {
    LOG_FACTORIALS.push((LOG_FACTORIALS[i - 1] as number) + Math.log(i));
  }
  return LOG_FACTORIALS[n] as number;
}

function logChoose(n: number, k: number): number {
  return logFactorial(n) - logFactorial(k) - logFactorial(n - k);
}

/** P(exactly k of n seats), each with probability p, independently. */
export function binomial(n: number, p: number, k: number): number {
  if (k < 0 || k > n) return 0;
  if (p === 0 || p === 1) return k === n * p ? 1 : 0;
  return Math.exp(logChoose(n, k) + k * Math.log(p) + (n - k) * Math.log1p(-p));
}

/** P(exactly k of `seats` seats) for an attacker with `bad` of `candidates` candidates of equal weight. */
export function hypergeometric(candidates: number, bad: number, seats: number, k: number): number {
  if (k < 0 || k > seats || k > bad || seats - k > candidates - bad) return 0;
  return Math.exp(logChoose(bad, k) + logChoose(candidates - bad, seats - k) - logChoose(candidates, seats));
}

/** Admission mode; `permissioned` with the number of candidates, of equal weight. */
export type Admission = { readonly mode: "open" } | { readonly mode: "permissioned"; readonly candidates: number };

/** Probabilities in one epoch. */
export interface CommitteeOdds {
  /** Probability that the attacker wins at least f + 1 seats. Fewer than t remain, so it can prevent all signatures. */
  readonly halt: number;
  /** Probability that the attacker wins at least t seats, and can sign alone. */
  readonly capture: number;
}

/**
 * Returns the probabilities that an attacker halts or captures one committee of n seats.
 * @param share the attacker's fraction of the total weight, 0 to 1. In permissioned mode it is rounded to whole
 *   candidates
 * @throws RangeError for an invalid share, number of candidates or committee size
 */
export function committeeOdds(n: number, share: number, admission: Admission): CommitteeOdds {
  const { f, t } = quorumOf(n);
  if (!(share >= 0 && share <= 1)) throw new RangeError(`a share of the weight must be from 0 to 1, not ${share}`);
  const seats = distribution(n, share, admission);
  return { halt: atLeast(seats, f + 1), capture: atLeast(seats, t) };
}

/** P(k seats) for k = 0 to n. */
export function distribution(n: number, share: number, admission: Admission): number[] {
  const range = Array.from({ length: n + 1 }, (_, k) => k);
  if (admission.mode === "open") return range.map((k) => binomial(n, share, k));
  const { candidates } = admission;
  if (!Number.isInteger(candidates) || candidates < n || candidates > 1_000_000) {
    throw new RangeError(`a committee of ${n} needs ${n} to 1000000 candidates, not ${candidates}`);
  }
  const bad = Math.round(share * candidates);
  return range.map((k) => hypergeometric(candidates, bad, n, k));
}

/** P(at least once in `epochs`), exact also for tiny p. */
export function cumulative(p: number, epochs: number): number {
  return p >= 1 ? 1 : -Math.expm1(epochs * Math.log1p(-p));
}

function atLeast(probabilities: readonly number[], least: number): number {
  // Smallest first, to avoid rounding errors in the sum.
  return Math.min(
    1,
    probabilities
      .slice(least)
      .sort((a, b) => a - b)
      .reduce((sum, one) => sum + one, 0),
  );
}
