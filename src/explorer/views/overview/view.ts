/** Summary of the mesh: its health according to the ledger and the validators' side ports, and any problems. */
import type { NodeCount } from "../../../committee/core/margin.js";
import type { Condition } from "../../../committee/core/condition.js";
import type { EventLine, Seen, Source } from "../../lines.js";
import type { Manifest } from "../../manifest.js";
import type { CeremonyLine } from "../ceremonies/view.js";
import type { HeadLine } from "../revocation/view.js";
import type { FirstFailure } from "../../../ca/core/time-left.js";

export const manifest: Manifest = { name: "overview", title: "Overview", group: "Health", order: 0, paths: ["/"] };

export type Level = "good" | "note" | "warning" | "bad";

/** Result of a health check. */
export interface Finding {
  readonly level: Level;
  readonly title: string;
  readonly detail: string;
  /** The problem in a few words, for titles of tabs; by default `title`. */
  readonly brief?: string;
  /** Set if the problem stops signing, or at the level "warning" may stop it: the reason, as a clause. */
  readonly obstacle?: string;
  /** Page with details. */
  readonly path?: string;
  /** The first step that an operator should take. */
  readonly remedy?: string;
}

export interface Seat {
  readonly seat: number;
  readonly account: string;
  readonly endpoint: string;
  readonly scope: string;
  /** Whether the member is still eligible: active, with enough stake. */
  readonly sound: boolean;
  readonly words: string;
  /** Evidence that the member may be down, from its health report or from duties missed since its last transaction. */
  readonly silent?: string;
  /** The state from the member's `/health`; undefined if the explorer does not poll it. */
  readonly condition?: Condition;
  /** Set if it has just taken its seat, and waits no longer than is normal. */
  readonly isPreparing?: true;
  /** Set if it refuses to sign, or does not answer. */
  readonly isDown?: true;
  /** The validator's newest transaction. */
  readonly seen?: Seen;
}

/** The state that pages show for a seat with `isPreparing`. */
export const PREPARING = "takes office";

/** A candidate without a seat that is down, or missed a deadline of the newest ceremonies and has sent nothing since. */
export interface SilentCandidate {
  readonly account: string;
  readonly endpoint: string;
  readonly condition?: Condition;
  /** Describes the outage or the missed duty. */
  readonly silent: string;
  readonly isDown?: true;
}

export interface Deadline {
  readonly title: string;
  /** Seconds since 1970. */
  readonly at: number;
  readonly path: string;
  /** Whether the due time was missed by more than the tolerance. A finding then explains the delay. */
  readonly isOverdue: boolean;
}

/** The state of the mesh as all pages show it. */
export interface Health {
  readonly level: Level;
  readonly title: string;
  /** Title of the most severe finding that is a warning or bad. */
  readonly problem?: string;
  /** A short form of `words`, such as "Seats 4 and 6 silent". */
  readonly brief?: string;
  /** A summary: whether the committee signs, the most severe problem, and problems with members or the handover. */
  readonly words: string;
  /** The first step that an operator should take about the problem. */
  readonly remedy?: string;
  /** Why the mesh cannot sign. It is not certain if it rests on missed duties, or on the explorer's own node. */
  readonly obstacle?: { readonly reason: string; readonly isCertain: boolean };
  /** Worst first. */
  readonly findings: readonly Finding[];
  /** Time of the evaluation, seconds since 1970. */
  readonly asOf: number;
  /** If false, `level` and `spare` rest on the ledger alone, which shows an outage late. */
  readonly validatorsAsked: boolean;
  /** What ends first, so that devices fail, if nothing more is signed. */
  readonly timeLeft?: FirstFailure;
  /** Set if the node is unavailable: `asOf` is then the time of the last known block, and this says what happens next. */
  readonly next?: string;
  /** The newest transaction with a signature of the swarm. */
  readonly signature?: Seen;
  /** Number of seats or ledger nodes that may still fail, whichever is less; negative if too few are left. */
  readonly spare?: number;
  /** The votes on a consortium's ledger, as more than f members report them. */
  readonly ledgerNodes?: NodeCount;
  /** Members in office. */
  readonly seats: readonly Seat[];
  /** Validators without a seat that may be down. */
  readonly silentCandidates: readonly SilentCandidate[];
}

export interface Overview {
  readonly meshId: string;
  readonly genesis?: Source;
  readonly health: Health;
  /** The same as `health.findings`. */
  readonly findings: readonly Finding[];
  readonly office?: {
    readonly generation: number;
    readonly epoch: number;
    readonly n: number;
    readonly t: number;
    readonly f: number;
    readonly seats: readonly Seat[];
    /** Number of eligible seats beyond the t needed for a signature. */
    readonly margin: number;
    /** End of its term, seconds since 1970; undefined if the term does not end. */
    readonly until?: number;
    /** When the weights for the next committee were locked; undefined until then. */
    readonly rotationBegan?: number;
    /** Duration of the rotation by which it took office; undefined if there was none. */
    readonly handoverSeconds?: number;
    readonly source: Source;
  };
  /** The beacon for the committee of `epoch`; undefined before the first draw. */
  readonly beacon?: { readonly epoch: number; readonly value: string; readonly source: Source };
  readonly ceremony?: CeremonyLine;
  readonly head?: HeadLine;
  readonly deadlines: readonly Deadline[];
  readonly totals: {
    readonly validators: number;
    readonly fleets: number;
    readonly devices: number;
    readonly revoked: number;
    readonly held: number;
    readonly gasToday: number;
    /** Fees in wei, as text. */
    readonly feesToday: string;
    readonly feesYesterday: string;
    /** The part of today's fees that does not recur. */
    readonly oneOffFeesToday: string;
  };
  readonly parameters: Readonly<Record<string, string>>;
  /** Newest first. */
  readonly recent: readonly EventLine[];
  /** Time for which `findings` were evaluated, seconds since 1970. */
  readonly asOf: number;
}
