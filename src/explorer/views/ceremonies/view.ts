/** Key ceremonies step by step: actions, failures and costs. */
import type { EventLine, Source } from "../../lines.js";
import type { Manifest } from "../../manifest.js";

export const manifest: Manifest = {
  name: "ceremonies",
  title: "Ceremonies",
  group: "Committees",
  order: 52,
  paths: ["/ceremonies", "/ceremonies/:ceremony"],
};

export interface CeremonyLine {
  readonly ceremony: string;
  readonly kind: "key generation" | "resharing" | "re-key";
  readonly seats: number;
  readonly threshold: number;
  readonly attempts: number;
  readonly phase: Phase;
  /** The current phase's deadline in seconds since 1970; 0 once the ceremony has ended. */
  readonly deadline: number;
  readonly failures: number;
  /** Course of the newest attempt: "took 9 s; slowest: seat 6", "waits for seat 4 to accept". */
  readonly words: string;
  readonly started: Source;
  readonly ended?: Source;
}

export type Phase = "accept" | "deal" | "complain" | "acknowledge" | "active" | "failed";

/** Members seldom complain in the phase `complain`: they check their shares, and most acknowledge them at once. */
export const PHASE_TITLES: Readonly<Record<Phase, string>> = {
  accept: "Accept",
  deal: "Deal",
  complain: "Check shares",
  acknowledge: "Finish",
  active: "In office",
  failed: "Failed",
};

/** A validator in one attempt. */
export interface Participant {
  readonly account: string;
  /** 0 before seats are assigned. */
  readonly seat: number;
  /** When the validator was invited, in seconds since 1970; 0 for members of the previous committee. */
  readonly invited: number;
  readonly accepted?: Source;
  readonly dealt?: Source;
  readonly acknowledged?: Source | undefined;
  /** Whether its dealing is among those from which the shares are computed. */
  readonly counted: boolean;
}

export interface Failure {
  readonly account: string;
  readonly seat: number;
  readonly words: string;
  /** True if the member missed a deadline, false if it submitted something invalid. */
  readonly isMissed: boolean;
  /** Slashed stake in wei; "0" for none. */
  readonly cost: string;
  readonly source: Source;
}

/** A phase of an attempt; times are seconds since 1970. */
export interface PhaseSpan {
  readonly phase: Phase;
  readonly start: number;
  readonly deadline: number;
  /** Undefined until the phase ends. */
  readonly end?: number;
}

export type Duty = "accept" | "deal" | "acknowledge";

/** A member's duty, from the start of its phase to the member's transaction, or to the end of the phase without one. */
export interface Bar {
  readonly duty: Duty;
  readonly start: number;
  /** Undefined while the member is awaited. */
  readonly end?: number;
  readonly state: "done" | "missed" | "awaited";
  /** Why the dealing was not used for the key; undefined if it was. */
  readonly uncounted?: string;
  readonly source?: Source;
}

export interface TimelineRow {
  readonly account: string;
  /** Seat in the next committee, and in the committee that deals; 0 for none. */
  readonly seat: number;
  readonly dealer: number;
  readonly bars: readonly Bar[];
}

export interface Timeline {
  readonly start: number;
  /** Undefined while the attempt lasts. */
  readonly end?: number;
  readonly phases: readonly PhaseSpan[];
  readonly rows: readonly TimelineRow[];
  /** A summary, such as "took 9 s; slowest: seat 6". */
  readonly words: string;
}

/** The cause of a failed attempt in which enough members performed their duties. */
export const NOT_ACTIVATED = "enough members acknowledged their shares, but none put the committee into office in time";

export interface Attempt {
  readonly attempt: number;
  readonly phase: Phase;
  /** Why it failed: "too few validators accepted". */
  readonly cause?: string;
  readonly deadline: number;
  readonly participants: readonly Participant[];
  /** In a handover, the outgoing committee, which deals shares to the `participants`. */
  readonly dealers: readonly Participant[];
  readonly failures: readonly Failure[];
  /** The total gas used by the attempt's transactions. */
  readonly gas: number;
  readonly timeline: Timeline;
}

/** A ceremony, reconstructed from its events. */
export interface CeremonyStory extends CeremonyLine {
  /** The attempts, newest first. */
  readonly list: readonly Attempt[];
  readonly gas: number;
  /** The next step, in one sentence. */
  readonly next: string;
}

export interface CeremonyDetail extends CeremonyStory {
  readonly events: readonly EventLine[];
}
