/** Limits the work that runs at the same time, so that a burst waits here and does not time out at other members. */
import { overloaded } from "../../net/server-errors.js";

const MAXIMUM_WAITING = 4_096;
const RETRY_SECONDS = 60;

export class WorkQueue {
  #free: number;
  readonly #waiting: (() => void)[] = [];

  constructor(atOnce: number) {
    this.#free = atOnce;
  }

  /** Whether further work would have to wait. */
  get isBusy(): boolean {
    return this.#free === 0;
  }

  /** Runs `work` in the order of the calls. @throws HttpError `overloaded`; errors of `work` */
  async run<T>(work: () => Promise<T>): Promise<T> {
    if (this.#waiting.length >= MAXIMUM_WAITING) throw overloaded(RETRY_SECONDS);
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
