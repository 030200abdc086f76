import type { Clock } from "../../src/base/runtime/clock.js";

/** A clock with the real time, whose sleeper sleeps until the test wakes it. */
export class SteppedClock implements Clock {
  #wake: () => void = () => undefined;
  #onSleep: () => void = () => undefined;
  #asleep = false;
  now = (): number => Date.now();

  sleep(_milliseconds: number, signal?: AbortSignal): Promise<void> {
    const slept = new Promise<void>((resolve, reject) => {
      this.#wake = resolve;
      signal?.addEventListener("abort", () => reject(signal.reason as Error), { once: true });
    });
    this.#asleep = true;
    this.#onSleep();
    return slept;
  }

  /** Resolves when a caller sleeps. */
  async asleep(): Promise<void> {
    if (!this.#asleep) await new Promise<void>((resolve) => (this.#onSleep = resolve));
  }

  /** Wakes the sleeper, and resolves when it sleeps again. */
  async step(): Promise<void> {
    this.#asleep = false;
    this.#wake();
    await this.asleep();
  }
}
