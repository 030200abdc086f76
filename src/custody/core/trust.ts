/**
 * Trust in custodians, computed from what parties observed of them (docs/protocol/custody.md, section 7). The graph
 * has an edge from each observer to each custodian, and its scores follow EigenTrust (Kamvar, Schlosser and
 * Garcia-Molina, 2003) with four changes:
 *
 * - Only parties with a stake or an attestation (`seeds`) weigh in, so that a cluster without them gains nothing by
 *   praising itself.
 * - Opinions about a custodian count by their weighted median, so that a minority of liars changes nothing.
 * - Scores are absolute, from 0 to 1, so that one floor applies to all. They do not add up to 1.
 * - Opinions of others are a prior, which the client's own experience replaces within weeks.
 *
 * All pins are in hexadecimal. The functions depend on their arguments alone, so that a choice can be explained later.
 */

/** The experience of observer `by` with custodian `of`. The counts are as of `time`, and decay afterwards. */
export interface Observation {
  readonly by: string;
  readonly of: string;
  /**
   * Hours in which the custodian answered correctly, and hours in which it failed. An hour counts once, however many
   * requests it saw.
   */
  readonly correct: number;
  readonly failed: number;
  /** Number of partial results that failed verification. */
  readonly wrong: number;
  /** Mean time of an answer, and its mean deviation, in milliseconds. */
  readonly latency: number;
  readonly deviation: number;
  /** Seconds since 1970. */
  readonly time: number;
}

export type Outcome =
  | { readonly kind: "correct"; readonly milliseconds: number }
  /** The custodian did not answer, or answered too late. */
  | { readonly kind: "failed"; readonly milliseconds?: number }
  | { readonly kind: "wrong" };

export interface TrustInputs {
  /** Pin of the client that computes the scores. */
  readonly self: string;
  readonly time: number;
  /** One observation per observer and custodian. If there are duplicates, the last one is used. */
  readonly observations: readonly Observation[];
  /** Weights of parties that have a stake or an attestation. Only their ratios matter. */
  readonly seeds: ReadonlyMap<string, number>;
}

export interface Trust {
  /** 0 to 1, in thousandths. */
  readonly score: number;
  /** The score from others' opinions alone, before the client's own experience is applied. */
  readonly recommended: number;
}

/**
 * A custodian below this score gets no shares of new keys, and is asked last. One wrong partial result puts it below.
 */
export const TRUST_FLOOR = 0.4;
/** Initial scores of unobserved custodians, without and with a stake or attestation. */
export const NEWCOMER = { plain: 0.5, seeded: 0.7 } as const;

const HOUR = 3_600;
/** Half-lives in seconds. Wrong parts are remembered longer: honest custodians make none. */
const HALF_LIFE = { hours: 14 * 24 * HOUR, wrong: 30 * 24 * HOUR } as const;
/**
 * How many hours of the client's own experience weigh as much as the prior, the score that a custodian starts with.
 * With fewer, a cheater could quickly regain a high score under a new identity.
 */
const PRIOR_HOURS = 7 * 24;
/** Trust falls faster than it grows: an hour of failures counts like this many hours of service. */
const FAILURE_WEIGHT = 4;
/** A wrong part divides the score by this. */
const WRONG_DIVISOR = 4;
/** Latency that is assumed for a request that got no answer. */
const FAILED_MILLISECONDS = 5_000;
/** Weights of a new sample in the moving mean and deviation (RFC 6298, section 2). */
const GAIN = { latency: 1 / 8, deviation: 1 / 4 } as const;
/**
 * Weight of the seeds in each EigenTrust iteration. At 1/2, a cluster that praises itself never weighs more than its
 * own seeds plus what outsiders give it. 40 iterations converge to within 1e-12.
 */
const SEED_SHARE = 0.5;
const ROUNDS = 40;

/** Returns an observation updated with one more outcome. */
export function observe(
  { by, of }: Pick<Observation, "by" | "of">,
  before: Observation | undefined,
  outcome: Outcome,
  time: number,
): Observation {
  const { correct, failed, wrong } = before === undefined ? NOTHING : amountsAt(before, time);
  const hours = before === undefined ? 1 : Math.min(1, Math.max(0, time - before.time) / HOUR);
  const isCorrect = outcome.kind === "correct";
  return {
    by,
    of,
    correct: correct + (isCorrect ? hours : 0),
    failed: failed + (isCorrect ? 0 : hours),
    wrong: wrong + (outcome.kind === "wrong" ? 1 : 0),
    ...timesAfter(before, outcome),
    time: Math.max(time, before?.time ?? 0),
  };
}

function timesAfter(before: Observation | undefined, outcome: Outcome): Pick<Observation, "latency" | "deviation"> {
  const sample = outcome.kind === "wrong" ? 0 : (outcome.milliseconds ?? FAILED_MILLISECONDS);
  if (before === undefined) return { latency: sample, deviation: sample / 2 };
  const { latency, deviation } = before;
  // After a failure, the time waited is only a lower bound on the latency.
  if (outcome.kind !== "correct") return { latency: Math.max(latency, sample), deviation };
  return {
    latency: latency + GAIN.latency * (sample - latency),
    deviation: deviation + GAIN.deviation * (Math.abs(sample - latency) - deviation),
  };
}

