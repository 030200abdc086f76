/** An attempt of a ceremony while it is reconstructed from its events. */
import type { Source } from "../../lines.js";
import type { Failure, Phase, PhaseSpan } from "./view.js";

export interface Person {
  account: string;
  seat: number;
  /** Time of its invitation; 0 for dealers. */
  invited: number;
  accepted?: Source;
  dealt?: Source;
  /** Complained, or acknowledged an outcome, even if that is void now. */
  judged?: boolean;
  acknowledged?: Source | undefined;
  counted: boolean;
}

export interface Draft {
  readonly attempt: number;
  readonly phases: PhaseSpan[];
  /** Number of its first event. */
  readonly first: number;
  readonly seats: number;
  phase: Phase;
  /** Why it failed. */
  cause?: string;
  deadline: number;
  people: Map<string, Person>;
  /** Those that did not accept in time, with the end of their time. */
  absent: (Person & { readonly until: number })[];
  dealers: Map<string, Person>;
  failures: Failure[];
  hashes: Set<string>;
}
