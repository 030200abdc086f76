/** Tells clients whose request found no room to wait when to ask again, and tells the operator that room is short. */
import { type Clock, steadySeconds, systemClock } from "../runtime/clock.js";
import type { Logger } from "../runtime/log.js";
import type { Metrics } from "../runtime/metrics.js";
import type { WaitLimit } from "./connection-table.js";
import { RetrySpread } from "./retry-spread.js";

/**
 * Each return costs a handshake, so the pause grows with the crowd. The longest one, with the fifth that agents add,
 * still brings a revocation within five minutes.
 */
const RETURNS = { spacingMilliseconds: 20, leastSeconds: 30, longestSeconds: 200 } as const;
/** Outlasts the longest pause, so that a single device without room keeps the warning on. */
const WARNING_SECONDS = 270;

export const ADD_A_MIRROR = "Add a mirror, and start agents with `device run --mirror`: see docs/design/capacity.md.";

export class WaitOverflow {
  readonly #log: Logger;
  readonly #clock: Clock;
  readonly #spread: RetrySpread;
  readonly #count: (limit: WaitLimit) => void;
  #last: { readonly limit: WaitLimit; readonly time: number } | undefined;

  constructor(log: Logger, metrics?: Metrics, clock = systemClock) {
    this.#log = log;
    this.#clock = clock;
    // A full spread draws from the upper half of its range, which must not shorten the pause.
    const longestSeconds = 2 * RETURNS.longestSeconds;
    this.#spread = new RetrySpread({ longestSeconds, now: () => 1000 * steadySeconds(clock) });
    const counter = metrics?.counter("swarmkeep_waits_put_off_total", "Requests without room to wait, by limit", [
      "limit",
    ]);
    this.#count = (limit) => counter?.inc({ limit });
  }

  /** Null unless a request has recently been put off. */
  get warning(): string | null {
    if (this.#last === undefined || steadySeconds(this.#clock) - this.#last.time >= WARNING_SECONDS) return null;
    return `more devices wait for revocations than \`limits.${this.#last.limit}\` allows, so some get them minutes late and need a mirror`;
  }

  /** Returns the headers of the answer. They close the connection, which would take memory while it is idle. */
  putOff(limit: WaitLimit): Record<string, string> {
    if (this.warning === null) this.#log.warn({ limit, advice: ADD_A_MIRROR }, "no room for more waiting devices");
    this.#last = { limit, time: steadySeconds(this.#clock) };
    this.#count(limit);
    const seconds = this.#spread.next("", RETURNS.spacingMilliseconds, RETURNS.leastSeconds);
    return { "retry-after": String(Math.min(seconds, RETURNS.longestSeconds)), connection: "close" };
  }
}
