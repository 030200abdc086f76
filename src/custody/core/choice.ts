/**
 * Chooses the custodians of a new key when there are more candidates than it needs (docs/protocol/custody.md, section
 * 7). The choice depends on its inputs alone, which the client keeps, so that it can be explained later.
 */
import type { AttestationState } from "./attested.js";
import { BANDWIDTH_FLOOR } from "./selection.js";
import { TRUST_FLOOR, type Trust, type TrustInputs, trustIn } from "./trust.js";

export interface Candidate {
  /** The candidate's TLS pin, in hexadecimal. */
  readonly pin: string;
  readonly endpoint: string;
  /** The organisation that runs the candidate, if the ledger or the user names one. */
  readonly operator?: string | undefined;
  /** The region that the candidate reports for itself. */
  readonly region?: string | undefined;
  /** The candidate's software version. */
  readonly version?: string | undefined;
  /** CPU utilisation, from 0 to 1. */
  readonly load?: number | undefined;
  /** Response time in milliseconds. */
  readonly latency?: number | undefined;
  /** Bytes a second. */
  readonly bandwidth?: number | undefined;
  /** What the candidate has shown of its machine. It does not affect the choice, except through `problem` and trust. */
  readonly attestation?: AttestationState | undefined;
  /** Whether a pass under one of the client's policies has raised its trust. */
  readonly isAttested?: boolean | undefined;
  /** Why the candidate is unusable, such as being unreachable or refusing this client. */
  readonly problem?: string | undefined;
}

export interface ChoiceInputs {
  readonly count: number;
  /** Total number of shares, if it exceeds the number of custodians (`weights.ts`). */
  readonly shares?: number;
  readonly threshold: number;
  readonly candidates: readonly Candidate[];
  readonly trust: TrustInputs;
}

export type Verdict =
  | "chosen"
  /** The candidate cannot hold a share; `problem` gives the reason. */
  | "unusable"
  | "distrusted"
  | "slow"
  /** The candidate's operator or region has reached its limit of shares. */
  | "operator"
  | "region"
  /** The candidate is usable, but enough better candidates were available. */
  | "behind";

export interface Judged extends Candidate {
  readonly trust: Trust;
  /** Expected response time in milliseconds, adjusted for load. */
  readonly time: number;
  readonly verdict: Verdict;
}

export interface Choice {
  /** All candidates, best first and ineligible ones last. */
  readonly candidates: readonly Judged[];
  /**
   * Maximum number of custodians per operator or region, so that no single operator or region can use or block the key.
   */
  readonly limit: number;
  /**
   * The largest number of chosen custodians with the same operator. Exceeds `limit` if there were too few alternatives.
   */
  readonly concentration: number;
}

/** Cap on the CPU utilisation in the response time estimate. A machine at this load is expected to stop answering. */
const FULL_LOAD = 0.95;

/**
 * Ranks candidates by trust score, rounded down to tenths, and then by response time, and takes the best within the
 * limits. Trust comes first, so that a new identity cannot displace a known custodian just by being fast.
 */
export function chooseCustodians(inputs: ChoiceInputs): Choice {
  const { count, shares = count, threshold, candidates, trust } = inputs;
  const scores = trustIn(
    trust,
    candidates.map(({ pin }) => pin),
  );
  const judged = candidates.map((candidate) => {
    const score = scores.get(candidate.pin) as Trust;
    return { ...candidate, trust: score, time: timeOf(candidate), verdict: exclusionOf(candidate, score) };
  });
  const ranked = judged.toSorted(
    (a, b) =>
      Number(a.verdict !== undefined) - Number(b.verdict !== undefined) ||
      Math.floor(10 * b.trust.score) - Math.floor(10 * a.trust.score) ||
      a.time - b.time ||
      (a.pin < b.pin ? -1 : 1),
  );
  const usable = ranked.filter(({ verdict }) => verdict === undefined);
  const limit = Math.max(1, Math.min(threshold - 1, shares - threshold));
  // If the limits leave too few candidates, drop the region limit first, and then raise the operator limit step by
  // step.
  const attempts = [
    { operator: limit, region: limit },
    ...Array.from({ length: Math.max(1, count - limit + 1) }, (_, more) => ({
      operator: limit + more,
      region: Infinity,
    })),
  ];
  let verdicts: ReadonlyMap<string, Verdict> = new Map();
  for (const most of attempts) {
    verdicts = takeWithin(usable, count, most);
    if ([...verdicts.values()].filter((verdict) => verdict === "chosen").length === count) break;
  }
  const result = ranked.map((one) => ({ ...one, verdict: one.verdict ?? (verdicts.get(one.pin) as Verdict) }));
  const operators = result.filter(({ verdict }) => verdict === "chosen").map(({ operator }) => operator);
  return { candidates: result, limit, concentration: Math.max(0, ...countsOf(operators).values()) };
}

/** Default number of standby custodians. */
const STANDBY = 3;

/**
 * Picks standby custodians from the best unchosen candidates. Their operators differ from all others, so that a
 * replacement never adds to the shares that an operator already holds.
 */
export function runnersUp({ candidates }: Choice): readonly Judged[] {
  const taken = candidates.filter(({ verdict }) => verdict === "chosen");
  const count = taken.length;
  for (const one of candidates.filter(({ verdict }) => verdict === "behind" || verdict === "region")) {
    if (one.operator === undefined || taken.every(({ operator }) => operator !== one.operator)) taken.push(one);
  }
  return taken.slice(count, count + STANDBY);
}

/** Picks standby custodians of any operator, for candidates that all have one operator anyway, such as those of a fleet. */
export function nextBest({ candidates }: Choice): readonly Judged[] {
  return candidates.filter(({ verdict }) => ["behind", "region", "operator"].includes(verdict)).slice(0, STANDBY);
}

function timeOf({ latency = 0, load = 0 }: Candidate): number {
  return Math.round(latency / (1 - Math.min(load, FULL_LOAD)));
}

function exclusionOf({ problem, bandwidth = Infinity }: Candidate, { score }: Trust): Verdict | undefined {
  if (problem !== undefined) return "unusable";
  if (score < TRUST_FLOOR) return "distrusted";
  return bandwidth < BANDWIDTH_FLOOR ? "slow" : undefined;
}

function takeWithin(
  ranked: readonly Candidate[],
  count: number,
  most: { readonly operator: number; readonly region: number },
): ReadonlyMap<string, Verdict> {
  const taken: Candidate[] = [];
  const verdicts = new Map<string, Verdict>();
  for (const one of ranked) {
    const isFull = (by: "operator" | "region"): boolean =>
      one[by] !== undefined && taken.filter((other) => other[by] === one[by]).length >= most[by];
    const verdict =
      taken.length === count ? "behind" : isFull("operator") ? "operator" : isFull("region") ? "region" : "chosen";
    if (verdict === "chosen") taken.push(one);
    verdicts.set(one.pin, verdict);
  }
  return verdicts;
}

/** How often each known value occurs. */
function countsOf(values: readonly (string | undefined)[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const value of values) if (value !== undefined) counts.set(value, (counts.get(value) ?? 0) + 1);
  return counts;
}
