/**
 * Sends transactions from an account that several local processes share. Each process holds a lock until its
 * transaction is mined; otherwise two processes could choose the same nonce and replace each other's transactions.
 */
import { makeFolder } from "../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { type Lock, waitForLock } from "../base/runtime/lock.js";
import { type Call, type Receipt, type SenderOptions, TransactionSender } from "./sender.js";

export interface SharedSenderOptions extends SenderOptions {
  /** Folder of the account's lock. */
  readonly turns: string;
  /**
   * Milliseconds to wait for the lock before sending anyway, so that a hung process cannot block a revocation. Default
   * 60,000.
   */
  readonly patienceMs?: number;
}

export class SharedSender extends TransactionSender {
  readonly #turns: string;
  readonly #patienceMs: number;

  constructor(options: SharedSenderOptions) {
    super(options);
    this.#turns = options.turns;
    this.#patienceMs = options.patienceMs ?? 60_000;
  }

  override async send(call: Call): Promise<Receipt> {
    const turn = await this.#turn(call.signal);
    try {
      return await super.send(call);
    } finally {
      await turn?.release();
    }
  }

  async #turn(signal: AbortSignal | undefined): Promise<Lock | undefined> {
    await makeFolder(this.#turns);
    try {
      return await waitForLock(this.#turns, this.#patienceMs, signal);
    } catch (error) {
      if (error instanceof SwarmkeepError && error.code === "folder-locked") return undefined;
      throw error;
    }
  }
}
