/**
 * Sends transactions of an account that several processes of one machine use. They take turns, each until its
 * transaction is mined: otherwise two would choose the same nonce, and one would replace or cancel the other's.
 */
import { makeFolder } from "../runtime/atomic-file.js";
import { SwarmkeepError } from "../runtime/errors.js";
import { type Lock, waitForLock } from "../runtime/lock.js";
import { type Call, type Receipt, type SenderOptions, TransactionSender } from "./sender.js";

export interface SharedSenderOptions extends SenderOptions {
  /** Folder of the account's lock. */
  readonly turns: string;
  /** Milliseconds after which it sends out of turn, default 60 000: a process that hangs must not stop a revocation. */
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
