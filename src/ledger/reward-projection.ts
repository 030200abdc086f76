/**
 * The reward pool, computed from its events: payments, earnings and unclaimed amounts (docs/protocol/committee.md,
 * section 3). All amounts are wei.
 */
import { keepLast } from "../base/collections/maps.js";
import type { LedgerEvent } from "./events.js";
import { KEPT_EPOCHS } from "./horizon.js";

export interface Payment {
  readonly payer: string;
  readonly grantId: bigint;
  readonly amount: bigint;
  readonly blockNumber: number;
}

/** Total earnings of an account, and the unclaimed part. */
export interface Earnings {
  readonly earned: bigint;
  readonly owed: bigint;
}

/**
 * Whether a mesh with these parameters accepts payments for rewards, as in RewardPool.sol: without measurements there
 * are no rewards.
 */
export function paysRewards(parameters: {
  readonly rewardBps: bigint;
  readonly epochSeconds: bigint;
  readonly probesPerEpoch: bigint;
}): boolean {
  const { rewardBps, epochSeconds, probesPerEpoch } = parameters;
  return rewardBps !== 0n && epochSeconds !== 0n && probesPerEpoch !== 0n;
}

const NOTHING: Earnings = { earned: 0n, owed: 0n };

export class RewardProjection {
  payments: Payment[] = [];
  /** Amount available for future epochs. */
  unallotted = 0n;
  totalOwed = 0n;
  totalClaimed = 0n;
  /** The last epoch that was paid. */
  lastEpoch = 0n;
  #earnings = new Map<string, Earnings>();
  #byEpoch = new Map<bigint, Map<string, bigint>>();

  apply({ name, args, blockNumber }: Extract<LedgerEvent, { contract: "rewards" }>): void {
    switch (name) {
      case "PaidIn": {
        const { payer, grantId, amount } = args;
        this.payments.push({ payer, grantId, amount, blockNumber });
        this.unallotted += amount;
        return;
      }
      case "Earned": {
        const { account, epoch, amount } = args;
        const { earned, owed } = this.earningsOf(account);
        this.#earnings.set(account.toLowerCase(), { earned: earned + amount, owed: owed + amount });
        const ofEpoch = this.#byEpoch.get(epoch) ?? new Map<string, bigint>();
        this.#byEpoch.set(epoch, ofEpoch.set(account.toLowerCase(), amount));
        this.lastEpoch = epoch;
        this.unallotted -= amount;
        this.totalOwed += amount;
        return;
      }
      case "PoolClosed": {
        const { heir, amount } = args;
        const { earned, owed } = this.earningsOf(heir);
        this.#earnings.set(heir.toLowerCase(), { earned: earned + amount, owed: owed + amount });
        this.unallotted -= amount;
        this.totalOwed += amount;
        return;
      }
      case "Claimed": {
        const { account, amount } = args;
        const { earned, owed } = this.earningsOf(account);
        this.#earnings.set(account.toLowerCase(), { earned, owed: owed - amount });
        this.totalOwed -= amount;
        this.totalClaimed += amount;
        return;
      }
      default:
    }
  }

  /** Called when the mesh moves. If the new pool takes over the unallotted funds, it reports them as a payment. */
  onMove(): void {
    this.unallotted = 0n;
  }

  prune(): void {
    this.payments = this.payments.slice(-KEPT_EPOCHS);
    keepLast(this.#byEpoch, KEPT_EPOCHS);
  }

  save() {
    const { payments, unallotted, totalOwed, totalClaimed, lastEpoch } = this;
    const totals = { unallotted, totalOwed, totalClaimed, lastEpoch };
    return { ...totals, payments, earnings: this.#earnings, byEpoch: this.#byEpoch };
  }

  restore({ earnings, byEpoch, payments, ...totals }: ReturnType<RewardProjection["save"]>): void {
    [this.#earnings, this.#byEpoch, this.payments] = [earnings, byEpoch, payments];
    ({
      unallotted: this.unallotted,
      totalOwed: this.totalOwed,
      totalClaimed: this.totalClaimed,
      lastEpoch: this.lastEpoch,
    } = totals);
  }

  earningsOf(account: string): Earnings {
    return this.#earnings.get(account.toLowerCase()) ?? NOTHING;
  }

  /** Earnings of an account for an epoch. */
  earnedIn(epoch: bigint, account: string): bigint {
    return this.#byEpoch.get(epoch)?.get(account.toLowerCase()) ?? 0n;
  }
}
