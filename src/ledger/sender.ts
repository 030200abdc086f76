/**
 * Sends transactions of one account: with consecutive nonces, limited gas and fees, and replacement with a higher fee
 * if they are not mined. Any answer may be lost or repeated, so a call keeps its nonce until a block shows which
 * transaction has used it (docs/protocol/ledger.md, section 3.1). After a crash, callers decide whether a call is still
 * needed; a payment continues from its journal.
 */
import { Transaction, getAddress, toQuantity, type TransactionRequest } from "ethers";

import * as v from "../base/encoding/schema.js";
import type { Account } from "./account.js";
import { type Report, during } from "../base/runtime/activity.js";
import { backoff } from "../base/runtime/retry.js";
import { WorkQueue } from "../base/runtime/work-queue.js";
import { QUANTITY, readAnswer } from "./answers.js";
import type { Endpoint } from "./endpoint.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import { LedgerError, isTransientLedgerError } from "./errors.js";
import { timedBlock } from "./finality.js";
import { noticingHalt } from "./halt-notice.js";
import { HeadSignal } from "./heads.js";
import { finalNumber, nonceUse } from "./nonce-use.js";
import type { JournalEntry, PaymentJournal, StoredPayment } from "./payment-journal.js";
import { revertError } from "./reverts.js";
import { hexNumber } from "./source.js";
import type { Allowance, Ration } from "./spending/allowance.js";
import {
  ABOVE_FEE_CAP,
  ALREADY_KNOWN,
  MINED_AND_FAILED,
  NONCE_AHEAD,
  NO_FUNDS,
  WRONG_NONCE,
  rpcError,
} from "./refusal-words.js";
import { type Fees, MAXIMUM_FEE, aboveFeeCap, demandedFees, feesOf, gasLimitOf, noFunds } from "./transaction-cost.js";

const TRANSFER_GAS = 21_000n;
/** Nodes require a fee that is 10% higher to replace a transaction; 12.5% satisfies that after rounding. */
const bumped = (fee: bigint): bigint => fee + fee / 8n + 1n;
const doubled = (fee: bigint): bigint => 2n * fee;
/** Checks that learn nothing about a transaction, before its outcome is reported as unknown: about two minutes. */
const MAXIMUM_DOUBTS = 10;
/** Nonces that one call may lose to other transactions of the account. */
const MAXIMUM_NONCES = 8;
/** An unreported payment of this age may not be the one that a command means. Less than a day, for daily payments. */
const OLD_PAYMENT_SECONDS = 12 * 3_600;

export interface SenderOptions {
  readonly endpoint: Endpoint;
  readonly wallet: Account;
  /** A daemon's spending limits. CLI commands have none, because the user requests each transaction. */
  readonly allowance?: Allowance | undefined;
  /** Lets a repeated command continue its payment. The caller closes it. */
  readonly journal?: PaymentJournal | undefined;
  /** Maximum fee per gas in wei, default 500 gwei. */
  readonly maximumFeePerGas?: bigint | undefined;
  /** Milliseconds after which a transaction that is not mined is replaced with a higher fee, default 30 000. */
  readonly replaceAfterMs?: number;
  /** Polling interval in milliseconds if no WebSocket announces blocks, default 1000. */
  readonly pollMs?: number;
}

export interface Call {
  /** Undefined to create a contract. */
  readonly to?: string;
  readonly data: string;
  /** Wei. */
  readonly value?: bigint;
  /** Description in the infinitive, for messages: "register the validator". */
  readonly action: string;
  readonly signal?: AbortSignal;
  readonly ration?: Ration | undefined;
  /** Gas that is added to the estimate. */
  readonly extraGas?: bigint | undefined;
}

export interface Receipt {
  readonly transactionHash: string;
  readonly blockNumber: number;
  readonly gasUsed: bigint;
  /** Address of the created contract. */
  readonly created?: string;
  /** Present if an earlier command began this payment. */
  readonly isContinued?: true;
}

