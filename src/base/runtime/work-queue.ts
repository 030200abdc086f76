/** Limits the work that runs at the same time, so that a burst waits here and does not time out at other machines. */
const MAXIMUM_WAITING = 4_096;

export class WorkQueue {
  #free: number;
  readonly #whenFull: () => Error;
  readonly #waiting: (() => void)[] = [];

  /** @param whenFull returns the error for work that would have to wait behind 4,096 others */
  constructor(atOnce: number, whenFull: () => Error) {
    this.#whenFull = whenFull;
    this.#free = atOnce;
  }

  /** Whether further work would have to wait. */
  get isBusy(): boolean {
    return this.#free === 0;
  }

  /** Runs `work` in the order of the calls. @throws the errors of `whenFull` and `work` */
  async run<T>(work: () => Promise<T>): Promise<T> {
    if (this.#waiting.length >= MAXIMUM_WAITING) throw this.#whenFull();
    if (this.isBusy) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    else this.#free--;
    try {
      return await work();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#free++;
      else next();
    }
  }
}
