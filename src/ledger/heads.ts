/** Signals when an endpoint may have a new block: by subscription if it has a WebSocket, otherwise by polling. */
import { setImmediate as nextTurn } from "node:timers/promises";

import { type Clock, pause, steadySeconds, systemClock } from "../base/runtime/clock.js";
import { backoff } from "../base/runtime/retry.js";
import type { Endpoint } from "./endpoint.js";
import { LedgerError } from "./errors.js";

/** Factor by which polling slows down during a subscription. */
const SUBSCRIBED_FACTOR = 10;
/** Backoff for a server that works, but offers no WebSocket. Each attempt costs a TLS handshake. */
const NOT_OFFERED = { firstMilliseconds: 250, longestMilliseconds: 600_000 } as const;

export class HeadSignal {
  readonly #pollMs: number;
  readonly #clock: Clock;
  readonly #nodes: number;
  readonly #stop = new AbortController();
  #waiting: (() => void)[] = [];
  #fresh = false;
  #subscriptions = 0;
  /** Aborted when the interval of polling changes. */
  #interval = new AbortController();

  constructor(endpoints: readonly Endpoint[], pollMs = 1000, clock = systemClock) {
    this.#pollMs = pollMs;
    this.#clock = clock;
    const nodes = endpoints.flatMap((endpoint) => endpoint.members ?? [endpoint]);
    this.#nodes = nodes.length;
    for (const node of nodes) void this.#subscribe(node);
    void this.#poll();
  }

  /**
   * Resolves at the next sign of a new block, or immediately if there was one since the last call; also when `signal`
   * is aborted.
   */
  async wait(signal?: AbortSignal): Promise<void> {
    if (!this.#fresh && signal?.aborted !== true) {
      await new Promise<void>((resolve) => {
        // The listener is removed after each wait, since the signal lives longer and there is one wait for each block.
        const wake = (): void => {
          signal?.removeEventListener("abort", wake);
          resolve();
        };
        this.#waiting.push(wake);
        signal?.addEventListener("abort", wake);
      });
    }
    this.#fresh = false;
  }

  close(): void {
    this.#stop.abort();
    this.#interval.abort();
    this.#notify();
  }

  #notify(): void {
    this.#fresh = true;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const resolve of waiting) resolve();
  }

  async #poll(): Promise<void> {
    while (!this.#stop.signal.aborted) {
      const { signal } = this.#interval;
      // Poll less often only if every node has a subscription, because the only subscribed node might be lagging.
      await pause(
        this.#subscriptions >= Math.max(1, this.#nodes) ? SUBSCRIBED_FACTOR * this.#pollMs : this.#pollMs,
        signal,
        this.#clock,
      );
      if (!signal.aborted) this.#notify();
    }
  }

  #count(subscriptions: 1 | -1): void {
    this.#subscriptions += subscriptions;
    const before = this.#interval;
    this.#interval = new AbortController();
    before.abort();
    this.#notify();
  }

  async #subscribe(endpoint: Endpoint): Promise<void> {
    const { signal } = this.#stop;
    let [failures, refusals] = [0, 0];
    while (!signal.aborted) {
      try {
        const heads = new AnnouncedHeads();
        const subscription = await endpoint.subscribeHeads((number) => {
          heads.add(number, 1_000 * steadySeconds(this.#clock));
          this.#notify();
        });
        if (subscription === undefined) return;
        [failures, refusals] = [0, 0];
        await this.#follow(endpoint, subscription.closed, heads).finally(() => {
          // Other requests use the subscription's connection too, so close it only if it stopped announcing blocks.
          if (!signal.aborted) subscription.end();
        });
      } catch (error) {
        // Polling continues, and users of the endpoint report why it does not answer.
        refusals = error instanceof LedgerError && Number(error.details["status"]) < 500 ? refusals + 1 : 0;
      }
      await pause(refusals > 0 ? backoff(refusals, NOT_OFFERED) : backoff(failures++), signal, this.#clock);
    }
  }

  /** Resolves when the subscription has ended or missed a block. */
  async #follow(endpoint: Endpoint, closed: Promise<void>, heads: AnnouncedHeads): Promise<void> {
    const ended = new AbortController();
    const end = (): void => ended.abort();
    this.#stop.signal.addEventListener("abort", end, { once: true });
    void closed.then(end);
    this.#count(1);
    try {
      await this.#untilMissed(endpoint, heads, ended.signal);
    } finally {
      this.#stop.signal.removeEventListener("abort", end);
      this.#count(-1);
    }
  }

  /**
   * Detects dead connections and nodes that stopped announcing blocks: if there was no announcement for longer than
   * usual, the node is asked for its newest block.
   */
  async #untilMissed(endpoint: Endpoint, heads: AnnouncedHeads, ended: AbortSignal): Promise<void> {
    let newest = await endpoint.newestBlock();
    while (!ended.aborted) {
      const before = heads.newest;
      await pause(Math.max(this.#pollMs, 2 * heads.intervalMs), ended, this.#clock);
      if (ended.aborted || heads.newest !== before) continue;
      const head = await endpoint.newestBlock();
      if (head <= Math.max(newest, heads.newest)) continue;
      // The announcement may still be on its way.
      await pause(this.#pollMs, ended, this.#clock);
      // After a stall of this process, timers run before an announcement that has arrived meanwhile is read.
      await nextTurn();
      if (heads.newest < head) return;
      newest = head;
    }
  }
}

/** Blocks announced by a subscription. */
class AnnouncedHeads {
  newest = -1;
  /** Time between the last two announcements. */
  intervalMs = 0;
  #at: number | undefined;

  add(number: number, now: number): void {
    if (this.#at !== undefined) this.intervalMs = now - this.#at;
    this.#at = now;
    this.newest = number;
  }
}