/** All versions of a transaction with one nonce. */
interface Sent {
  readonly request: TransactionRequest;
  fees: Fees;
  /** The hash of every version that may have left this process. */
  readonly hashes: string[];
  readonly ration?: Ration | undefined;
  readonly entry?: JournalEntry | undefined;
  /** Whether a node has accepted a version. */
  isAccepted?: boolean;
  /** Whether a node has demanded a higher tip than it suggests, which shows a flood. */
  isContested?: boolean;
  /** The last error of the endpoint. */
  problem?: unknown;
  /** The block in which another transaction has used the nonce. */
  lostIn?: number | undefined;
  /** The block in which it has reverted. */
  revertedIn?: number;
}

/** The result of a check: another transaction has the nonce for good, waiting will decide, or nothing is known. */
type Standing = "lost" | "waiting" | "doubtful";

const RECEIPT = v.object({
  status: v.optional(v.unknown()),
  blockNumber: v.nullish(QUANTITY),
  gasUsed: v.nullish(QUANTITY, 0),
  contractAddress: v.nullish(v.string()),
});

export class TransactionSender {
  readonly address: string;
  readonly #endpoint: Endpoint;
  readonly #wallet: Account;
  readonly #allowance: Allowance | undefined;
  readonly #journal: PaymentJournal | undefined;
  readonly #maximumFee: bigint;
  readonly #replaceAfterMs: number;
  readonly #heads: HeadSignal;
  readonly #waiting = new Set<() => void>();
  /** Broadcasts are sequential, so that nonces are assigned in order. */
  readonly #broadcasts = new WorkQueue();
  /** Nonces below this are in mined blocks. */
  #minedNonces = 0;
  /** Nonces of pending transactions, which are repeated until they are mined. */
  readonly #underWay = new Set<number>();
  /** Last fees offered for stuck nonces of an earlier process. */
  readonly #cancelled = new Map<number, Fees>();
  #closed = false;

  constructor(options: SenderOptions) {
    this.#endpoint = options.endpoint;
    this.#wallet = options.wallet;
    this.#allowance = options.allowance;
    this.#journal = options.journal;
    this.address = options.wallet.address;
    this.#maximumFee = options.maximumFeePerGas ?? MAXIMUM_FEE;
    this.#replaceAfterMs = options.replaceAfterMs ?? 30_000;
    this.#heads = new HeadSignal([options.endpoint], options.pollMs);
    void this.#announceHeads();
  }

