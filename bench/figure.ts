/**
 * A figure of this project: an operation, its cost, the limit that tests enforce, and the best published value
 * elsewhere.
 */

export interface Figure {
  readonly operation: string;
  /** The limit that tests enforce, if any. */
  readonly goal: number | undefined;
  /** Whether the goal is a lower limit; by default it is an upper one. */
  readonly atLeast?: boolean;
  /** Best published value elsewhere, in the same unit; undefined if there is none. */
  readonly best: number | undefined;
  /** Source of `best`, or how others solve it. */
  readonly source: string | undefined;
}

/** Gas of a complete transaction, from its receipt, unless the figure states otherwise. */
export interface GasFigure extends Figure {
  measure(): Promise<number>;
}

export interface OffchainFigure extends Figure {
  readonly unit: string;
  /** A program required for the measurement, which is skipped without it. */
  readonly requires?: string;
  /**
   * Returns its value, or by operation those of all figures that are measured in the same run.
   * @param size a smaller one for a trial, whose value is not stored
   */
  measure(size?: number): Promise<number | Readonly<Record<string, number>>>;
}

/** A row of bench/results/gas.json. */
export interface GasRow {
  readonly operation: string;
  readonly gas: number;
  readonly goal: number | null;
  readonly atLeast: boolean;
  readonly best: number | null;
  readonly source: string | null;
  /** The first version of Swarmkeep that includes the measured code. */
  readonly version: string;
}

/** A row of bench/results/offchain.json. */
export interface OffchainRow extends Omit<GasRow, "gas"> {
  readonly value: number;
  readonly unit: string;
  /** The model of the processor that has measured it. Older rows have none. */
  readonly processor?: string;
}

type Goal = Pick<Figure | GasRow, "goal" | "atLeast">;

/** Returns whether a measured value meets a goal, or there is none. */
export function meetsGoal({ goal, atLeast }: Goal, value: number): boolean {
  if (goal === null || goal === undefined) return true;
  return atLeast === true ? value >= goal : value <= goal;
}

/** Returns a goal with its direction; nothing if there is none. */
export function goalText({ goal, atLeast }: Goal): string {
  return goal === null || goal === undefined ? "" : `${atLeast === true ? "≥" : "≤"} ${goal.toLocaleString("en-US")}`;
}
