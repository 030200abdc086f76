/**
 * Chooses Retry-After values for rejected clients. With a fixed value they would all retry together and be rejected
 * again. Each client instead gets the next free time slot, so that retries arrive at a rate that the server can handle.
 */
import { BoundedMap } from "../collections/bounded-map.js";

export interface RetrySpreadOptions {
  /**
   * The maximum delay. A client that would wait longer gets a random delay between half of this value and all of it.
   */
  readonly longestSeconds: number;
  /** Milliseconds, from any monotonic clock. */
  readonly now?: (() => number) | undefined;
  /** Numbers in [0, 1). */
  readonly random?: (() => number) | undefined;
}

const MAXIMUM_CROWDS = 10_000;

export class RetrySpread {
  readonly #longest: number;
  readonly #now: () => number;
  readonly #random: () => number;
  /** The next unassigned retry time for each group of clients. */
  readonly #free = new BoundedMap<string, number>(MAXIMUM_CROWDS);

  constructor({ longestSeconds, now = () => performance.now(), random = Math.random }: RetrySpreadOptions) {
    this.#longest = longestSeconds;
    this.#now = now;
    this.#random = random;
  }

  /**
   * Returns the Retry-After value for the next client, in whole seconds.
   * @param crowd identifies the group of clients that compete for the same capacity
   * @param spacing milliseconds between two clients' retries
   */
  next(crowd: string, spacing: number, leastSeconds: number): number {
    const now = this.#now();
    const wait = Math.max(1000 * leastSeconds, (this.#free.get(crowd) ?? now) - now);
    if (wait > 1000 * this.#longest)
      return Math.max(leastSeconds, Math.ceil((this.#longest * (1 + this.#random())) / 2));
    this.#free.set(crowd, now + wait + spacing);
    return Math.floor(wait / 1000);
  }
}
