/** Divides work that grows with the number of devices, so that requests are answered between its parts. */
import { performance } from "node:perf_hooks";
import { setImmediate as nextTurn } from "node:timers/promises";

import { pause } from "./clock.js";
import { WorkQueue } from "./work-queue.js";

/** Milliseconds of work between two turns of the event loop. */
const PART_MILLISECONDS = 10;
/** Rest of background work, relative to the time for which the loop was busy, and its limit in milliseconds. */
const REST = { factor: 2, longest: 50 } as const;

const turns = new WorkQueue();

/** Resolves in a turn of the event loop that no other caller gets, so that the parts of several works do not add up. */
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

  /** Awaited between two steps. It waits only once they have added up to a part. */
  async step(): Promise<void> {
    const busy = this.#system.busy() - this.#since;
    if (busy < PART_MILLISECONDS) return;
    await this.#system.wait(this.#isBackground ? Math.min(REST.longest, REST.factor * busy) : 0);
    this.#since = this.#system.busy();
  }

  /** Returns all items, each of which takes a step to compute. */
  async collect<T>(items: Iterable<T>): Promise<T[]> {
    const all: T[] = [];
    for (const item of items) {
      all.push(item);
      await this.step();
    }
    return all;
  }
}
