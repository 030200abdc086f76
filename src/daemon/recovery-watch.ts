/** Reports the root key's request for a recovery in a validator's `/health`, metrics and log. */
import type { Logger } from "../base/runtime/log.js";
import type { Gauge, Metrics } from "../base/runtime/metrics.js";
import { type OpenRecovery, describeRecovery } from "../ledger/open-recovery.js";

/** Short compared with the time to cancel a request, which is an hour on a local chain. */
const INTERVAL_SECONDS = 15;

export interface RecoveryWatchOptions {
  readonly read: () => Promise<OpenRecovery | undefined>;
  readonly nowSeconds: () => number;
  readonly metrics: Metrics;
  readonly log: Logger;
}

export class RecoveryWatch {
  readonly #options: RecoveryWatchOptions;
  readonly #deadline: Gauge<"request">;
  #open: OpenRecovery | undefined;
  #asked = -Infinity;
  #isReading = false;

  constructor(options: RecoveryWatchOptions) {
    this.#options = options;
    this.#deadline = options.metrics.gauge(
      "swarmkeep_recovery_deadline_timestamp_seconds",
      "Time to cancel the root key's open request for a recovery; 0 if it states a compromise, absent without a request",
      ["request"],
    );
  }

  /** Returns the field `recovery` of `/health`. It leaves `ok` alone, since members have to sign the cancellation. */
  report() {
    return this.#open === undefined
      ? null
      : { ...this.#open, ...describeRecovery(this.#open, this.#options.nowSeconds()) };
  }

  /** Reads the request if that is due. Never rejects: the last result stays if the ledger does not answer. */
  async advance(): Promise<void> {
    const { read, nowSeconds, log } = this.#options;
    if (this.#isReading || Math.abs(nowSeconds() - this.#asked) < INTERVAL_SECONDS) return;
    [this.#asked, this.#isReading] = [nowSeconds(), true];
    try {
      this.#publish(await read());
    } catch (error) {
      log.debug({ error }, "the request for a recovery could not be read");
    } finally {
      this.#isReading = false;
    }
  }

  #publish(open: OpenRecovery | undefined): void {
    const previous = this.#open;
    this.#open = open;
    this.#deadline.reset();
    if (open === undefined) return;
    this.#deadline.set({ request: String(open.number) }, open.deadline ?? 0);
    if (open.number === previous?.number) return;
    const { message, remedy } = describeRecovery(open, this.#options.nowSeconds());
    this.#options.log.warn({ remedy }, message);
  }
}
