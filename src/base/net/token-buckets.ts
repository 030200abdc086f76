/** Rate limits for many callers, in bounded memory. */
import { BoundedMap } from "../collections/bounded-map.js";

export interface TokenBucketOptions {
  /** Tokens added each second. */
  readonly perSecond: number;
  /** Initial and maximum number of tokens of a caller. */
  readonly burst: number;
  /** Maximum number of remembered callers; the least recently seen one is removed first. */
  readonly maximumKeys?: number;
  /** Milliseconds, from any monotonic clock. */
  readonly now?: () => number;
}

export class TokenBuckets {
  readonly #perSecond: number;
  readonly #burst: number;
  readonly #now: () => number;
  /** Ordered by last use, the oldest first. */
  readonly #buckets: BoundedMap<string, { tokens: number; at: number }>;

  constructor({ perSecond, burst, maximumKeys = 10_000, now = () => performance.now() }: TokenBucketOptions) {
    this.#perSecond = perSecond;
    this.#burst = burst;
    this.#buckets = new BoundedMap(maximumKeys);
    this.#now = now;
  }

  /** Returns the tokens that `key` has now, with their fraction. */
  left(key: string): number {
    return this.#filled(key, this.#now());
  }

  /** Returns the whole seconds until `key` has `cost` tokens, 0 if it has them now. Takes nothing. */
  wait(key: string, cost = 1): number {
    return this.#secondsUntil(this.left(key), cost);
  }

  /**
   * Takes `cost` tokens of `key` and returns 0; if there are too few, takes nothing and returns the whole seconds to
   * wait.
   */
  take(key: string, cost = 1): number {
    const at = this.#now();
    const tokens = this.#filled(key, at);
    this.#buckets.set(key, { tokens: tokens >= cost ? tokens - cost : tokens, at });
    return this.#secondsUntil(tokens, cost);
  }

  /** Refunds tokens once the real cost is known. A negative amount takes tokens, and may leave a negative balance. */
  giveBack(key: string, tokens = 1): void {
    const at = this.#now();
    this.#buckets.set(key, { tokens: this.#filled(key, at) + tokens, at });
  }

  #secondsUntil(tokens: number, cost: number): number {
    return tokens >= cost ? 0 : Math.max(1, Math.ceil((cost - tokens) / this.#perSecond));
  }

  #filled(key: string, at: number): number {
    const bucket = this.#buckets.get(key);
    if (bucket === undefined) return this.#burst;
    return Math.min(this.#burst, bucket.tokens + (Math.max(0, at - bucket.at) / 1000) * this.#perSecond);
  }
}
