/** A load of devices that ask for certificates at a fixed rate, however long earlier ones take. */
import { setTimeout as sleep } from "node:timers/promises";

import { median } from "../ratio.js";
import { note } from "./progress.js";

/** A device counts as served if it has its certificate this long after its arrival. */
export const SERVED_MILLISECONDS = 5_000;
/** The goal for the share of served devices during a handover, relative to that before it. */
export const SERVED_GOAL = 0.95;

/** Gets one certificate. @param signal is aborted when the device no longer counts as served */
export type Request = (signal: AbortSignal) => Promise<unknown>;

/** Devices that arrive at a fixed rate from now on. */
export class Arrivals {
  readonly #perSecond: number;
  /** For each device that has arrived, the milliseconds until its certificate; Infinity if it was not served. */
  readonly #waits: Promise<number>[] = [];
  #isOver = false;
  #isExhausted = false;

  constructor(requests: readonly Request[], perSecond: number) {
    this.#perSecond = perSecond;
    void this.#send(requests);
  }

  /** Returns a function that gives the waits of the devices that arrived while `work` ran. */
  async during(work: () => Promise<unknown>): Promise<() => Promise<number[]>> {
    const first = this.#waits.length;
    await work();
    if (this.#isExhausted) throw new RangeError("the prepared requests have run out before the end of the phase");
    const waits = this.#waits.slice(first);
    return () => Promise.all(waits);
  }

  stop(): void {
    this.#isOver = true;
  }

  async #send(requests: readonly Request[]): Promise<void> {
    const begun = performance.now();
    for (const [i, request] of requests.entries()) {
      const due = begun + (1000 * i) / this.#perSecond;
      if (due > performance.now()) await sleep(due - performance.now());
      if (this.#isOver) return;
      const waited = request(AbortSignal.timeout(SERVED_MILLISECONDS)).then(
        () => performance.now() - due,
        () => Infinity,
      );
      this.#waits.push(waited.then((wait) => (wait <= SERVED_MILLISECONDS ? wait : Infinity)));
      if (this.#waits.length % this.#perMinute === 0) void this.#noteMinute();
    }
    this.#isExhausted = true;
  }

  get #perMinute(): number {
    return Math.round(60 * this.#perSecond);
  }

  async #noteMinute(): Promise<void> {
    const waits = await Promise.all(this.#waits.slice(-this.#perMinute));
    note(`the last minute: ${servedShare(waits).toFixed(3)} served, ${median(waits).toFixed(0)} ms in the median`);
  }
}

export const servedShare = (waits: readonly number[]): number => waits.filter(Number.isFinite).length / waits.length;
