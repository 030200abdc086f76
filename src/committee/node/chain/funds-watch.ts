/** Monitors a validator's balance. A validator that cannot pay for gas misses the next handover and can be slashed. */
import type { Endpoint } from "../../../ledger/endpoint.js";
import type { Projection } from "../../../ledger/projection.js";
import type { Clock } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";
import type { Gauge, Metrics } from "../../../base/runtime/metrics.js";
import { type Funds, type PostEvery, balanceOf, fundsOf, gasPriceOf, memberGas } from "../../client/running-costs.js";

const INTERVAL = 30_000;
const HOUR = 3_600_000;
const DAY = 24 * HOUR;
/** Hours of balance history that are kept, and the minimum needed to compute a spending rate. */
const HOURS = { kept: 72, needed: 6 } as const;

export interface FundsWatchOptions {
  readonly endpoint: Pick<Endpoint, "send" | "chainId">;
  readonly account: string;
  readonly projection: Pick<Projection, "genesis" | "office">;
  readonly postEvery: PostEvery;
  readonly metrics: Metrics;
  readonly clock: Pick<Clock, "now">;
  readonly log: Logger;
}

export class FundsWatch {
  readonly #options: FundsWatchOptions;
  /** Created only once the balance is known, because a new gauge reads 0, which would look like an empty account. */
  #gauges: { readonly balance: Gauge; readonly left: Gauge } | undefined;
  #funds: Funds | undefined;
  #asked = -Infinity;
  #warned = -Infinity;
  #hourly: readonly { readonly at: number; readonly balance: bigint }[] = [];

  constructor(options: FundsWatchOptions) {
    this.#options = options;
  }

  /** Fields of `/health`; null before the first answer of the ledger. */
  health(): { balanceWei: string | null; fundsDaysLeft: number | null; fundsWarning: string | null } {
    const { balance, daysLeft, warning } = this.#funds ?? {};
    return {
      balanceWei: balance?.toString() ?? null,
      fundsDaysLeft: daysLeft ?? null,
      fundsWarning: warning === undefined ? null : `the account ${this.#options.account} ${warning}; send it more`,
    };
  }

  /** Reads the balance if that is due. Never rejects: the last values stay if the ledger does not answer. */
  async advance(): Promise<void> {
    const { endpoint, account, projection, postEvery, clock, log } = this.#options;
    const { genesis, office } = projection;
    const now = clock.now();
    if (genesis === undefined || Math.abs(now - this.#asked) < INTERVAL) return;
    this.#asked = now;
    try {
      const [balance, price] = await Promise.all([balanceOf(endpoint, account), gasPriceOf(endpoint)]);
      const { parameters } = genesis;
      const seats = office?.committee.length ?? Number(parameters.committeeSize);
      const gas = memberGas({ chainId: endpoint.chainId, seats, parameters }, postEvery);
      if (now - (this.#hourly.at(-1)?.at ?? -Infinity) >= HOUR) {
        this.#hourly = [...this.#hourly.slice(-HOURS.kept), { at: now, balance }];
      }
      this.#publish(fundsOf(balance, price, gas, this.#spentPerDay()), now);
    } catch (error) {
      log.debug({ error }, "the account's balance could not be read");
    }
  }

  /**
   * Returns the observed daily spending, which includes costs that the estimate omits, such as attestation. The largest
   * hourly drop is ignored, because it may be a stake deposit.
   */
  #spentPerDay(): bigint {
    const samples = this.#hourly;
    if (samples.length <= HOURS.needed) return 0n;
    const drops = samples.slice(1).map(({ balance }, i) => (samples[i]?.balance ?? balance) - balance);
    const paid = drops.filter((drop) => drop > 0n).toSorted((a, b) => (a < b ? 1 : -1));
    const time = ((samples.at(-1)?.at ?? 0) - (samples[0]?.at ?? 0)) * (1 - 1 / drops.length);
    return (paid.slice(1).reduce((sum, drop) => sum + drop, 0n) * BigInt(DAY)) / BigInt(Math.round(time));
  }

  #publish(funds: Funds, now: number): void {
    const { metrics, log } = this.#options;
    this.#funds = funds;
    this.#gauges ??= {
      balance: metrics.gauge("swarmkeep_balance_wei", "Balance of the validator's account"),
      left: metrics.gauge(
        "swarmkeep_funds_left_seconds",
        "Time until the validator's funds run out at the current gas price",
      ),
    };
    this.#gauges.balance.set(Number(funds.balance));
    this.#gauges.left.set(((funds.daysLeft ?? Infinity) * DAY) / 1_000);
    if (funds.warning === undefined) this.#warned = -Infinity;
    else if (now - this.#warned >= DAY) {
      this.#warned = now;
      log.warn({ daysLeft: funds.daysLeft }, this.health().fundsWarning ?? "");
    }
  }
}
