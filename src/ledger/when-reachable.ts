/** Waits for an unavailable ledger when a long-running process starts. */
import { type BackoffRange, backoff, retry } from "../base/runtime/retry.js";
import { isTransientLedgerError } from "./errors.js";

/** A short backoff, so that a validator notices within seconds that its nodes are reachable again. */
export const SOON: BackoffRange = { firstMilliseconds: 250, longestMilliseconds: 4_000 };

export interface Waiting {
  readonly signal: AbortSignal;
  /** Called once, with the reason. */
  readonly onWait: (error: unknown) => void;
  /** Whether to try again after an error; by default `isTransientLedgerError`. */
  readonly waitsFor?: (error: unknown) => boolean;
  readonly range?: BackoffRange;
}

/** Repeats `work` as long as waiting can help. @throws the last error, also when `signal` ends the waiting */
export function whenReachable<T>(
  work: () => Promise<T>,
  { signal, onWait, range = SOON, waitsFor = isTransientLedgerError }: Waiting,
): Promise<T> {
  const delayAfter = (error: unknown, failed: number): number | undefined => {
    if (!waitsFor(error) || signal.aborted) return undefined;
    if (failed === 1) onWait(error);
    return backoff(failed - 1, range);
  };
  return retry(work, { signal, delayAfter, keepsErrorOnAbort: true });
}
