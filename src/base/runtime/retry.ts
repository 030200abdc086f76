/** Repeats work that failed, a limited number of times. */
import { systemClock } from "./clock.js";

export interface RetryOptions {
  /** Number of attempts, including the first one. */
  readonly attempts: number;
  /** Returns the milliseconds until the next attempt; undefined for an error that waiting cannot end. */
  readonly delayAfter: (error: unknown) => number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** @throws the last error of `work`; the signal's reason if it is aborted during a delay */
export async function retry<T>(work: () => Promise<T>, { attempts, delayAfter, signal }: RetryOptions): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work();
    } catch (error) {
      const delay = attempt < attempts ? delayAfter(error) : undefined;
      if (delay === undefined) throw error;
      await systemClock.sleep(delay, signal);
    }
  }
}
