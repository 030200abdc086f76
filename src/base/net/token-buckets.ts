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

  /** Returns the whole seconds until `key` has `cost` tokens, 0 if it has them now. Takes nothing. */
  wait(key: string, cost = 1): number {
    const bucket = this.#buckets.get(key);
    const tokens = bucket === undefined ? this.#burst : this.#filled(bucket, this.#now());
    return tokens >= cost ? 0 : Math.max(1, Math.ceil((cost - tokens) / this.#perSecond));
  }

  /**
   * Takes `cost` tokens of `key` and returns 0; if there are too few, takes nothing and returns the whole seconds to
   * wait.
   */
  take(key: string, cost = 1): number {
    const at = this.#now();
    const last = this.#buckets.get(key);
    const tokens = last === undefined ? this.#burst : this.#filled(last, at);
    const enough = tokens >= cost;
    this.#buckets.set(key, { tokens: enough ? tokens - cost : tokens, at });
    return enough ? 0 : Math.max(1, Math.ceil((cost - tokens) / this.#perSecond));
  }

  #filled(bucket: { readonly tokens: number; readonly at: number }, at: number): number {
    return Math.min(this.#burst, bucket.tokens + (Math.max(0, at - bucket.at) / 1000) * this.#perSecond);
  }
}
