/** An attempt of a ceremony while it is reconstructed from its events. */
import type { Source } from "../../lines.js";
import type { Failure, Phase, PhaseSpan } from "./view.js";

export interface Person {
  account: string;
  seat: number;
  /** When the validator was invited; 0 for dealers. */
  invited: number;
  accepted?: Source;
  dealt?: Source;
  /**
   * Whether the validator has complained about a dealing or acknowledged its shares, even if a later complaint voided
   * that acknowledgement.
   */
  judged?: boolean;
  acknowledged?: Source | undefined;
  counted: boolean;
}

export interface Draft {
  readonly attempt: number;
  readonly phases: PhaseSpan[];
  /** The id of the attempt's first event. */
  readonly first: number;
  readonly seats: number;
  phase: Phase;
  /** Why the attempt failed. */
  cause?: string;
  deadline: number;
  people: Map<string, Person>;
  /** Invited validators that did not accept in time, each with its deadline. */
  absent: (Person & { readonly until: number })[];
  dealers: Map<string, Person>;
  failures: Failure[];
  hashes: Set<string>;
}
