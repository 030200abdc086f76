/** Logs the time left in a phase when this member acts in a key ceremony: a late dealing is slashed. */
import { type Clock, seconds } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";
import type { CeremonyEffect } from "../../core/ceremony/effects.js";

/** Consequence if a required action is not on the ledger at the end of its phase. */
const OWED: Readonly<Partial<Record<CeremonyEffect["name"], string>>> = {
  accept: "another candidate takes its seat",
  deal: "it can be slashed",
  acknowledge: "the ceremony may fail, and this validator is invited last from then on",
};
/** Fraction of a phase below which the remaining time is logged as a warning: a transaction may take some blocks. */
const LITTLE = 1 / 4;

export interface PhaseTimes {
  /** Last second of the phase, Unix time. */
  readonly deadline: number;
  readonly phaseSeconds: number;
}

export class PhaseWatch {
  readonly #clock: Clock;
  readonly #log: Logger;
  #last = "";

  constructor(clock: Clock, log: Logger) {
    this.#clock = clock;
    this.#log = log;
  }

  /** Called when this member sends a required action. Logs once for each phase. */
  acts(action: CeremonyEffect["name"], { deadline, phaseSeconds }: PhaseTimes): void {
    const consequence = OWED[action];
    const name = `${action} ${deadline}`;
    if (consequence === undefined || name === this.#last) return;
    this.#last = name;
    const secondsLeft = deadline - seconds(this.#clock);
    const facts = { action, secondsLeft, phaseSeconds };
    if (secondsLeft < 0) {
      this.#log.error(facts, `this validator is too late in the key ceremony, by ${-secondsLeft} s: ${consequence}`);
    } else if (secondsLeft < LITTLE * phaseSeconds) {
      const left = `${secondsLeft} of ${phaseSeconds} s are left`;
      this.#log.warn(facts, `this validator acts late in the key ceremony: ${left}, after which ${consequence}`);
    } else this.#log.info(facts, "acting in the key ceremony");
  }
}
