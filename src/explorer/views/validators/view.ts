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
  /** Wei. */
  readonly stake: string;
  readonly endpoint: string;
  readonly scope: string;
  /** Seat in the committee in office; 0 for none. */
  readonly seat: number;
  /** Classes, 0 to 15. */
  readonly quality: number;
  readonly reputation: number;
  /** Whether these are results; a newcomer has initial values. */
  readonly isRated: boolean;
  /** Transaction of its last change. */
  readonly source: Source;
  /** Its newest transaction of any kind. */
  readonly seen?: Seen;
}

export interface Slash {
  readonly offence: string;
  /** Wei. */
  readonly amount: string;
  readonly left: string;
  readonly source: Source;
}

/** A validator's part in one ceremony, or the reason why it had none. */
export interface CeremonyPart {
  readonly ceremony: string;
  readonly attempt: number;
  readonly seat: number;
  readonly words: string;
  /** Whether the validator failed a duty. */
  readonly failed: boolean;
}

export interface ValidatorDetail extends ValidatorLine {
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
