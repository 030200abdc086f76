/** Waits for an unavailable ledger when a long-running process starts. */
import { Backoff } from "./backoff.js";
import { isPassing } from "./errors.js";

export interface Waiting {
  readonly signal: AbortSignal;
  /** Called once, with the reason. */
  readonly onWait: (error: unknown) => void;
  readonly backoff?: Backoff;
}

/** Repeats `work` as long as waiting can help. @throws the last error, also when `signal` ends the waiting */
export async function whenReachable<T>(
  work: () => Promise<T>,
  { signal, onWait, backoff = new Backoff() }: Waiting,
): Promise<T> {
  for (let isTold = false; ; isTold = true) {
    try {
      return await work();
    } catch (error) {
      if (!isPassing(error) || signal.aborted) throw error;
      if (!isTold) onWait(error);
      await backoff.wait(signal);
      if (signal.aborted) throw error;
    }
  }
}
