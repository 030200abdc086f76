/**
 * Enforces a daemon's spending limits (docs/protocol/ledger.md). Each transaction is charged before it is sent, at the highest
 * cost that its signature permits, because estimates, prices and receipts come from a node that may lie.
 */
import { type Transaction, formatEther } from "ethers";

import * as v from "../../base/encoding/schema.js";
import { type Clock, systemClock } from "../../base/runtime/clock.js";
import type { Logger } from "../../base/runtime/log.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import type { Endpoint } from "../endpoint.js";
import { LedgerError } from "../errors.js";
import { type Spent, changeSpent, readSpent } from "./spent.js";
import { type Daemon, type Purpose, purposesOf } from "./unasked.js";

/** Three stake payments cover the first registration, one move, and one retry of either. */
const DEFAULT_MONTHLY_STAKES = 3;
const HOUR = 3_600_000;
const HOURS = { fees: 24, stakes: 30 * 24 } as const;
/**
 * How many recent nonces are remembered, so that a replacement is charged only its fee increase. Older nonces are
 * charged in full.
 */
const KEPT_NONCES = 64;

export interface AllowanceOptions {
  readonly daemon: Daemon;
  /** The folder that stores the spending record. */
  readonly folder: string;
  /**
   * The fee limit for any 24 hours, in wei. There is no default: no amount suits every chain's currency, and too low a
   * limit gets the validator slashed.
   */
  readonly dailyFees?: bigint | undefined;
  /** Returns the highest stake in wei; by default no stake is paid. */
  readonly stake?: () => Promise<bigint>;
  /** The maximum number of stake payments in any 30 days. */
  readonly monthlyStakes?: number | undefined;
  readonly clock?: Pick<Clock, "now">;
  readonly log?: Pick<Logger, "error">;
}

interface Intent {
  readonly to?: string;
  readonly data: string;
  readonly value?: bigint;
  readonly action: string;
}

/**
 * The registrar whose portion of the daily limit pays for a transaction, or `none` if no outside request can trigger
 * it.
 */
export type Ration = { readonly registrar: string } | "none";

interface FeeContext {
  readonly action: string;
  readonly hour: number;
  readonly dailyFees: bigint;
  readonly isReplacement: boolean;
  readonly ration: Ration | undefined;
}

export class Allowance {
  readonly #options: AllowanceOptions;
  readonly #clock: Pick<Clock, "now">;
  readonly #purposes: ReadonlyMap<string, Purpose>;
  /** The last rejection for each purpose, when it happened, and when a rejection was last logged. */
  readonly #refusals = new Map<Purpose | undefined, { text: string; at: number; logged: number }>();

  constructor(options: AllowanceOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#purposes = purposesOf(options.daemon);
  }

