/**
 * Sends transactions of one account: with consecutive nonces, limited gas and fees, and replacement with a higher fee
 * if they are not mined. Callers decide whether a transaction is still needed, also after a crash.
 */
import { Transaction, getAddress, type TransactionRequest } from "ethers";

import * as v from "../base/encoding/schema.js";
import type { Account } from "./account.js";
import { during } from "../base/runtime/activity.js";
import { WorkQueue } from "../base/runtime/work-queue.js";
import { QUANTITY, readAnswer } from "./answers.js";
import type { Endpoint } from "./endpoint.js";
import { SwarmkeepError } from "../base/statements/errors.js";
import { LedgerError, isTransientLedgerError } from "./errors.js";
import { HeadSignal } from "./heads.js";
import { revertError } from "./reverts.js";
import { hexNumber } from "./source.js";
import type { Allowance, Ration } from "./spending/allowance.js";
import { ALREADY_KNOWN, MINED_AND_FAILED, NO_FUNDS, WRONG_NONCE } from "./refusal-words.js";

/** The gas limit of one transaction (EIP-7825). Chains with the Amsterdam fork allow more: see `#mostGas`. */
const MAXIMUM_GAS = 1n << 24n;
const TRANSFER_GAS = 21_000n;
/** Nodes require a fee that is 10% higher to replace a transaction; 12.5% satisfies that after rounding. */
const bumped = (fee: bigint): bigint => fee + fee / 8n + 1n;

export interface SenderOptions {
  readonly endpoint: Endpoint;
  readonly wallet: Account;
  /** A daemon's spending limits. CLI commands have none, because the user requests each transaction. */
  readonly allowance?: Allowance | undefined;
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
}

export interface Receipt {
  readonly transactionHash: string;
  readonly blockNumber: number;
  readonly gasUsed: bigint;
  /** Address of the created contract. */
  readonly created?: string;
}

interface Fees {
  readonly maxFeePerGas: bigint;
  readonly maxPriorityFeePerGas: bigint;
}

