/** The candidates for the committee: stake, state and history. */
import type { Seen, Source } from "../../lines.js";
import type { Manifest } from "../../manifest.js";

export const manifest: Manifest = {
  name: "validators",
  title: "Validators",
  group: "Health",
  order: 10,
  paths: ["/validators", "/validators/:account"],
};

export type ValidatorState = "admitted" | "active" | "exiting" | "exited";

export interface ValidatorLine {
  readonly account: string;
  readonly state: ValidatorState;
  readonly operator: string;
  /** The stake in wei. */
  readonly stake: string;
  readonly endpoint: string;
  readonly scope: string;
  /** Seat in the committee in office; 0 for none. */
  readonly seat: number;
  /** Quality and reputation, each on a scale from 0 to 15. */
  readonly quality: number;
  readonly reputation: number;
  /** Whether quality and reputation were measured, as opposed to a newcomer's initial values. */
  readonly isRated: boolean;
  /** The transaction that last changed the validator's registration. */
  readonly source: Source;
  /** The validator's newest transaction of any kind. */
  readonly seen?: Seen;
}

export interface Slash {
  readonly offence: string;
  /** The slashed amount and the remaining stake, in wei. */
  readonly amount: string;
  readonly left: string;
  readonly source: Source;
}

/** A validator's part in one ceremony, or the reason why it had none. */
export interface CeremonyPart {
  readonly ceremony: string;
  readonly attempt: number;
  /** Its seat in the ceremony's new committee; 0 for none. */
  readonly seat: number;
  readonly words: string;
  /** Whether the validator failed a duty. */
  readonly failed: boolean;
}

export interface ValidatorDetail extends ValidatorLine {
  /** The name whose hash is `operator`, if the explorer was given it. */
  readonly operatorName?: string;
  readonly tlsPin: string;
  /** Time from which its stake can be withdrawn, seconds since 1970; 0 before it leaves. */
  readonly withdrawable: number;
  /** Whether it can be invited: active, with half of the minimum stake. */
  readonly eligible: boolean;
  readonly minimumStake: string;
  readonly slashes: readonly Slash[];
  readonly parts: readonly CeremonyPart[];
}

export interface ValidatorCounts {
  readonly all: number;
  /** Members of the committee in office. */
  readonly office: number;
  readonly active: number;
  readonly admitted: number;
  readonly exiting: number;
  readonly exited: number;
}
