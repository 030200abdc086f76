/**
 * Chooses the custodians of a new key when there are more candidates than it needs (docs/protocol.md, section 21.7). The choice depends on
 * its inputs alone, which the client keeps, so that it can be explained later.
 */
import { BANDWIDTH_FLOOR } from "./selection.js";
import { TRUST_FLOOR, type Trust, type TrustInputs, trustIn } from "./trust.js";

export interface Candidate {
  /** In hexadecimal. */
  readonly pin: string;
  readonly endpoint: string;
  /** Who runs it, if the ledger or the user says so. */
  readonly operator?: string | undefined;
  /** As its beacon says. */
  readonly region?: string | undefined;
  /** Version of its software. */
  readonly version?: string | undefined;
  /** Share of its processors in use, 0 to 1. */
  readonly load?: number | undefined;
  /** Milliseconds until it answers. */
  readonly latency?: number | undefined;
  /** Bytes a second. */
  readonly bandwidth?: number | undefined;
  /** Why it cannot have a share: it does not answer, or refuses this client. */
  readonly problem?: string | undefined;
}

export interface ChoiceInputs {
  readonly count: number;
  /** Shares in all, if they are more than the custodians (`weights.ts`). */
  readonly shares?: number;
  readonly threshold: number;
  readonly candidates: readonly Candidate[];
  readonly trust: TrustInputs;
}

export type Verdict =
  | "chosen"
  /** It cannot have a share: see `problem`. */
  | "unusable"
  | "distrusted"
  | "slow"
  /** Its operator or region has as many shares as it may have. */
  | "operator"
  | "region"
  /** Better ones were enough. */
  | "behind";

export interface Judged extends Candidate {
  readonly trust: Trust;
  /** Expected milliseconds of an answer under its load. */
  readonly time: number;
  readonly verdict: Verdict;
}

export interface Choice {
  /** Best first, those that cannot be chosen last. */
  readonly candidates: readonly Judged[];
  /** Custodians that one operator, or one region, may have: too few to use the key, and few enough that the others can use it. */
  readonly limit: number;
  /** The largest number that one operator has; above the limit if there were too few others. */
  readonly concentration: number;
}

/** A share of the load at which a machine is expected to stop answering. */
const FULL_LOAD = 0.95;

/**
 * Orders candidates by trust, in tenths, and then by their time, and takes the first ones within the limits. Trust comes first,
 * so that a new identity does not replace a known custodian by being fast.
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
  // If too few are left, first the limit for regions is dropped, and then that for operators rises.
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

/** Custodians on standby that a key gets unless its customer names them. */
const STANDBY = 3;

/**
 * The best candidates that were not chosen, to take the place of others. Each has an operator of its own, so that no replacement gives
 * an operator more shares than one place has.
 */
export function runnersUp({ candidates }: Choice): readonly Judged[] {
  const taken = candidates.filter(({ verdict }) => verdict === "chosen");
  const count = taken.length;
  for (const one of candidates.filter(({ verdict }) => verdict === "behind" || verdict === "region")) {
    if (one.operator === undefined || taken.every(({ operator }) => operator !== one.operator)) taken.push(one);
  }
  return taken.slice(count, count + STANDBY);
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