  /** The refusals of the last hour with their remedies, one for each purpose. */
  get warnings(): string[] {
    const recent = [...this.#refusals.values()].filter(({ at }) => this.#clock.now() - at < HOUR);
    return recent.map(({ text }) => text);
  }

  /**
   * Checks the function and the value of a call, before its gas is estimated.
   * @throws LedgerError `spending-limit`, and errors from the endpoint
   */
  async expectAllowed({ to, data, value = 0n, action }: Intent, endpoint: Pick<Endpoint, "send">): Promise<void> {
    const { daemon, folder, stake } = this.#options;
    const purpose = this.#purposeOf(data);
    if (to === undefined || purpose === undefined || (value > 0n && !purpose.isStake)) {
      throw refusal(action, `\`${daemon}\` sends no such transaction`, "Report this as a bug.");
    }
    if (value === 0n) return;
    const limit = (await stake?.()) ?? 0n;
    if (value > limit) {
      const problem = `${to} requires a stake of ${formatEther(value)} ETH, above the limit of ${formatEther(limit)} ETH`;
      const remedy = this.#remedy(`--stake ${formatEther(value)}ETH`);
      throw refusal(action, problem, `Confirm contract and amount with the mesh's founder. ${remedy}`);
    }
    // Reject a second stake payment only if an earlier payment succeeded. The monthly limit still applies if the node
    // hides a receipt.
    for (const { hash } of (await readSpent(folder)).stakes.filter((one) => one.to === to.toLowerCase())) {
      const receipt = v.fieldsOf(await endpoint.send("eth_getTransactionReceipt", [hash]));
      if (receipt["status"] !== "0x1") continue;
      const advice = "Wait until that block is final. If this lasts, check the node and the contract.";
      throw new LedgerError(
        "behind",
        `the transaction ${hash} has paid the stake to ${to} already`,
        { hash },
        undefined,
        advice,
      );
    }
  }

  /**
   * Charges a signed transaction to the limits. The caller may send it only after this resolves.
   * @param isReplacement whether it replaces a stuck transaction. A replacement may exceed its purpose's ration,
   *   because all later transactions wait for it
   * @throws LedgerError `spending-limit`, and file errors
   */
  async charge(transaction: Transaction, action: string, isReplacement: boolean, ration?: Ration): Promise<void> {
    const { value, nonce, to, hash } = transaction;
    const { folder, dailyFees } = this.#options;
    if (dailyFees === undefined && value === 0n) return;
    const refused = await changeSpent(folder, (spent) => {
      const hour = Math.floor(this.#clock.now() / HOUR);
      // Clamp future entries, written while the clock was ahead, to the current hour so that they expire.
      for (const one of [...spent.fees, ...spent.stakes]) one.hour = Math.min(one.hour, hour);
      spent.fees = spent.fees.filter((one) => one.hour >= hour - HOURS.fees);
      const recent = spent.stakes.filter((one) => one.hour >= hour - HOURS.stakes);
      const problem =
        this.#stakeRefusal(recent, transaction, action) ??
        (dailyFees === undefined
          ? undefined
          : this.#countFee(spent, transaction, { action, hour, dailyFees, isReplacement, ration }));
      if (problem === undefined && value > 0n && !recent.some((one) => one.hash === hash)) {
        spent.stakes.push({ hour, nonce, to: String(to).toLowerCase(), hash: String(hash) });
      }
      return problem;
    });
    if (refused !== undefined) throw refused;
  }

  /**
   * Logs a failure that needs the operator's attention and adds it to `warnings`, even if the caller ignores the error.
   */
  report(data: string, error: unknown): void {
    if (!(error instanceof SwarmkeepError) || error.kind !== "environment") return;
    const [purpose, at] = [this.#purposeOf(data), this.#clock.now()];
    const text = `${error.message}. ${error.advice}`;
    const logged = this.#refusals.get(purpose)?.logged ?? -Infinity;
    const isDue = Math.abs(at - logged) >= HOUR;
    if (isDue) this.#options.log?.error({ code: error.code }, text);
    this.#refusals.set(purpose, { text, at, logged: isDue ? at : logged });
  }

  #stakeRefusal(recent: Spent["stakes"], { value, nonce }: Transaction, action: string): LedgerError | undefined {
    const { monthlyStakes = DEFAULT_MONTHLY_STAKES } = this.#options;
    const payments = new Set([nonce, ...recent.map((one) => one.nonce)]).size;
    if (value === 0n || payments <= monthlyStakes) return undefined;
    const problem = `it would be stake number ${payments} within 30 days, above the limit of ${monthlyStakes}`;
    return refusal(
      action,
      problem,
      `Find out where the earlier stakes went. ${this.#remedy(`--monthly-stakes ${payments}`)}`,
    );
  }

  /**
   * Records the fee, or returns an error if it exceeds the limit. Only the highest fee per nonce is charged, because
   * only one such transaction can be mined.
   */
  #countFee(
    spent: Spent,
    { data, nonce, gasLimit, maxFeePerGas }: Transaction,
    { action, hour, dailyFees, isReplacement, ration }: FeeContext,
  ): LedgerError | undefined {
    const fee = gasLimit * (maxFeePerGas ?? 0n);
    const added = fee - (spent.nonces.find((one) => one.nonce === nonce)?.wei ?? 0n);
    if (added <= 0n) return undefined;
    const purpose = this.#purposeOf(data);
    const whose = ration === undefined ? "" : ` of ${ration === "none" ? "the mesh" : ration.registrar}`;
    const name = (purpose?.name ?? "stuck transactions") + whose;
    const own = spent.fees.filter((one) => one.purpose === name);
    let left = dailyFees - sum(spent.fees);
    if (purpose?.isRationed && ration !== "none") {
      // Reserve a quarter of the limit for duties such as key ceremonies. A validator that misses them is slashed.
      left -= dailyFees / 4n;
      // A rationed purpose may spend at most half of what all other spending leaves.
      if (!isReplacement) left = (left + sum(own)) / 2n - sum(own);
    }
    // Contracts depend on posted heads, so a flood of requests must not crowd them out. Until heads have used a quarter
    // of the daily limit, they may also draw on half of the reserve.
    const isGuaranteed = name === "heads" && 4n * (sum(own) + added) <= dailyFees;
    if (isGuaranteed) left = (7n * dailyFees) / 8n - sum(spent.fees);
    if (added > left) {
      const rest = `${formatEther(left > 0n ? left : 0n)} ETH for ${name}`;
      const problem = `it can cost ${formatEther(added)} ETH, and the daily limit of ${formatEther(dailyFees)} ETH leaves ${rest}`;
      const remedy = this.#remedy("--daily-fees AMOUNT");
      return refusal(action, problem, `Check the node's prices, and what causes the transactions. ${remedy}`);
    }
    const current = own.find((one) => one.hour === hour);
    if (current === undefined) spent.fees.push({ hour, purpose: name, wei: added });
    else current.wei += added;
    spent.nonces = [...spent.nonces.filter((one) => one.nonce !== nonce), { nonce, wei: fee }].slice(-KEPT_NONCES);
    return undefined;
  }

  #purposeOf(data: string): Purpose | undefined {
    return this.#purposes.get(data.slice(0, 10));
  }

  #remedy(option: string): string {
    const { daemon } = this.#options;
    return daemon === "validator run"
      ? `To allow it, stop the validator, run \`swarmkeep validator init ${option}\`, and start it again.`
      : `To allow it, start \`swarmkeep ${daemon}\` with \`${option}\`.`;
  }
}

function refusal(action: string, problem: string, advice: string): LedgerError {
  return new LedgerError(
    "spending-limit",
    `the transaction to ${action} is not sent: ${problem}`,
    {},
    undefined,
    advice,
  );
}

function sum(entries: readonly { readonly wei: bigint }[]): bigint {
  return entries.reduce((total, { wei }) => total + wei, 0n);
}
