/**
 * Sends transactions that any of several members may send and that are requested at every block until the finalised
 * ledger shows them. Each is sent once, and again only if it was refused or lost.
 */
import { LedgerError } from "../../../base/ledger/errors.js";
import type { TransactionSender } from "../../../base/ledger/sender.js";
import type { VerifiedHeader } from "../../../base/ledger/state-proof.js";
import { failpoint } from "../../../base/runtime/failpoint.js";
import type { Logger } from "../../../base/runtime/log.js";

/** Seconds until a refused or lost transaction is sent again. */
const RETRY_SECONDS = 4;

export interface RepeatedCall {
  readonly to: string;
  readonly data: string;
  /** Description in the infinitive, for messages. */
  readonly action: string;
  /** Identifies the transaction: by its purpose, since a proof in it may have different bytes each time. */
  readonly name: string;
}

export type BlockPosition = Pick<VerifiedHeader, "number" | "timestamp">;

export class RepeatedSender {
  readonly #sender: TransactionSender;
  readonly #log: Logger;
  /** The finalised block from which on a transaction may be sent again, by name. */
  readonly #next = new Map<string, Partial<BlockPosition>>();
  readonly #underWay = new Set<string>();

  constructor(sender: TransactionSender, log: Logger) {
    this.#sender = sender;
    this.#log = log;
  }

  get address(): string {
    return this.#sender.address;
  }

  send({ to, data, action, name }: RepeatedCall, finalised: BlockPosition): void {
    for (const [old, next] of this.#next) if (isReached(next, finalised)) this.#next.delete(old);
    if (this.#underWay.has(name) || this.#next.has(name)) return;
    this.#next.set(name, { timestamp: finalised.timestamp + RETRY_SECONDS });
    this.#underWay.add(name);
    failpoint("ceremony.before-send");
    this.#sender
      .send({ to, data, action })
      .then(
        ({ transactionHash, gasUsed, blockNumber }) => {
          this.#log.info({ action, transactionHash, gasUsed: gasUsed.toString() }, "sent");
          this.#next.set(name, { number: blockNumber });
        },
        // Often another member was faster. The transaction is sent again as long as it is requested.
        async (error: unknown) => {
          // An action that only this member can perform for its seat, and that this process has not sent.
          const isTwice = error instanceof LedgerError && error.details["error"] === "AlreadyDone";
          if (!isTwice) return this.#log.info({ action, error }, "not sent");
          this.#log.warn(
            { action, error },
            "already done by this validator before a restart, or by another process with its keys",
          );
          const number = await this.#sender.newestBlock().catch(() => undefined);
          if (number !== undefined) this.#next.set(name, { number });
        },
      )
      .finally(() => this.#underWay.delete(name));
  }
}

/**
 * Members decide by final blocks, and the contract by the newest: a mined transaction is not requested again once its block
 * is final. Blocks are compared by number, since several can have the same time.
 */
function isReached({ number = 0, timestamp = 0 }: Partial<BlockPosition>, finalised: BlockPosition): boolean {
  return finalised.number >= number && finalised.timestamp >= timestamp;
}
