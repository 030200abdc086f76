/**
 * Chooses Retry-After for refused clients. With one fixed value a crowd returns at once, and is refused again. Here each
 * client gets the next free moment, so that they return at the rate at which they can be served.
 */
import { BoundedMap } from "../collections/bounded-map.js";

export interface RetrySpreadOptions {
  /** Clients beyond it are spread at random over its second half. */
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
  /** The first moment that was not given to a client yet, by crowd. */
  readonly #free = new BoundedMap<string, number>(MAXIMUM_CROWDS);

  constructor({ longestSeconds, now = () => performance.now(), random = Math.random }: RetrySpreadOptions) {
    this.#longest = longestSeconds;
    this.#now = now;
    this.#random = random;
  }

  /**
   * Returns the whole seconds after which one more client should return.
   * @param crowd name of the clients that wait for each other
   * @param spacing milliseconds between two of them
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
