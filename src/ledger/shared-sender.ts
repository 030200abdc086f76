/**
 * Sends transactions from an account that several local processes share. Each process holds a lock until its
 * transaction is mined; otherwise two processes could choose the same nonce and replace each other's transactions.
 * On a full disk a process sends without the lock, and takes another nonce if it loses one.
 */
import { lockIfPossible } from "../base/runtime/lock.js";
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
    const turn = await lockIfPossible(this.#turns, this.#patienceMs, call.signal);
    try {
      return await super.send(call);
    } finally {
      await turn?.release();
    }
  }
}
