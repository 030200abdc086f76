/** Repeats work that failed, within a limit, and computes delays between attempts. */
import { type Clock, pause, systemClock } from "./clock.js";

interface Limits {
  /** Number of attempts, including the first one. */
  readonly attempts?: number;
  /** Time after which a failure is final. An attempt in progress is not interrupted. */
  readonly milliseconds?: number;
  readonly signal?: AbortSignal | undefined;
}

/** Every retry has at least one limit. */
type Limited = { readonly attempts: number } | { readonly milliseconds: number } | { readonly signal: AbortSignal };

interface Policy {
  /**
   * Returns the milliseconds until the next attempt, or undefined for a permanent error. Not called after the last
   * attempt.
   * @param failed number of attempts so far
   */
  readonly delayAfter: (error: unknown, failed: number) => number | undefined | Promise<number | undefined>;
  /**
   * On abort, throw the last error from `work` instead of the signal's reason. Use it where that error is more
   * informative.
   */
  readonly keepsErrorOnAbort?: boolean;
  readonly clock?: Clock;
}

export type RetryOptions = Limits & Limited & Policy;

/** Deadlines use monotonic time, so that changing the system clock does not affect them. */
const monotonic: Clock = { ...systemClock, now: () => performance.now() };

/**
 * @throws the last error of `work`; errors of `delayAfter`; the signal's reason if it is aborted before another attempt
 */
export async function retry<T>(work: () => Promise<T>, options: RetryOptions): Promise<T> {
  const { attempts = Infinity, milliseconds = Infinity, signal, delayAfter, clock = monotonic } = options;
  const end = clock.now() + milliseconds;
  for (let attempt = 1; ; attempt++) {
    try {
      return await work();
    } catch (error) {
      const delay = attempt < attempts && clock.now() < end ? await delayAfter(error, attempt) : undefined;
      if (delay === undefined) throw error;
      if (delay > 0) await pause(delay, signal, clock);
      if (signal?.aborted) throw options.keepsErrorOnAbort ? error : signal.reason;
    }
  }
}

export interface BackoffRange {
  readonly firstMilliseconds: number;
  readonly longestMilliseconds: number;
}

const LEDGER_RANGE: BackoffRange = { firstMilliseconds: 250, longestMilliseconds: 15_000 };

/**
 * Returns between half and all of a delay that doubles with each failure, so that the clients of a restarted server do not all return
 * at once.
 * @param earlier number of failures before the last one
 * @param random in [0, 1)
 */
export function backoff(earlier: number, range = LEDGER_RANGE, random = Math.random()): number {
  return (Math.min(range.longestMilliseconds, range.firstMilliseconds * 2 ** earlier) * (1 + random)) / 2;
}
