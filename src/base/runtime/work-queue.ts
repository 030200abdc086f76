/** Queues that limit concurrency. Tasks with the same key start in call order, even if an earlier task fails. */
import pLimit, { type LimitFunction } from "p-limit";

const MAXIMUM_WAITING = 4_096;

export class WorkQueue {
  readonly #limit: LimitFunction;
  readonly #whenFull: (() => Error) | undefined;

  /**
   * @param whenFull returns the error for work that would have to wait behind 4,096 others. Without it the queue is
   *   unbounded, so omit it only if something else limits the callers, such as a server's limit on concurrent requests.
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

interface Waiting {
  readonly stays: boolean;
  begin(): Promise<void>;
  refuse(error: Error): void;
}

/**
 * Schedules tasks fairly between keys, such as tenants. The key with the fewest running tasks goes first. When the
 * queue is full, the key with the most waiting tasks loses its newest task, so one key can fill the queue but cannot
 * lock others out.
 */
export class FairQueue {
  /** The concurrency slots. One call of `#next` is queued here for each task. */
  readonly #slots: WorkQueue;
  readonly #whenFull: (key: string) => Error;
  readonly #room: () => number;
  /** The waiting tasks by key, in round-robin order. No list is empty. */
  readonly #waiting = new Map<string, Waiting[]>();
  /** The number of running tasks per key, at most `atOnce`. Includes slow tasks that have released their slot. */
  readonly #running = new Map<string, number>();
  readonly #atOnce: number;
  readonly #patience: number | undefined;
  #count = 0;
  /** The number of `#next` calls that must be repeated, because every waiting key was at its limit. */
  #owed = 0;

  /**
   * @param whenFull returns the error for a rejected task
   * @param room returns how many tasks may currently wait; by default 4,096
   * @param patience milliseconds after which a running task releases its slot, and then delays only its own key
   */
  constructor(
    atOnce: number,
    whenFull: (key: string) => Error,
    room: () => number = () => MAXIMUM_WAITING,
    patience?: number,
  ) {
    this.#atOnce = atOnce;
    this.#patience = patience;
    this.#slots = new WorkQueue(atOnce);
    this.#whenFull = whenFull;
    this.#room = room;
  }

  /** Whether further work would have to wait. */
  get isBusy(): boolean {
    return this.#slots.isBusy;
  }

  /** Number of keys with waiting work. */
  get waitingKeys(): number {
    return this.#waiting.size;
  }

  /**
   * @param stays exempts this task from rejection. The caller must limit such tasks
   * @throws the error from `whenFull`, possibly after waiting, or from `work`
   */
  run<T>(key: string, work: () => Promise<T>, stays = false): Promise<T> {
    return new Promise((resolve, refuse) => {
      const own = this.#waiting.get(key) ?? [];
      if (stays || this.#count < this.#room()) {
        this.#count++;
        void this.#slots.run(() => this.#next());
      } else if (this.#refuseOneOfMore(own.length + 1)) this.#repeatOwed();
      else return refuse(this.#whenFull(key));
      own.push({ stays, begin: () => Promise.resolve().then(work).then(resolve, refuse), refuse });
      this.#waiting.set(key, own);
    });
  }

  /**
   * Rejects the newest task of the key with the longest queue, if that queue exceeds `count`. Returns whether it did.
   */
  #refuseOneOfMore(count: number): boolean {
    let [key, longest]: [string, Waiting[]] = ["", []];
    for (const entry of this.#waiting) if (entry[1].length > longest.length) [key, longest] = entry;
    const newest = longest.findLastIndex(({ stays }) => !stays);
    if (longest.length <= count || newest < 0) return false;
    longest.splice(newest, 1)[0]?.refuse(this.#whenFull(key));
    return true;
  }

  #repeatOwed(): void {
    if (this.#owed === 0) return;
    this.#owed--;
    void this.#slots.run(() => this.#next());
  }

  /** Returns the first of the waiting keys with the least work in progress; undefined if all are at their limit. */
  #leastServed(): string | undefined {
    let [chosen, least]: [string | undefined, number] = [undefined, this.#atOnce];
    for (const key of this.#waiting.keys()) {
      const running = this.#running.get(key) ?? 0;
      if (running < least) [chosen, least] = [key, running];
      if (least === 0) break;
    }
    return chosen;
  }

  #countRunning(key: string, change: number): void {
    const running = (this.#running.get(key) ?? 0) + change;
    if (running === 0) this.#running.delete(key);
    else this.#running.set(key, running);
  }

  /** Starts one task, and resolves when its slot is free again. */
  async #next(): Promise<void> {
    const key = this.#leastServed();
    if (key === undefined) return void this.#owed++;
    const waiting = this.#waiting.get(key) as Waiting[];
    const first = waiting.shift() as Waiting;
    this.#count--;
    this.#waiting.delete(key);
    if (waiting.length > 0) this.#waiting.set(key, waiting);
    this.#countRunning(key, 1);
    return new Promise((free) => {
      const timer = this.#patience === undefined ? undefined : setTimeout(free, this.#patience).unref();
      void first.begin().then(() => {
        clearTimeout(timer);
        this.#countRunning(key, -1);
        this.#repeatOwed();
        free();
      });
    });
  }
}
