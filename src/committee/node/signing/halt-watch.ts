/**
 * Detects that the swarm cannot sign because too few members respond, and reports the missing ones. Each member detects
 * it itself, so that it is in the log of every operator.
 */
import type { Clock } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";

/** Milliseconds without a quorum before the halt is reported. Restarting several members takes less time. */
const PATIENCE = 60_000;

export interface HaltWatchOptions {
  /** The other members, by seat. */
  readonly members: ReadonlyMap<number, string>;
  /** Required number of responses. */
  readonly needed: number;
  /** Returns the registered endpoint of a member. */
  readonly endpointOf: (account: string) => string | undefined;
  readonly clock: Clock;
  readonly log: Logger;
}

export class HaltWatch {
  readonly #options: HaltWatchOptions;
  /** Seats that responded since the last round of requests. */
  readonly #answered = new Set<number>();
  #warning: string | undefined;

  constructor(options: HaltWatchOptions) {
    this.#options = options;
  }

  /** Why the swarm cannot sign; undefined while enough members respond. */
  get warning(): string | undefined {
    return this.#warning;
  }

  answered(seat: number): void {
    this.#answered.add(seat);
  }

  /** Runs `ask`, which resolves once enough members have responded. */
  async over<T>(ask: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const { clock, log } = this.#options;
    this.#answered.clear();
    const enough = new AbortController();
    clock.sleep(PATIENCE, AbortSignal.any([signal, enough.signal])).then(
      () => this.#report(),
      () => undefined,
    );
    try {
      const answers = await ask();
      if (this.#warning !== undefined) log.warn("enough members respond again: the committee can sign");
      this.#warning = undefined;
      return answers;
    } finally {
      enough.abort();
    }
  }

  #report(): void {
    const { members, needed, endpointOf, log } = this.#options;
    const missing = [...members]
      .filter(([seat]) => !this.#answered.has(seat))
      .map(([seat, account]) => ({ seat, account, endpoint: endpointOf(account) ?? "not registered" }));
    const names = missing.map(({ seat, endpoint }) => `seat ${seat} (${endpoint})`).join(", ");
    this.#warning = `the committee cannot sign: it needs responses of ${needed} other members, but only ${this.#answered.size} respond; missing: ${names}`;
    log.error({ missing }, this.#warning);
  }
}
