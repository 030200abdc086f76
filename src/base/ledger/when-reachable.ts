/** Waits for an unavailable ledger when a long-running process starts. */
import { type BackoffRange, backoff, retry } from "../runtime/retry.js";
import { isPassing } from "./errors.js";

export interface Waiting {
  readonly signal: AbortSignal;
  /** Called once, with the reason. */
  readonly onWait: (error: unknown) => void;
  readonly range?: BackoffRange;
}

/** Repeats `work` as long as waiting can help. @throws the last error, also when `signal` ends the waiting */
export function whenReachable<T>(work: () => Promise<T>, { signal, onWait, range }: Waiting): Promise<T> {
  const delayAfter = (error: unknown, failed: number): number | undefined => {
    if (!isPassing(error) || signal.aborted) return undefined;
    if (failed === 1) onWait(error);
    return backoff(failed - 1, range);
  };
  return retry(work, { signal, delayAfter, keepsErrorOnAbort: true });
}
