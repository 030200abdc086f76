/** Queues that limit the work that runs at the same time. Work begins in the order of the calls, also after a failure. */
import pLimit, { type LimitFunction } from "p-limit";

const MAXIMUM_WAITING = 4_096;

export class WorkQueue {
  readonly #limit: LimitFunction;
  readonly #whenFull: (() => Error) | undefined;

  /**
   * @param whenFull returns the error for work that would have to wait behind 4,096 others. Required unless the callers are limited
   * themselves, as the requests of a daemon are.
   */
  constructor(atOnce = 1, whenFull?: () => Error) {
    this.#limit = pLimit(atOnce);
    this.#whenFull = whenFull;
  }

  /** Whether further work would have to wait. */
  get isBusy(): boolean {
    return this.#limit.activeCount >= this.#limit.concurrency;
  }

  /** @throws the errors of `whenFull` and `work` */
  run<T>(work: () => T | Promise<T>): Promise<T> {
    if (this.#whenFull !== undefined && this.#limit.pendingCount >= MAXIMUM_WAITING) {
      return Promise.reject(this.#whenFull());
    }
    return this.#limit(work);
  }
}

/** Runs one piece of work at a time for each key, such as a file. Keys without work take no memory. */
export class KeyedQueues {
  readonly #queues = new Map<string, { readonly queue: WorkQueue; users: number }>();

  async run<T>(key: string, work: () => Promise<T>): Promise<T> {
    const entry = this.#queues.get(key) ?? { queue: new WorkQueue(), users: 0 };
    this.#queues.set(key, entry);
    entry.users++;
    try {
      return await entry.queue.run(work);
    } finally {
      if (--entry.users === 0) this.#queues.delete(key);
    }
  }
}
