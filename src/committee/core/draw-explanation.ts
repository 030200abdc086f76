/**
 * Explains why a candidate was or was not drawn into a committee: replays a draw from the ledger's data, in numbers and
 * as text (docs/protocol/committee.md, section 2.4).
 */
import { CLASSES } from "../../base/statements/classes.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { formatEther } from "../../base/statements/ether.js";
import { WEIGHT } from "../../base/statements/sortition.js";
import { type DrawStep, permutation } from "./sortition.js";
import { type Weight, type WeightInputs, candidateWeight } from "../../base/statements/weight.js";

/** A candidate's state when its weight was last computed before the weights were frozen for the draw. */
export interface DrawCandidate {
  readonly account: string;
  /** Inputs of the candidate's weight; undefined if no weight was ever computed. */
  readonly weighedBy: WeightInputs | undefined;
  /** Why its weight is zero: not active, jailed, too little stake. */
  readonly barred: string | undefined;
}

export interface DrawInputs {
  readonly epoch: bigint;
  /** 32 bytes. */
  readonly beacon: Uint8Array;
  readonly seats: number;
  /** The frozen weights, indexed by the candidate's number in the registry (its rank). */
  readonly weights: readonly number[];
  /** The candidates, indexed like `weights`. */
  readonly candidates: readonly DrawCandidate[];
  /** Accounts that took office; undefined until then. */
  readonly committee: readonly string[] | undefined;
  /** Whether the epoch began without the drawn committee: by a re-key, a recovery, or a reversion. */
  readonly isDisplaced?: boolean;
}

export interface Explanation extends DrawCandidate {
  readonly rank: number;
  /** The frozen weight, and its computation from stake, quality and reputation. */
  readonly weight: number;
  readonly made: Weight | undefined;
  /** Its fraction of all weights, 0 to 1. */
  readonly share: number;
  /** Position in the permutation, from 1; undefined without a weight. */
  readonly position: number | undefined;
  /** The step of the draw that selected it: see {@link DrawStep}. */
  readonly step: DrawStep | undefined;
  readonly outcome: "seated" | "drawn, not seated" | "replacement, seated" | "not drawn" | "no weight";
  readonly words: string;
}

/**
 * Returns all candidates of a draw, in the order of the permutation, those without weight last.
 * @throws SwarmkeepError `weight-differs` if a weight does not follow from stake, quality and reputation
 */
export function explainDraw(inputs: DrawInputs): Explanation[] {
  const { weights, candidates, beacon } = inputs;
  const total = weights.reduce((sum, weight) => sum + weight, 0);
  const steps = new Map([...permutation(weights, beacon)].map((step) => [step.leaf, step]));
  return candidates
    .map((candidate, rank) => explain(inputs, candidate, rank, steps.get(rank), total))
    .toSorted((a, b) => (a.position ?? Infinity) - (b.position ?? Infinity) || a.rank - b.rank);
}

function explain(
  { epoch, seats, weights, committee, isDisplaced = false }: DrawInputs,
  candidate: DrawCandidate,
  rank: number,
  step: DrawStep | undefined,
  total: number,
): Explanation {
  const weight = weights[rank] ?? 0;
  const made = candidate.weighedBy === undefined ? undefined : candidateWeight(candidate.weighedBy);
  if ((made?.weight ?? 0) !== weight) {
    const { account } = candidate;
    throw new SwarmkeepError(
      `the weight of ${account} is ${weight} in the draw, but ${made?.weight ?? 0} according to its stake, quality and reputation`,
      {
        kind: "refused",
        code: "weight-differs",
        advice: "The events of the ledger's endpoint contradict each other: use another endpoint.",
        details: { account, expected: made?.weight ?? 0, found: weight },
      },
    );
  }
  const share = total === 0 ? 0 : weight / total;
  const position = step === undefined ? undefined : step.k + 1;
  const isSeated = committee?.some((account) => account.toLowerCase() === candidate.account.toLowerCase());
  const outcome = outcomeOf(position, seats, isSeated);
  const facts = { ...candidate, rank, weight, made, share, position, step, outcome };
  const stands = committee !== undefined ? "in office" : isDisplaced ? "displaced" : "drawn";
  return { ...facts, words: wordsOf(facts, epoch, seats, stands) };
}

function outcomeOf(position: number | undefined, seats: number, isSeated: boolean | undefined): Explanation["outcome"] {
  if (position === undefined) return "no weight";
  if (position <= seats) return isSeated === false ? "drawn, not seated" : "seated";
  return isSeated === true ? "replacement, seated" : "not drawn";
}

/** Beginning of the sentence, by the result of the draw. */
const PLACES = {
  "in office": (epoch: bigint): string => `in the committee of epoch ${epoch}`,
  drawn: (epoch: bigint): string => `drawn for the committee of epoch ${epoch}, which is not in office yet`,
  displaced: (epoch: bigint): string =>
    `drawn for epoch ${epoch}, whose committee took office by a re-key, a recovery or a reversion instead`,
} as const;

function wordsOf(facts: Omit<Explanation, "words">, epoch: bigint, seats: number, stands: keyof typeof PLACES): string {
  const { account, weighedBy, made, weight, share, position, step, outcome, barred } = facts;
  if (position === undefined || step === undefined || weighedBy === undefined || made === undefined) {
    return `${account} could not be drawn for epoch ${epoch}: ${barred ?? "it had no weight when the weights were locked"}.`;
  }
  const chance = `${(100 * share).toFixed(2)}% of the total`;
  const { stake, quality, reputation } = weighedBy;
  const parts =
    `its stake of ${formatEther(stake)} gives ${made.units}, times ${percent(made.qualityFactor)} for quality ` +
    `${quality} of ${CLASSES.best}, times ${percent(made.reputationFactor)} for reputation ${reputation} of ${CLASSES.best}`;
  const weighed = `Its weight was ${weight} (${chance}): ${parts}.`;
  const drawn = `The beacon selected ${step.point} of ${step.sum} for place ${position}; its interval was ${step.from} to ${step.from + weight - 1}.`;
  const verdicts: Record<Exclude<Explanation["outcome"], "no weight">, string> = {
    seated: `it was drawn at place ${position}, within the ${seats} seats`,
    "drawn, not seated": `it was drawn at place ${position} of ${seats}, but did not accept its seat in time, so the next candidate replaced it`,
    "replacement, seated": `it was drawn at place ${position}, after the ${seats} seats, and replaced a candidate that did not accept`,
    "not drawn": `it was drawn at place ${position}, after the ${seats} seats`,
  };
  const verdict = verdicts[outcome as keyof typeof verdicts];
  const is = outcome === "seated" || outcome === "replacement, seated" ? "is" : "is not";
  return `${account} ${is} ${PLACES[stands](epoch)}: ${verdict}. ${weighed} ${drawn}`;
}

function percent(factor: number): string {
  return `${((100 * factor) / Number(WEIGHT.one)).toFixed(1)}%`;
}
