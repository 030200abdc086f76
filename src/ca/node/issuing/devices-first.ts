/**
 * Makes the copying of records wait while devices request certificates (docs/protocol/committee.md, section 2.5). Each
 * wait is bounded, and all waiting ends early in a term, so that no load can keep a copy from ending in time.
 */
import { type Clock, pause, seconds, steadySeconds } from "../../../base/runtime/clock.js";

/** A page waits until no device has asked for this many milliseconds. */
export const LULL_MILLISECONDS = 200;
/**
 * Longest wait in milliseconds before a page is requested, and before one is served. The second is far below
 * `GRACE_MILLISECONDS`, after which a reader counts a member as absent.
 */
export const LONGEST_WAIT = { reading: 300, serving: 100 } as const;
/** The part of an epoch, or of a certificate period if that is shorter, in which copies wait. */
const YIELDING_PART = 1 / 4;

export interface TermTimes {
  /** When the committee took office, in seconds since 1970. */
  readonly time: number;
  readonly periodSeconds: number;
  /** 0 if the committee does not rotate. */
  readonly epochSeconds: number;
}

export class DevicesFirst {
  readonly #clock: Clock;
  /** Seconds since 1970 from which nothing waits. */
  #end = 0;
  /** Steady milliseconds of the last request. */
  #asked = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @param term undefined if its copies must not wait */
  begin(term: TermTimes | undefined): void {
    this.#end = term ? term.time + YIELDING_PART * Math.min(term.periodSeconds, term.epochSeconds || Infinity) : 0;
  }

  noteRequest(): void {
    this.#asked = this.#now();
  }

  /**
   * Await this before a page. The first page of a table never waits, so small meshes are not delayed.
   * @param from the page's first device
   */
  async beforePage(side: keyof typeof LONGEST_WAIT, from: number, signal?: AbortSignal): Promise<void> {
    if (from === 0 || seconds(this.#clock) >= this.#end) return;
    for (let left: number = LONGEST_WAIT[side]; ;) {
      const wait = Math.min(left, this.#asked + LULL_MILLISECONDS - this.#now());
      if (wait <= 0) return;
      await pause(wait, signal, this.#clock);
      left -= wait;
    }
  }

  #now(): number {
    return Math.round(1000 * steadySeconds(this.#clock));
  }
}
