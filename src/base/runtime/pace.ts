/** Splits long computations into time slices, so that a daemon can answer requests in between. */
import { performance } from "node:perf_hooks";
import { setImmediate as nextTurn } from "node:timers/promises";

import { pause } from "./clock.js";
import { WorkQueue } from "./work-queue.js";

/** Milliseconds of work between two turns of the event loop. */
const PART_MILLISECONDS = 10;
/** After each slice, background work pauses for `factor` times the busy time, but at most `longest` milliseconds. */
const REST = { factor: 2, longest: 50 } as const;

const turns = new WorkQueue();

/**
 * Resolves in an event loop turn reserved for this caller, so that slices of concurrent jobs never run back to back.
 */
export function ownTurn(): Promise<void> {
  return turns.run(() => nextTurn());
}

export interface PaceSystem {
  /** Returns the milliseconds for which the event loop has not been idle. */
  busy(): number;
  /** Resolves in a later turn of the event loop. */
  wait(milliseconds: number): Promise<unknown>;
}

const SYSTEM: PaceSystem = {
  busy: () => performance.eventLoopUtilization().active,
  wait: (milliseconds) => (milliseconds === 0 ? ownTurn() : pause(milliseconds).then(ownTurn)),
};

export class Pace {
  readonly #isBackground: boolean;
  readonly #system: PaceSystem;
  #since: number;

  /** @param kind `background` work takes about a third of an idle process, and less of a busy one */
  constructor(kind: "urgent" | "background", system = SYSTEM) {
    this.#isBackground = kind === "background";
    this.#system = system;
    this.#since = system.busy();
  }

  /** Await this between steps. It yields to the event loop only when the current time slice is used up. */
  async step(): Promise<void> {
    const busy = this.#system.busy() - this.#since;
    if (busy < PART_MILLISECONDS) return;
    await this.#system.wait(this.#isBackground ? Math.min(REST.longest, REST.factor * busy) : 0);
    this.#since = this.#system.busy();
  }

  /** Collects a lazy iterable into an array, and yields to the event loop between items as needed. */
  async collect<T>(items: Iterable<T>): Promise<T[]> {
    const all: T[] = [];
    for (const item of items) {
      all.push(item);
      await this.step();
    }
    return all;
  }
}
