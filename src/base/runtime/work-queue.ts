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

  /** Changes the limit. Work in progress goes on. */
  resize(atOnce: number): void {
    this.#limit.concurrency = atOnce;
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

export interface WaitTerms {
  /** Exempts the task from rejection by a full queue. The caller must limit such tasks. */
  readonly stays?: boolean | undefined;
  /** Milliseconds after which the task is rejected, unless it has begun. */
  readonly longestWait?: number | undefined;
}

interface Waiting {
  readonly stays: boolean;
  begin(): Promise<void>;
  refuse(): void;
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
  #atOnce: number;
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

  /** Changes the number of slots. Tasks in progress go on. */
  resize(atOnce: number): void {
    const hasGrown = atOnce > this.#atOnce;
    this.#atOnce = atOnce;
    this.#slots.resize(atOnce);
    for (let owed = hasGrown ? this.#owed : 0; owed > 0; owed--) this.#repeatOwed();
  }

  /** @throws the error from `whenFull`, possibly after waiting, or from `work` */
  run<T>(key: string, work: () => Promise<T>, { stays = false, longestWait }: WaitTerms = {}): Promise<T> {
    return new Promise((resolve, reject) => {
      const own = this.#waiting.get(key) ?? [];
      if (stays || this.#count < this.#room()) {
        this.#count++;
        void this.#slots.run(() => this.#next());
      } else if (this.#refuseOneOfMore(own.length + 1)) this.#repeatOwed();
      else return reject(this.#whenFull(key));
      const timer = longestWait === undefined ? undefined : setTimeout(() => this.#expire(key, task), longestWait);
      const task: Waiting = {
        stays,
        begin() {
          clearTimeout(timer);
          return Promise.resolve().then(work).then(resolve, reject);
        },
        refuse: () => {
          clearTimeout(timer);
          reject(this.#whenFull(key));
        },
      };
      own.push(task);
      this.#waiting.set(key, own);
    });
  }

  /** Rejects a waiting task. Its call of `#next` serves another task, or none. */
  #expire(key: string, task: Waiting): void {
    const own = this.#waiting.get(key) as Waiting[];
    own.splice(own.indexOf(task), 1);
    if (own.length === 0) this.#waiting.delete(key);
    this.#owed = Math.min(this.#owed, --this.#count);
    task.refuse();
  }

  /**
   * Rejects the newest task of the key with the longest queue, if that queue exceeds `count`. Returns whether it did.
   */
  #refuseOneOfMore(count: number): boolean {
    let longest: Waiting[] = [];
    for (const tasks of this.#waiting.values()) if (tasks.length > longest.length) longest = tasks;
    const newest = longest.findLastIndex(({ stays }) => !stays);
    if (longest.length <= count || newest < 0) return false;
    longest.splice(newest, 1)[0]?.refuse();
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
    if (key === undefined) return void (this.#owed = Math.min(this.#owed + 1, this.#count));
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