/** Trust in each of the `custodians`. */
export function trustIn(inputs: TrustInputs, custodians: readonly string[]): ReadonlyMap<string, Trust> {
  const { self, seeds } = inputs;
  const opinions = opinionsByObserver(inputs);
  const own = opinions.get(self) ?? new Map<string, Amounts>();
  const weights = weightsOf(seeds, opinions, own);
  const judge = (of: string): Trust => {
    const prior = (seeds.get(of) ?? 0) > 0 ? NEWCOMER.seeded : NEWCOMER.plain;
    const votes = [...weights].flatMap(([by, weight]) => {
      const seen = by === of ? undefined : opinions.get(by)?.get(of);
      return seen === undefined ? [] : [{ weight, value: reliability(seen, prior) }];
    });
    const heard = votes.reduce((sum, { weight }) => sum + weight, 0);
    const recommended = prior + heard * (medianOf(votes, heard) - prior);
    return {
      score: rounded(reliability(own.get(of) ?? NOTHING, recommended)),
      recommended: rounded(recommended),
    };
  };
  return new Map(custodians.map((of) => [of, judge(of)]));
}

type Amounts = Pick<Observation, "correct" | "failed" | "wrong">;
const NOTHING: Amounts = { correct: 0, failed: 0, wrong: 0 };

function amountsAt({ correct, failed, wrong, time }: Observation, now: number): Amounts {
  const age = Math.max(0, now - time);
  const hours = 2 ** (-age / HALF_LIFE.hours);
  return { correct: correct * hours, failed: failed * hours, wrong: wrong * 2 ** (-age / HALF_LIFE.wrong) };
}

/**
 * Estimates the success rate from the observed hours and a prior, then divides it by `WRONG_DIVISOR` for each wrong
 * result.
 */
function reliability({ correct, failed, wrong }: Amounts, prior: number): number {
  const expected = (correct + PRIOR_HOURS * prior) / (correct + FAILURE_WEIGHT * failed + PRIOR_HOURS);
  return expected * WRONG_DIVISOR ** -wrong;
}

/** The weighted median: opinions of less than half of the weight cannot move it beyond the others. */
function medianOf(votes: readonly { readonly weight: number; readonly value: number }[], total: number): number {
  let below = 0;
  const middle = votes.toSorted((a, b) => a.value - b.value).find(({ weight }) => (below += weight) >= total / 2);
  return middle?.value ?? 0;
}

type Opinions = ReadonlyMap<string, ReadonlyMap<string, Amounts>>;

/** Groups the observations of the client and the seeds by observer. All other observers are ignored. */
function opinionsByObserver({ self, time, observations, seeds }: TrustInputs): Opinions {
  const opinions = new Map<string, Map<string, Amounts>>();
  for (const observation of observations) {
    const { by, of } = observation;
    if (by === of || (by !== self && !((seeds.get(by) ?? 0) > 0))) continue;
    const row = opinions.get(by) ?? new Map<string, Amounts>();
    opinions.set(by, row.set(of, amountsAt(observation, time)));
  }
  return opinions;
}

/**
 * Weights of the seeds' opinions, which add up to 1: the fixed point of EigenTrust, with each seed's own weight
 * multiplied by what the client itself has observed of it.
 */
function weightsOf(
  seeds: ReadonlyMap<string, number>,
  opinions: Opinions,
  own: ReadonlyMap<string, Amounts>,
): ReadonlyMap<string, number> {
  // Sort the parties, because floating-point sums depend on their order.
  const parties = [...seeds].filter(([, weight]) => weight > 0).toSorted(([a], [b]) => (a < b ? -1 : 1));
  const start = asShares(
    new Map(parties.map(([pin, weight]) => [pin, weight * reliability(own.get(pin) ?? NOTHING, NEWCOMER.seeded)])),
  );
  const given = new Map(
    parties.map(([by]) => {
      const praise = parties.map(([of]) => [of, by === of ? 0 : praiseOf(opinions.get(by)?.get(of))] as const);
      return [by, asShares(new Map(praise.filter(([, amount]) => amount > 0)))];
    }),
  );
  let weights = start;
  for (let round = 0; round < ROUNDS; round++) {
    const next = new Map([...start].map(([pin, share]) => [pin, SEED_SHARE * share]));
    for (const [by, weight] of weights) {
      const row = given.get(by);
      // If a seed has no positive opinion of anybody, its weight is distributed among all seeds.
      for (const [of, share] of row === undefined || row.size === 0 ? start : row) {
        next.set(of, (next.get(of) ?? 0) + (1 - SEED_SHARE) * weight * share);
      }
    }
    weights = next;
  }
  return weights;
}

function praiseOf({ correct, failed, wrong }: Amounts = NOTHING): number {
  return Math.max(0, correct - FAILURE_WEIGHT * failed) * WRONG_DIVISOR ** -wrong;
}

function asShares(amounts: ReadonlyMap<string, number>): ReadonlyMap<string, number> {
  const sum = [...amounts.values()].reduce((total, amount) => total + amount, 0);
  return new Map(sum > 0 ? [...amounts].map(([pin, amount]) => [pin, amount / sum]) : []);
}

/** Rounds to thousandths, so that a score does not depend on how a processor computes powers. */
function rounded(value: number): number {
  return Math.round(1_000 * value) / 1_000;
}