  /**
   * Sends a call and resolves once it is mined. Its block need not be final yet.
   * @throws LedgerError `outcome-unknown` if it may have been mined or may still be; `paid-before` if an earlier command
   * made it long ago. After any other error a payment is not made: `reverted` if the contract refuses it (before
   * sending, or in the block of the detail `receipt`), `unsendable`, `spending-limit`, or errors of the endpoint
   */
  async send(call: Call): Promise<Receipt> {
    const terms = [this.#endpoint.chainId, this.address, call.to, call.value, call.data];
    const entry = isPayment(call) ? await this.#journal?.open(terms) : undefined;
    for (let attempt = 0; attempt < MAXIMUM_NONCES; attempt++) {
      const earlier = attempt === 0 ? entry?.earlier : undefined;
      const sent = await this.#broadcasts
        .run(() => (earlier === undefined ? this.#broadcastFirst(call, entry) : this.#continue(call, earlier, entry)))
        .catch((error: unknown) => {
          this.#allowance?.report(call.data, error);
          throw error;
        });
      const receipt = await during(`waiting for the transaction to ${call.action}`, (report) =>
        noticingHalt(this.#endpoint, call.action, this.#waitUntilDecided(call, sent, report)),
      )
        .catch(async (error: unknown) => {
          if (!(error instanceof LedgerError) || error.code !== "reverted") throw unknownOutcome(call, sent, error);
          // A reorganisation may still make the payment, which a repeated command then has to find.
          if (entry === undefined || !(await this.#isFinal(sent.revertedIn))) throw error;
          if (earlier !== undefined) return undefined;
          await entry.remove();
          throw error;
        })
        .finally(() => this.#underWay.delete(Number(sent.request.nonce)));
      if (receipt !== undefined) {
        if (entry === undefined || earlier === undefined) return receipt;
        await this.#expectRecent(call, sent, receipt, entry);
        return { ...receipt, isContinued: true };
      }
      await entry?.remove();
    }
    const message = `other transactions of the account replaced the one to ${call.action} ${MAXIMUM_NONCES} times`;
    throw new LedgerError("timeout", message, {}, undefined, "Stop the other programs that use this account.");
  }

  /** Number of the newest block, final or not. */
  newestBlock(): Promise<number> {
    return this.#endpoint.newestBlock();
  }

  close(): void {
    this.#closed = true;
    this.#heads.close();
    for (const wake of this.#waiting) wake();
  }

  /** @throws only if the transaction has not left this process, or a node has refused a call that pays nothing */
  async #broadcastFirst(call: Call, entry: JournalEntry | undefined): Promise<Sent> {
    const { value = 0n } = call;
    await this.#allowance?.expectAllowed(call, this.#endpoint);
    const gasLimit = await gasLimitOf(this.#endpoint, this.address, call);
    const fees = await feesOf(this.#endpoint, this.#maximumFee, isPayment(call));
    // Check the balance first, because a node's refusal does not decide a payment that has been sent.
    if (value > 0n) {
      const balance = BigInt(String(await this.#endpoint.send("eth_getBalance", [this.address, "latest"])));
      if (balance < value + gasLimit * fees.maxFeePerGas) throw noFunds(this.address, call.action, undefined);
    }
    for (;;) {
      const pending = Number(await this.#endpoint.send("eth_getTransactionCount", [this.address, "pending"]));
      // Take the lowest nonce that is neither known to the node nor in flight. This fills the gap left by a lost
      // transaction, which would block all later transactions.
      let nonce = Math.max(pending, this.#minedNonces);
      while (this.#underWay.has(nonce)) nonce++;
      const sent: Sent = {
        request: this.#request(call, nonce, gasLimit),
        fees,
        hashes: [],
        ration: call.ration,
        entry,
      };
      const refusal = await this.#broadcast(sent, fees, call.action);
      const { said } = rpcError(refusal);
      if (said !== undefined && value === 0n) {
        if (NO_FUNDS.test(said)) throw noFunds(this.address, call.action, refusal);
        if (ABOVE_FEE_CAP.test(said)) throw aboveFeeCap(call.action, refusal);
        // "Too low" is also the answer to a request that a gateway has repeated after the block.
        if (!WRONG_NONCE.test(said)) throw refusal;
        // A development chain was set back.
        if (NONCE_AHEAD.test(said) && this.#minedNonces > pending) {
          this.#minedNonces = 0;
          continue;
        }
      }
      this.#underWay.add(nonce);
      return sent;
    }
  }

  #continue(call: Call, { nonce, gasLimit, hashes, ...fees }: StoredPayment, entry: JournalEntry | undefined): Sent {
    process.emitWarning(
      `an earlier command to ${call.action} has not reported its transaction ${hashes.at(-1)}: ` +
        "this command continues that payment, and makes no second one",
    );
    this.#underWay.add(nonce);
    return { request: this.#request(call, nonce, gasLimit), fees, hashes: [...hashes], entry };
  }

  /**
   * Refuses to report an old payment as that of this command. Its entry stays: only a person knows whether a second
   * payment is meant, and a script that repeats failed commands must not make one.
   */
  async #expectRecent(call: Call, sent: Sent, receipt: Receipt, { path }: JournalEntry): Promise<void> {
    const { transactionHash: transaction, blockNumber } = receipt;
    const [made, newest] = await Promise.all([
      timedBlock(this.#endpoint, blockNumber),
      timedBlock(this.#endpoint, "latest"),
    ]).catch((error: unknown) => Promise.reject(unknownOutcome(call, sent, error)));
    const age = newest.timestamp - made.timestamp;
    if (age < OLD_PAYMENT_SECONDS) return;
    const message = `this command has paid nothing: an earlier one to ${call.action} made an equal payment ${Math.floor(age / 3_600)} hours ago (${transaction}), and never reported it`;
    const advice = `If you meant that payment, nothing is left to do. To pay again, remove ${path}, and repeat the command.`;
    throw new LedgerError("paid-before", message, { transaction, path }, undefined, advice);
  }

  #request({ to, data, value = 0n }: Call, nonce: number, gasLimit: bigint): TransactionRequest {
    return { to: to ?? null, data, value, gasLimit, nonce, chainId: this.#endpoint.chainId, type: 2 };
  }

  /**
   * Waits until one of the transaction's versions is mined, and replaces it with a higher fee from time to time.
   * @returns undefined if another transaction has used the nonce
   */
  async #waitUntilDecided(call: Call, sent: Sent, report: Report): Promise<Receipt | undefined> {
    const noted = (error: unknown): undefined => {
      if (!isTransientLedgerError(error)) throw error;
      sent.problem = error;
    };
    let replaceAt = performance.now() + this.#replaceAfterMs;
    let checkAt = sent.isAccepted === true ? replaceAt : 0;
    let [checks, doubts] = [0, 0];
    for (;;) {
      const receipt = await this.#receiptOf(sent, call.action).catch(noted);
      if (receipt !== undefined) return receipt;
      if (this.#closed || call.signal?.aborted === true) throw new Error("the waiting time ended before it was mined");
      if (doubts >= MAXIMUM_DOUBTS) throw sent.problem ?? new Error("the node shows no receipt for its nonce");
      if (performance.now() >= checkAt) {
        const isLate = performance.now() >= replaceAt;
        const standing = await this.#check(call, sent, isLate, noted);
        if (standing === "lost") return undefined;
        if (sent.lostIn !== undefined) report(`another one has its nonce, in block ${sent.lostIn}, which is not final`);
        doubts = standing === "doubtful" ? doubts + 1 : 0;
        if (isLate) replaceAt = performance.now() + this.#replaceAfterMs;
        const soon = backoff(checks++, { firstMilliseconds: 250, longestMilliseconds: this.#replaceAfterMs });
        checkAt = standing === "waiting" && sent.lostIn === undefined ? replaceAt : performance.now() + soon;
      }
      await this.#nextLook(checkAt - performance.now(), call.signal);
    }
  }

  /**
   * Looks at the nonce of a transaction without a receipt, and sends it again if that can help.
   * @param isLate whether to raise its fee, and to cancel stuck transactions of an earlier process, which block it.
   *   Callers send those again if they are still needed
   */
  async #check(call: Call, sent: Sent, isLate: boolean, noted: (error: unknown) => undefined): Promise<Standing> {
    const nonce = Number(sent.request.nonce);
    const count = await this.#endpoint.send("eth_getTransactionCount", [this.address, "latest"]).catch(noted);
    const next = count === undefined ? nonce : Number(count);
    if (next > nonce) {
      const standing = await this.#checkUsedNonce(call, sent).catch(noted);
      if (standing === "lost") this.#minedNonces = Math.max(this.#minedNonces, next);
      return standing ?? "doubtful";
    }
    sent.lostIn = undefined;
    const hasGap = NONCE_AHEAD.test(rpcError(sent.problem).said ?? "") && sent.isAccepted !== true;
    await this.#broadcasts.run(async () => {
      for (let stuck = isLate || hasGap ? next : nonce; stuck < nonce; stuck++) {
        if (!this.#underWay.has(stuck)) await this.#cancel(stuck);
      }
      // A higher fee helps only the next transaction of the account. Later ones are repeated, since a node may have dropped them.
      if (isLate && next === nonce) await this.#replace(call, sent);
      else if (isLate || sent.isAccepted !== true) await this.#broadcast(sent, sent.fees, call.action, true);
    });
    return sent.isAccepted === true ? "waiting" : "doubtful";
  }

  /**
   * Finds out whether another transaction has used the nonce. A payment gives the nonce up only if that transaction is
   * final, since a reorganisation could otherwise include the payment with both nonces.
   */
  async #checkUsedNonce(call: Call, sent: Sent): Promise<Standing> {
    const nonce = Number(sent.request.nonce);
    const isOtherUpTo = async (last: number): Promise<boolean> => {
      const use = await nonceUse(this.#endpoint, this.address, nonce, last);
      sent.lostIn = use === undefined || sent.hashes.includes(use.hash) ? undefined : use.block;
      return sent.lostIn !== undefined;
    };
    if (sent.lostIn === undefined && !(await isOtherUpTo(await this.#endpoint.newestBlock()))) return "doubtful";
    if (!isPayment(call)) return "lost";
    const final = await finalNumber(this.#endpoint);
    if (final < (sent.lostIn ?? 0)) return "waiting";
    return (await isOtherUpTo(final)) ? "lost" : "doubtful";
  }

  /**
   * Replaces a stuck transaction with an empty transfer. Its fee is unknown, so the offer is raised until the node
   * accepts it.
   */
  async #cancel(nonce: number): Promise<void> {
    const request = {
      to: this.address,
      value: 0n,
      gasLimit: TRANSFER_GAS,
      nonce,
      chainId: this.#endpoint.chainId,
      type: 2,
    };
    try {
      let fees = this.#cancelled.get(nonce) ?? (await feesOf(this.#endpoint, this.#maximumFee, false));
      for (;;) {
        fees = { maxFeePerGas: bumped(fees.maxFeePerGas), maxPriorityFeePerGas: bumped(fees.maxPriorityFeePerGas) };
        if (fees.maxFeePerGas > this.#maximumFee) return;
        this.#cancelled.set(nonce, fees);
        const refusal = await this.#broadcast({ request, fees, hashes: [] }, fees, "replace a stuck transaction");
        if (!/underpriced|fee too low|replacement/i.test(rpcError(refusal).said ?? "")) return;
      }
    } catch (error) {
      // Mined in the meantime, or the node is unreachable: the next attempt will show.
      if (!(error instanceof LedgerError)) throw error;
      this.#allowance?.report("0x", error);
    }
  }

  /** Repeats the transaction with the same nonce and a higher fee; unchanged once the fee reaches a limit. */
  async #replace(call: Call, sent: Sent): Promise<void> {
    const current = await feesOf(this.#endpoint, this.#maximumFee, isPayment(call)).catch(() => sent.fees);
    // Doubling makes a thief that outbids this transaction spend its coin within a phase of a key ceremony.
    const raised = (sent.isContested === true ? [doubled, bumped] : [bumped])
      .map((raise) => ({
        maxFeePerGas: larger(raise(sent.fees.maxFeePerGas), current.maxFeePerGas),
        maxPriorityFeePerGas: larger(raise(sent.fees.maxPriorityFeePerGas), current.maxPriorityFeePerGas),
      }))
      .filter(({ maxFeePerGas }) => maxFeePerGas <= this.#maximumFee);
    for (const fees of [...raised, sent.fees]) {
      try {
        const refusal = await this.#broadcast(sent, fees, call.action, true);
        if (!ABOVE_FEE_CAP.test(rpcError(refusal).said ?? "")) return;
      } catch (error) {
        // The higher fee is above a spending limit, or could not be recorded.
        if (!(error instanceof SwarmkeepError)) throw error;
        this.#allowance?.report(call.data, error);
      }
    }
  }

  /** Sends a version, and a second one if the node demands a higher tip. Returns and throws as `#sendVersion` does. */
  async #broadcast(sent: Sent, fees: Fees, action: string, isReplacement = false): Promise<unknown> {
    const refusal = await this.#sendVersion(sent, fees, action, isReplacement);
    const demanded = demandedFees(refusal, fees, this.#maximumFee);
    if (demanded === undefined) return refusal;
    sent.isContested = true;
    return this.#sendVersion(sent, demanded, action, isReplacement).catch((error: unknown) => {
      // The first version has left this process.
      this.#allowance?.report(sent.request.data ?? "0x", error);
      return refusal;
    });
  }

  /**
   * Signs a version of a transaction, charges it to the spending limits, records its hash and sends it. All transactions
   * go through this method.
   * @returns the endpoint's error, despite which the version may be mined; undefined if it was accepted
   * @throws only before the version has left this process
   */
  async #sendVersion(sent: Sent, fees: Fees, action: string, isReplacement: boolean): Promise<unknown> {
    const raw = await this.#wallet.signTransaction({ ...sent.request, ...fees });
    const transaction = Transaction.from(raw);
    await this.#allowance?.charge(transaction, action, isReplacement, sent.ration);
    const { nonce, gasLimit, hash } = transaction;
    if (!sent.hashes.includes(String(hash))) {
      await sent.entry?.store({ nonce, gasLimit, ...fees, hashes: [...sent.hashes, String(hash)] });
      sent.hashes.push(String(hash));
    }
    const earlierFees = sent.fees;
    sent.fees = fees;
    try {
      await this.#endpoint.send("eth_sendRawTransaction", [raw]);
    } catch (error) {
      const { said = "", data } = rpcError(error);
      // The node would refuse each higher fee too, so later versions start from the last one below its cap.
      if (ABOVE_FEE_CAP.test(said)) sent.fees = earlierFees;
      if (NO_FUNDS.test(said)) this.#allowance?.report(transaction.data, noFunds(this.address, action, error));
      // Development nodes execute at once and answer with the revert, although the transaction is mined.
      if (data === undefined && !ALREADY_KNOWN.test(said) && !MINED_AND_FAILED.test(said)) {
        sent.problem = error;
        return error;
      }
    }
    sent.isAccepted = true;
    return undefined;
  }

  async #receiptOf(sent: Sent, action: string): Promise<Receipt | undefined> {
    for (const hash of sent.hashes) {
      const answer = await this.#endpoint.send("eth_getTransactionReceipt", [hash]);
      if (typeof answer !== "object" || answer === null) continue;
      const { status, blockNumber, gasUsed, contractAddress } = readAnswer(RECEIPT, answer, this.#endpoint.label);
      // Some nodes return a receipt for a pending transaction. One without a known status decides nothing either.
      if (blockNumber === undefined || blockNumber === null || (status !== "0x0" && status !== "0x1")) continue;
      const receipt = {
        transactionHash: hash,
        blockNumber: Number(blockNumber),
        gasUsed,
        ...(contractAddress ? { created: getAddress(contractAddress) } : {}),
      };
      this.#minedNonces = Math.max(this.#minedNonces, Number(sent.request.nonce) + 1);
      if (status === "0x1") return receipt;
      sent.revertedIn = receipt.blockNumber;
      throw await this.#whyReverted(sent, receipt, action);
    }
    return undefined;
  }

  #isFinal(block = Infinity): Promise<boolean> {
    return finalNumber(this.#endpoint).then(
      (final) => final >= block,
      () => false,
    );
  }

  /** Repeats a failed transaction as a call, which returns the reason unless the state has changed too much. */
  async #whyReverted(sent: Sent, receipt: Receipt, action: string): Promise<LedgerError> {
    const { to, data, value, gasLimit } = sent.request;
    // A contract keeps 1/64 of its gas when it calls another (EIP-150), so a little is left if that one runs out.
    if (receipt.gasUsed * 16n > BigInt(gasLimit ?? 0) * 15n) {
      const message = `the ledger refused to ${action}: it ran out of ${gasLimit} gas`;
      const advice = "Repeat the command: another transaction has probably raised its cost since the estimate.";
      return new LedgerError("reverted", message, { receipt, isOutOfGas: true }, undefined, advice);
    }
    const call = { from: this.address, to, data, value: toQuantity(BigInt(value ?? 0)) };
    try {
      await this.#endpoint.send("eth_call", [call, hexNumber(receipt.blockNumber)]);
    } catch (error) {
      return revertError(rpcError(error).data, action, error, { receipt });
    }
    return revertError(undefined, action, undefined, { receipt });
  }

  async #announceHeads(): Promise<void> {
    while (!this.#closed) {
      await this.#heads.wait();
      for (const wake of this.#waiting) wake();
    }
  }

  /** Resolves at the next block, after `ms`, or when waiting ends. */
  async #nextLook(ms: number, signal: AbortSignal | undefined): Promise<void> {
    await new Promise<void>((resolve) => {
      const wake = (): void => {
        clearTimeout(timer);
        this.#waiting.delete(wake);
        signal?.removeEventListener("abort", wake);
        resolve();
      };
      const timer = setTimeout(wake, Math.max(0, ms));
      this.#waiting.add(wake);
      signal?.addEventListener("abort", wake);
    });
  }
}

function isPayment({ value = 0n }: Call): boolean {
  return value > 0n;
}

function unknownOutcome({ action }: Call, { hashes, request, entry }: Sent, cause: unknown): LedgerError {
  const reason = cause instanceof Error ? cause.message : String(cause);
  const message = `the outcome of the transaction to ${action} is unknown (${hashes.join(" or ")}): ${reason}`;
  const advice =
    entry &&
    `Repeat the same command: it continues this payment, and makes no second one. To pay anew instead, first check at another node that the payment was not made, and remove ${entry.path}.`;
  return new LedgerError("outcome-unknown", message, { hashes, nonce: request.nonce }, cause, advice);
}

const larger = (a: bigint, b: bigint): bigint => (a > b ? a : b);
