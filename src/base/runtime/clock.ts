/** Time as a dependency, so that tests can control it. */

export interface Clock {
  /** Milliseconds since 1970. */
  now(): number;
  /** Returns monotonic milliseconds, unaffected by clock changes. Defaults to `performance.now()`. */
  steady?(): number;
  /** Resolves after `milliseconds`, or rejects with the signal's reason. */
  sleep(milliseconds: number, signal?: AbortSignal): Promise<void>;
}

/** Whole seconds since 1970: the unit of certificates and of the ledger. */
export function seconds(clock: Clock): number {
  return Math.floor(clock.now() / 1000);
}

/** Seconds from an arbitrary beginning, for measuring how much time has really passed. */
export function steadySeconds(clock: Clock): number {
  return (clock.steady?.() ?? performance.now()) / 1000;
}

export const systemClock: Clock = {
  now: () => Date.now(),
  sleep: (milliseconds, signal) =>
    new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const timer = setTimeout(() => {
        signal?.removeEventListener("abort", abort);
        resolve();
      }, milliseconds);
      const abort = (): void => {
        clearTimeout(timer);
        reject(signal?.reason);
      };
      signal?.addEventListener("abort", abort, { once: true });
    }),
};

/** Resolves after `milliseconds`, or as soon as the signal is aborted. */
export function pause(milliseconds: number, signal?: AbortSignal, clock: Clock = systemClock): Promise<void> {
  return clock.sleep(milliseconds, signal).catch(() => undefined);
}

/** Waits for `work`, which goes on if the signal is aborted. @throws the signal's reason */
export function untilAborted<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return work;
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason as Error);
    if (signal.aborted) abort();
    else signal.addEventListener("abort", abort, { once: true });
    work.then(resolve, reject).finally(() => signal.removeEventListener("abort", abort));
  });
}

/** A clock that advances only on request. */
export class FakeClock implements Clock {
  #now: number;
  /** The total of all clock jumps made by `set`. */
  #jumped = 0;
  #sleepers: { readonly until: number; readonly wake: () => void }[] = [];

  constructor(now = Date.UTC(2026, 0, 1)) {
    this.#now = now;
  }

  now(): number {
    return this.#now;
  }

  steady(): number {
    return this.#now - this.#jumped;
  }

  sleep(milliseconds: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const sleeper = {
        until: this.#now + milliseconds,
        wake: () => {
          signal?.removeEventListener("abort", abort);
          resolve();
        },
      };
      const abort = (): void => {
        this.#sleepers = this.#sleepers.filter((other) => other !== sleeper);
        reject(signal?.reason);
      };
      signal?.addEventListener("abort", abort, { once: true });
      this.#sleepers.push(sleeper);
    });
  }

  /** Advances by `milliseconds`, and wakes sleepers in the order of their times. */
  async advance(milliseconds: number): Promise<void> {
    const end = this.#now + milliseconds;
    for (;;) {
      const due = this.#sleepers.filter(({ until }) => until <= end).sort((a, b) => a.until - b.until)[0];
      if (due === undefined) break;
      this.#sleepers = this.#sleepers.filter((other) => other !== due);
      this.#now = Math.max(this.#now, due.until);
      due.wake();
      // Lets the woken task run before the next one; it may sleep again.
      await new Promise((resolve) => setImmediate(resolve));
    }
    this.#now = end;
  }

  /** Sets the time, also backwards, and wakes nobody. */
  set(now: number): void {
    this.#jumped += now - this.#now;
    this.#now = now;
  }
}
