/**
 * Performance of candidates: measurements by the committee, reputation, and rewards. In each epoch's round, members
 * measure a sample of the candidates, commit to their reports, and then reveal them.
 */
import type { Source } from "../../lines.js";
import type { Manifest } from "../../manifest.js";

export const manifest: Manifest = {
  name: "service",
  title: "Service",
  group: "Committees",
  order: 54,
  paths: ["/service"],
};

/** Current state of the reward pool; amounts are wei. */
export interface Pool {
  /** Part of the pool that an epoch pays out, in ten-thousandths; 0 in a mesh without rewards. */
  readonly rewardBps: number;
  readonly paidIn: string;
  readonly unallotted: string;
  readonly owed: string;
  readonly claimed: string;
}

export type RoundState = "commitments" | "reports" | "to be settled" | "measured" | "too few reports";

/** The measurement of an epoch. */
export interface RoundLine {
  readonly epoch: number;
  readonly state: RoundState;
  /** Deadlines for commitments and reports, seconds since 1970. */
  readonly commitDeadline: number;
  readonly revealDeadline: number;
  readonly sampled: number;
  readonly committed: number;
  readonly reported: number;
  /** The transaction of the round's latest step. */
  readonly source: Source;
}

export interface RoundDetail extends RoundLine {
  /** Participation of the seats according to the others' reports; empty until the round is measured. */
  readonly seats: readonly SeatMeasured[];
  /** Resulting quality of the sampled candidates; empty until the round is measured. */
  readonly candidates: readonly CandidateMeasured[];
}

export interface SeatMeasured {
  readonly seat: number;
  readonly account: string;
  /** Whether the member revealed its report. */
  readonly reported: boolean;
  /** How reliably the member performed its duties, according to the others' reports. */
  readonly participated: number;
}

export interface CandidateMeasured {
  readonly account: string;
  readonly quality: number;
}

/** The round of an epoch; absent if there was none. */
export interface RoundOf {
  readonly round?: RoundDetail;
}

export interface Rating {
  readonly account: string;
  /** Quality and reputation, each on a scale from 0 to 15. */
  readonly quality: number;
  readonly reputation: number;
}

/** An epoch for which a validator was credited. */
export interface ServedEpoch {
  readonly epoch: number;
  readonly participated: number;
  readonly score: number;
  readonly earned: string;
  readonly source: Source;
}

/** Performance and rewards of one validator. */
export interface ServiceOf extends Rating {
  readonly earned: string;
  readonly owed: string;
  readonly items: readonly ServedEpoch[];
}