interface Sent {
  readonly request: TransactionRequest;
  readonly fees: Fees;
  readonly hashes: string[];
  readonly ration?: Ration | undefined;
}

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
    this.address = options.wallet.address;
    this.#maximumFee = options.maximumFeePerGas ?? 500_000_000_000n;
    this.#replaceAfterMs = options.replaceAfterMs ?? 30_000;
    this.#heads = new HeadSignal([options.endpoint], options.pollMs);
    void this.#announceHeads();
  }

  /**
   * Sends a call and resolves once it is mined.
   * @throws LedgerError `reverted` if the contract refuses it (before sending, or in the block), `unsendable`,
   * `spending-limit`, or errors of the endpoint, after which it may or may not be pending
   */
  async send(call: Call): Promise<Receipt> {
    const first = await this.#broadcasts
      .run(() => this.#broadcastFirst(call))
      .catch((error: unknown) => {
        this.#allowance?.report(call.data, error);
        throw error;
      });
    try {
      return await during(`waiting for the transaction to ${call.action}`, () => this.#waitUntilMined(call, first));
    } finally {
      this.#underWay.delete(Number(first.request.nonce));
    }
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

  async #broadcastFirst(call: Call): Promise<Sent> {
    const { to = null, data, value = 0n } = call;
    await this.#allowance?.expectAllowed(call, this.#endpoint);
    const gasLimit = await this.#estimate(call);
    const fees = await this.#fees();
    // Check the balance first, because a failed attempt would still count against the limit on stake payments.
    if (this.#allowance !== undefined && value > 0n) {
      const balance = BigInt(String(await this.#endpoint.send("eth_getBalance", [this.address, "latest"])));
      if (balance < value + gasLimit * fees.maxFeePerGas) throw this.#noFunds(call.action, undefined);
    }
    for (;;) {
      const pending = Number(await this.#endpoint.send("eth_getTransactionCount", [this.address, "pending"]));
      // Take the lowest nonce that is neither known to the node nor in flight. This fills the gap left by a lost
      // transaction, which would block all later transactions.
      let nonce = Math.max(pending, this.#minedNonces);
      while (this.#underWay.has(nonce)) nonce++;
      const request = { to, data, value, gasLimit, nonce, chainId: this.#endpoint.chainId, type: 2 };
      const sent: Sent = { request, fees, hashes: [], ration: call.ration };
      try {
        await this.#broadcast(sent, call.action);
      } catch (error) {
        // Another program used the account, or a restarted node lost its pending transactions: use the nonce that the
        // node reports.
        if (!isNonceError(error)) throw error;
        this.#minedNonces = 0;
        this.#underWay.clear();
        const now = Number(await this.#endpoint.send("eth_getTransactionCount", [this.address, "pending"]));
        if (now === nonce) throw error;
        continue;
      }
      this.#underWay.add(nonce);
      return sent;
    }
  }

  /** Waits until one of the transaction's versions is mined, and replaces it with a higher fee from time to time. */
  async #waitUntilMined(call: Call, first: Sent): Promise<Receipt> {
    let sent = first;
    let replaceAt = performance.now() + this.#replaceAfterMs;
    let isTaken = false;
    for (;;) {
      const receipt = await this.#receiptOf(sent, call.action).catch((error: unknown) => {
        if (isTransientLedgerError(error)) return undefined;
        throw error;
      });
      if (receipt !== undefined) return receipt;
      if (this.#closed || call.signal?.aborted === true) {
        throw new LedgerError(
          "timeout",
          `the transaction to ${call.action} was not mined before the waiting time ended`,
          {
            hashes: sent.hashes,
          },
        );
      }
      if (performance.now() >= replaceAt) {
        const position = await this.#broadcasts.run(() => this.#queuePosition(Number(sent.request.nonce)));
        if (position === "next") sent = await this.#broadcasts.run(() => this.#replace(sent, call.action));
        // Conclude that another transaction has used this nonce only after seeing it twice in a row without a receipt.
        // Behind a load balancer, one node may have our transaction's block before another has its receipt.
        if (position === "taken" && isTaken) throw superseded(sent, call.action);
        isTaken = position === "taken";
        replaceAt = performance.now() + this.#replaceAfterMs;
      }
      await this.#nextLook(replaceAt - performance.now(), call.signal);
    }
  }

  /**
   * Returns a pending transaction's position in the account's queue. A higher fee helps only if it is `next`. Also
   * cancels stuck transactions from an earlier process, which would block the queue. Callers send those again if they
   * are still needed.
   */
  async #queuePosition(nonce: number): Promise<"next" | "later" | "taken"> {
    const next = await this.#endpoint
      .send("eth_getTransactionCount", [this.address, "latest"])
      .then(Number, () => nonce);
    for (let stuck = next; stuck < nonce; stuck++) {
      if (!this.#underWay.has(stuck)) await this.#cancel(stuck);
    }
    return next === nonce ? "next" : next < nonce ? "later" : "taken";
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
      let fees = this.#cancelled.get(nonce) ?? (await this.#fees());
      for (;;) {
        fees = { maxFeePerGas: bumped(fees.maxFeePerGas), maxPriorityFeePerGas: bumped(fees.maxPriorityFeePerGas) };
        if (fees.maxFeePerGas > this.#maximumFee) return;
        this.#cancelled.set(nonce, fees);
        try {
          await this.#broadcast({ request, fees, hashes: [] }, "replace a stuck transaction");
          return;
        } catch (error) {
          if (!/underpriced|fee too low|replacement/i.test(rpcError(error).said ?? "")) throw error;
        }
      }
    } catch (error) {
      // Mined in the meantime, or the node is unreachable: the next attempt will show.
      if (!(error instanceof LedgerError)) throw error;
      this.#allowance?.report("0x", error);
    }
  }

  /** Repeats the transaction with the same nonce and a higher fee; unchanged once the fee reaches a limit. */
  async #replace(sent: Sent, action: string): Promise<Sent> {
    const current = await this.#fees().catch(() => sent.fees);
    const maxFeePerGas = larger(bumped(sent.fees.maxFeePerGas), current.maxFeePerGas);
    const maxPriorityFeePerGas = larger(bumped(sent.fees.maxPriorityFeePerGas), current.maxPriorityFeePerGas);
    const next: Sent =
      maxFeePerGas > this.#maximumFee ? sent : { ...sent, fees: { maxFeePerGas, maxPriorityFeePerGas } };
    for (const version of new Set([next, sent])) {
      try {
        await this.#broadcast(version, action, true);
      } catch (error) {
        this.#allowance?.report(sent.request.data ?? "0x", error);
        // Mined in the meantime, already known, or the node is unreachable: the next attempt will show.
        if (!(error instanceof SwarmkeepError)) throw error;
        // The higher fee was refused, or could not be recorded.
        if (error.code === "spending-limit" || !(error instanceof LedgerError)) continue;
      }
      return version;
    }
    return sent;
  }

  /** Signs a transaction, charges it to the spending limits and sends it. All transactions go through this method. */
  async #broadcast(sent: Sent, action: string, isReplacement = false): Promise<void> {
    const raw = await this.#wallet.signTransaction({ ...sent.request, ...sent.fees });
    const transaction = Transaction.from(raw);
    await this.#allowance?.charge(transaction, action, isReplacement, sent.ration);
    const hash = transaction.hash ?? "";
    try {
      await this.#endpoint.send("eth_sendRawTransaction", [raw]);
    } catch (error) {
      const { said, data } = rpcError(error);
      if (said === undefined) throw error;
      if (NO_FUNDS.test(said)) throw this.#noFunds(action, error);
      // Development nodes execute at once and answer with the revert, although the transaction is mined.
      if (data === undefined && !ALREADY_KNOWN.test(said) && !MINED_AND_FAILED.test(said)) throw error;
    }
    if (!sent.hashes.includes(hash)) sent.hashes.push(hash);
  }

  async #receiptOf(sent: Sent, action: string): Promise<Receipt | undefined> {
    for (const hash of sent.hashes) {
      const answer = await this.#endpoint.send("eth_getTransactionReceipt", [hash]);
      if (typeof answer !== "object" || answer === null) continue;
      const { status, blockNumber, gasUsed, contractAddress } = readAnswer(RECEIPT, answer, this.#endpoint.label);
      const receipt = {
        transactionHash: hash,
        blockNumber: Number(blockNumber),
        gasUsed,
        ...(contractAddress ? { created: getAddress(contractAddress) } : {}),
      };
      this.#minedNonces = Math.max(this.#minedNonces, Number(sent.request.nonce) + 1);
      if (status === "0x1") return receipt;
      throw await this.#whyReverted(sent, receipt, action);
    }
    return undefined;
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
    const call = { from: this.address, to, data, value: hexBig(BigInt(value ?? 0)) };
    try {
      await this.#endpoint.send("eth_call", [call, hexNumber(receipt.blockNumber)]);
    } catch (error) {
      return revertError(rpcError(error).data, action, error);
    }
    return revertError(undefined, action);
  }

  /** Adds 20% to the estimate, since earlier transactions may change the cost. */
  async #estimate(call: Call): Promise<bigint> {
    const request = { from: this.address, to: call.to, data: call.data, value: hexBig(call.value ?? 0n) };
    let estimate: bigint;
    try {
      estimate = BigInt(String(await this.#endpoint.send("eth_estimateGas", [request])));
    } catch (error) {
      const { said, data } = rpcError(error);
      if (said === undefined) throw error;
      if (data === undefined && NO_FUNDS.test(said)) throw this.#noFunds(call.action, error);
      if (data === undefined && !/revert/i.test(said)) throw error;
      throw revertError(data, call.action, error);
    }
    const limit = estimate + estimate / 5n;
    if (limit <= MAXIMUM_GAS) return limit;
    const most = await this.#mostGas();
    if (estimate <= most) return smaller(limit, most);
    const message = `to ${call.action} needs ${estimate} gas, above the limit of ${most} for a transaction`;
    throw new LedgerError("unsendable", message, { estimate });
  }

  /**
   * Returns the most gas that a transaction may have. Since the Amsterdam fork, gas for new state is exempt from
   * `MAXIMUM_GAS`, so the block's limit applies (EIP-8037). That fork is recognised by the header field `slotNumber`.
   */
  async #mostGas(): Promise<bigint> {
    const block = v.fieldsOf(await this.#endpoint.send("eth_getBlockByNumber", ["latest", false]));
    return typeof block["slotNumber"] === "string" ? BigInt(String(block["gasLimit"])) : MAXIMUM_GAS;
  }

  /** EIP-1559: the tip suggested by the node, plus twice the base fee. */
  async #fees(): Promise<Fees> {
    const [block, suggested] = await Promise.all([
      this.#endpoint.send("eth_getBlockByNumber", ["latest", false]),
      this.#endpoint.send("eth_maxPriorityFeePerGas").catch(() => "0x3b9aca00"),
    ]);
    const { baseFeePerGas: baseFee } = readAnswer(
      v.object({ baseFeePerGas: v.optional(QUANTITY, 0) }),
      block ?? {},
      this.#endpoint.label,
    );
    if (baseFee > this.#maximumFee) {
      const message = `the ledger's base fee of ${baseFee} wei per gas is above the limit of ${this.#maximumFee}`;
      const advice = "Wait until the fee falls. `swarmkeep validator init --max-fee` raises the limit of a validator.";
      throw new LedgerError("unsendable", message, { baseFee, limit: this.#maximumFee }, undefined, advice);
    }
    const tip = BigInt(String(suggested));
    const maxFeePerGas = smaller(2n * baseFee + tip, this.#maximumFee);
    return { maxFeePerGas, maxPriorityFeePerGas: smaller(tip, maxFeePerGas) };
  }

  #noFunds(action: string, cause: unknown): LedgerError {
    const message = `the account ${this.address} lacks funds to ${action}`;
    return new LedgerError("unsendable", message, { account: this.address }, cause);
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

function superseded(sent: Sent, action: string): LedgerError {
  const message = `another transaction of the account replaced the one to ${action}`;
  return new LedgerError("timeout", message, { hashes: sent.hashes });
}

function rpcError(error: unknown): { said: string | undefined; data: string | undefined } {
  if (!(error instanceof LedgerError) || error.code !== "rpc") return { said: undefined, data: undefined };
  const { message, data } = error.details;
  return { said: String(message), data: typeof data === "string" && data !== "0x" ? data : undefined };
}

function isNonceError(error: unknown): boolean {
  return WRONG_NONCE.test(rpcError(error).said ?? "");
}

function hexBig(value: bigint): string {
  return `0x${value.toString(16)}`;
}

const larger = (a: bigint, b: bigint): bigint => (a > b ? a : b);
const smaller = (a: bigint, b: bigint): bigint => (a < b ? a : b);
