/**
 * Makes the copying of records wait while it slows certificates down (docs/protocol/committee.md, section 2.5). Each
 * wait is bounded, and all waiting ends early in a term, so that no load can keep a copy from ending in time.
 */
import { type Clock, pause, seconds } from "../../../base/runtime/clock.js";

/** The wait before a page is the mean duration of recent certificates minus this time. */
const TOLERATED_MILLISECONDS = 250;
/** Longest wait. It is far below `GRACE_MILLISECONDS`, after which a reader counts a member as absent. */
const LONGEST_MILLISECONDS = 1_000;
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
  /** The number of pages that have waited. */
  delayedPages = 0;
  readonly #clock: Clock;
  readonly #certificateMilliseconds: () => number;
  /** Seconds since 1970 from which nothing waits. */
  #end = 0;

  /** @param certificateMilliseconds returns the mean duration of the certificates that this member has recently collected */
  constructor(clock: Clock, certificateMilliseconds: () => number) {
    this.#clock = clock;
    this.#certificateMilliseconds = certificateMilliseconds;
  }

  /** @param term undefined if its copies must not wait */
  begin(term: TermTimes | undefined): void {
    this.#end = term ? term.time + YIELDING_PART * Math.min(term.periodSeconds, term.epochSeconds || Infinity) : 0;
  }

  /**
   * Await this before requesting or serving a page. The first page of a table never waits, so small meshes are not delayed.
   * @param from the page's first device
   */
  async beforePage(from: number, signal?: AbortSignal): Promise<void> {
    if (from === 0 || seconds(this.#clock) >= this.#end) return;
    const wait = Math.min(LONGEST_MILLISECONDS, this.#certificateMilliseconds() - TOLERATED_MILLISECONDS);
    if (wait <= 0) return;
    this.delayedPages++;
    await pause(wait, signal, this.#clock);
  }
}
