/** Epochs: the draw of each committee, replayed and explained. */
import type { Source } from "../../lines.js";
import type { Manifest } from "../../manifest.js";

export const manifest: Manifest = {
  name: "draws",
  title: "Epochs",
  group: "Committees",
  order: 50,
  paths: ["/epochs", "/epochs/:epoch"],
};

export interface EpochLine {
  readonly epoch: number;
  readonly generation: number;
  readonly seats: number;
  /** How its committee was selected. */
  readonly how: "key generation" | "drawn" | "went back";
  readonly ceremony: string;
  /** Time from the end of the previous term until the committee took office; undefined if it was not drawn. */
  readonly handoverSeconds?: number;
  readonly source: Source;
  /** The members that the previous committee lacked; undefined for the first committee that the explorer knows. */
  readonly joined?: readonly string[];
  /** The members of the previous committee that this one lacks. */
  readonly left?: readonly string[];
}

/** Maximum numbers of columns and rows in one part of the grid. */
export const GRID_EPOCHS = 20;
export const GRID_VALIDATORS = 25;

/**
 * A validator in an epoch. It has a seat if it is `seated` or has `joined`. It has `left` if it had a seat in the epoch
 * before, and `missed` its seat if it was drawn but did not take office. Otherwise it was a `candidate`, or `absent`.
 */
export interface GridCell {
  readonly state: "joined" | "seated" | "left" | "missed" | "candidate" | "absent";
  readonly seat?: number;
}

/** A part of the grid of validators by epoch. */
export interface Grid {
  /** The columns, oldest first. */
  readonly epochs: readonly number[];
  readonly validators: readonly { readonly account: string; readonly cells: readonly GridCell[] }[];
  /** Number of rows in all pages. */
  readonly total: number;
  /** The last epochs of the adjacent parts, if there are any. The newest part has no fixed end. */
  readonly older?: number;
  readonly newer?: number | "now";
}

/** A candidate, with its position in the drawn order. */
export interface DrawnMember {
  readonly place: number;
  readonly account: string;
  readonly weight: number;
  /** Probability of being drawn in this place, among the remaining candidates. */
  readonly chance: number;
  /** Whether it sits in the resulting committee. */
  readonly inOffice: boolean;
}

export interface Turn {
  readonly epoch: number;
  readonly seats: number;
  readonly candidates: number;
  readonly totalWeight: number;
  readonly frozen: Source;
  readonly frozenBlock: number;
  readonly prevrandao: string;
  readonly beacon?: { readonly value: string; readonly previous: string; readonly source: Source };
  /**
   * The first candidates in the drawn order: those with seats, then the first reserves. Empty until the beacon is
   * posted.
   */
  readonly drawn: readonly DrawnMember[];
}

export interface EpochDetail {
  readonly epoch: number;
  /** The epoch's term of office; undefined until the drawn committee takes office. */
  readonly office?: EpochLine & {
    readonly committee: readonly string[];
    /** The transaction in which the next committee took office; undefined for the current committee. */
    readonly ended?: Source;
  };
  readonly turn?: Turn;
}

/** Why a validator was drawn or not in one rotation. */
export interface Explanation {
  readonly epoch: number;
  readonly place: number;
  readonly words: string;
}

/** A validator's current weight, and its results in the last draws. */
export interface DrawsOf {
  readonly weight: number;
  /** Total weight of all candidates. */
  readonly total: number;
  readonly items: readonly Explanation[];
}
