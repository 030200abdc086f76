/** Decides how often and after which delays a device repeats a request when too few members answered correctly. */
import type { GatherError } from "../../committee/core/gather.js";
import { backoffMilliseconds, handoverMilliseconds } from "./backoff.js";
import { isCrowded, isReadySoon, tooFewAnswers } from "./refusals.js";

/**
 * Additional rounds during a handover or the renewal of the members' certificates, about a second apart. The limit
 * bounds the effect of members that falsely report one; afterwards the delays double.
 */
const SOON_ROUNDS = 60;

/** Additional rounds while members are overloaded. Each follows their Retry-After, which `Mesh.ask` waits for. */
const CROWDED_ROUNDS = 30;

/** Maximum number of immediate retries after a newer committee list, which may explain the previous failures. */
const NEWER_LISTS = 8;

export class Patience {
  readonly #attempts: number;
  readonly #random: () => number;
  #failed = 0;
  #soon = 0;
  #lists = 0;
  #crowded = 0;

  /** @param attempts rounds that may fail for other reasons than a handover, a renewal or overload */
  constructor(attempts: number, random: () => number) {
    this.#attempts = attempts;
    this.#random = random;
  }

  /**
   * Returns the milliseconds until the next round after a failed one.
   * @param hasNewerList whether the committee list was replaced since
   * @throws SwarmkeepError `too-few-validators` after the last one
   */
  after<Member>(error: GatherError<Member>, hasNewerList = false): number {
    if (hasNewerList && this.#lists < NEWER_LISTS) {
      this.#lists += 1;
      return 0;
    }
    if (isReadySoon(error) && this.#soon < SOON_ROUNDS) {
      this.#soon += 1;
      return handoverMilliseconds(this.#random());
    }
    if (isCrowded(error) && this.#crowded < CROWDED_ROUNDS) {
      this.#crowded += 1;
      return handoverMilliseconds(this.#random());
    }
    this.#failed += 1;
    if (this.#failed >= this.#attempts) throw tooFewAnswers(error);
    return backoffMilliseconds(this.#failed, this.#random());
  }
}
