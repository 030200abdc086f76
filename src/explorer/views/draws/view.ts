/** Epochs: the draw of each committee, replayed and explained. */
import type { Weight } from "../../../base/statements/weight.js";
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
  readonly emptySeats: number;
  /** How its committee was selected. */
  readonly how: "key generation" | "drawn" | "went back" | "re-key" | "recovery" | "move";
  readonly ceremony: string;
  /** Time from the lock of the weights until the committee took office; undefined if it was not drawn. */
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
 * before, unless it `missed` a seat for which it was drawn. Otherwise it was a `candidate`, or `absent`.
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

/** The result of a draw for a candidate, by the committee that took office. */
export type Outcome =
  | { readonly outcome: "seated"; readonly seat: number }
  /** Its turn came, but it has no seat. The reason is missing if the ledger does not show one. */
  | { readonly outcome: "missed"; readonly reason?: string }
  | { readonly outcome: "not drawn" }
  /** The epoch has no committee yet. */
  | { readonly outcome: "pending" }
  /** The epoch's committee is not that of the draw. */
  | { readonly outcome: "unused" };

/** A candidate, with its position in the drawn order. */
export type DrawnMember = Outcome & {
  readonly place: number;
  readonly account: string;
  readonly weight: number;
  /** Probability of being drawn in this place, among the remaining candidates. */
  readonly chance: number;
  /** Whether it sits in the resulting committee. */
  readonly inOffice: boolean;
};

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
   * The first candidates in the drawn order: up to the last one with a seat, then the first reserves. Empty until the
   * beacon is posted.
   */
  readonly drawn: readonly DrawnMember[];
}

/** The return of the previous committee, after a new one failed its probation. */
export interface Reversion {
  readonly failed: number;
  /** The epoch whose committee returned. */
  readonly restored: number;
  /** The revocation head that was due, and its deadline; undefined if the index lacks them. */
  readonly probation?: { readonly head: number; readonly until: number };
}

export interface EpochDetail {
  readonly epoch: number;
  /** The epoch's term of office; undefined until the drawn committee takes office. */
  readonly office?: EpochLine & {
    /** Accounts by seat; the zero address for an empty seat. */
    readonly committee: readonly string[];
    /** The Ed25519 group key. */
    readonly edKey: string;
    /** Set if this term began by a reversion. */
    readonly beganBy?: Reversion;
    /** Set if this term ended by a reversion. */
    readonly endedBy?: Reversion;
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
  /** How its present stake, quality and reputation give a weight; undefined if it is not eligible. */
  readonly calculation?: Weight & {
    /** Amounts in wei. */
    readonly stake: string;
    readonly minimumStake: string;
    readonly quality: number;
    readonly reputation: number;
  };
  readonly items: readonly Explanation[];
}
