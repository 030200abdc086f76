/** Returns memory to the operating system that a process used only for a while. */
import { type EventLoopUtilization, performance } from "node:perf_hooks";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

import type { Clock } from "./clock.js";

/**
 * The event loop utilisation above which a process is busy and its young generation may grow. A small young generation
 * costs a saturated validator 17 % of its issuance rate.
 */
const BUSY = 0.25;
/** The event loop utilisation below which a process is so idle that a garbage collection pause delays no requests. */
const QUIET = 0.05;

export type Load = "quiet" | "working" | "busy";

/**
 * V8 enlarges its young generation to 16 MB or more while modules are loaded, and keeps that. Without growth it has
 * 1 MB and is collected more often, which costs little unless the process is busy.
 */
export function limitYoungGeneration(isLimited = true): void {
  setFlagsFromString(`--semi-space-growth-factor=${isLimited ? 1 : 2}`);
}

/** Above this resident size, collect more often to limit heap growth. The goal is 300 MB for a million devices. */
const LARGE = 220e6;

/**
 * On a machine with much memory, V8 lets the heap grow to four times its live size between two collections.
 * @returns a function that adapts the limit to the size of the process, to be called from time to time
 */
export function limitHeapGrowth(
  resident = (): number => process.memoryUsage.rss(),
  set = setFlagsFromString,
): () => void {
  let last: number | undefined;
  const adapt = (): void => {
    const percent = resident() > LARGE ? 30 : 50;
    if (percent !== last) set(`--heap-growing-percent=${(last = percent)}`);
  };
  adapt();
  return adapt;
}

/** Lets the young generation grow only while the process is busy. */
export class YoungGeneration {
  readonly #limit: (isLimited: boolean) => void;
  readonly #utilisation: () => EventLoopUtilization;
  #last: EventLoopUtilization;
  #isLimited: boolean | undefined;

  constructor(
    limit: (isLimited: boolean) => void = limitYoungGeneration,
    utilisation = () => performance.eventLoopUtilization(),
  ) {
    this.#limit = limit;
    this.#utilisation = utilisation;
    this.#last = utilisation();
  }

  /** Called from time to time. @returns the load of the process since the last call */
  advance(): Load {
    const now = this.#utilisation();
    const [active, idle] = [now.active - this.#last.active, now.idle - this.#last.idle];
    this.#last = now;
    const isBusy = active > BUSY * (active + idle);
    if (this.#isLimited !== !isBusy) this.#limit((this.#isLimited = !isBusy));
    if (isBusy) return "busy";
    return active > QUIET * (active + idle) ? "working" : "quiet";
  }
}

/** Milliseconds to wait after a change before collecting, so that the related work has finished. */
const SETTLED = 30_000;

/** Requests a last-resort collection, which also returns unused heap to the operating system. */
const COMPLETE = { type: "major", execution: "sync", flavor: "last-resort" } as const;

/** Collects all garbage. Takes about 0.2 s with the heap of a validator. */
export function collectGarbage(): void {
  // The function exists only in contexts that are created while the flag is set.
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as (options?: typeof COMPLETE) => void;
  setFlagsFromString("--no-expose-gc");
  collect();
  collect(COMPLETE);
}

/**
 * Collects garbage once after each memory-intensive change. V8 runs a full collection only when the heap has doubled,
 * which takes hours in an idle process.
 */
export class MemoryRelease {
  readonly #clock: Clock;
  readonly #collect: () => void;
  #state: unknown;
  #due: number | undefined;

  constructor(clock: Clock, collect: () => void = collectGarbage) {
    this.#clock = clock;
    this.#collect = collect;
    this.#due = clock.now() + SETTLED;
  }

  /**
   * Call this periodically.
   * @param state a value that changes after each memory-intensive event
   * @param load a due collection waits for `quiet`. Under load it would stall requests, and V8 collects by itself
   */
  advance(state: unknown, load: Load = "quiet"): void {
    const now = this.#clock.now();
    if (state !== this.#state) {
      this.#state = state;
      this.#due = now + SETTLED;
    }
    if (this.#due === undefined || now < this.#due) return;
    if (load === "busy") this.#due = now + SETTLED;
    if (load !== "quiet") return;
    this.#due = undefined;
    this.#collect();
  }
}

/**
 * Applies all of the above to a daemon that has the process to itself.
 * @returns a function to be called periodically, with the `state` of `MemoryRelease`
 */
export function memorySaver(clock: Clock): (state: unknown) => void {
  const [release, youngGeneration] = [new MemoryRelease(clock), new YoungGeneration()];
  const adaptHeapGrowth = limitHeapGrowth();
  return (state) => {
    adaptHeapGrowth();
    release.advance(state, youngGeneration.advance());
  };
}
