/**
 * Deduplicates transactions that any of several members may send. Callers request a transaction at every block until
 * the finalised ledger shows its effect. It is sent once, and resent only if it was rejected or lost.
 */
import { LedgerError } from "../../../ledger/errors.js";
import type { TransactionSender } from "../../../ledger/sender.js";
import type { VerifiedHeader } from "../../../ledger/state-proof.js";
import { failpoint } from "../../../base/runtime/failpoint.js";
import type { Logger } from "../../../base/runtime/log.js";

/** Seconds until a refused or lost transaction is sent again. */
const RETRY_SECONDS = 4;
/** Times that a call with variable gas is mined before it is rationed, since others can cause any amount of its work. */
const UNRATIONED_CALLS = 8;

export interface RepeatedCall {
  readonly to: string;
  readonly data: string;
  /** Description in the infinitive, for messages. */
  readonly action: string;
  /** Deduplication key. It names the transaction's purpose, because a proof in the calldata may differ each time. */
  readonly name: string;
  /**
   * Gas that others can add to the call after its estimate. It is reserved only once the call has run out of gas, since
   * the daily fee limit counts all reserved gas.
   */
  readonly variableGas?: bigint | undefined;
}

export type BlockPosition = Pick<VerifiedHeader, "number" | "timestamp">;

export class RepeatedSender {
  readonly #sender: TransactionSender;
  readonly #log: Logger;
  /** For each transaction name, the block number or time that must be final before it may be resent. */
  readonly #next = new Map<string, Partial<BlockPosition>>();
  readonly #underWay = new Set<string>();
  /** The newest call with variable gas: how often it was mined, and whether it ran out of gas the last time. */
  #variable = { name: "", mined: 0, isStarved: false };

  constructor(sender: TransactionSender, log: Logger) {
    this.#sender = sender;
    this.#log = log;
  }

  get address(): string {
    return this.#sender.address;
  }

  send({ to, data, action, name, variableGas }: RepeatedCall, finalised: BlockPosition): void {
    for (const [old, next] of this.#next) if (isReached(next, finalised)) this.#next.delete(old);
    if (this.#underWay.has(name) || this.#next.has(name)) return;
    this.#next.set(name, { timestamp: finalised.timestamp + RETRY_SECONDS });
    this.#underWay.add(name);
    failpoint("ceremony.before-send");
    if (variableGas !== undefined && this.#variable.name !== name)
      this.#variable = { name, mined: 0, isStarved: false };
    const variable = variableGas === undefined ? undefined : this.#variable;
    const countMined = (isStarved: boolean): void => {
      if (variable !== undefined) Object.assign(variable, { mined: variable.mined + 1, isStarved });
    };
    const extraGas = variable?.isStarved === true ? variableGas : undefined;
    const ration = variable !== undefined && variable.mined < UNRATIONED_CALLS ? "none" : undefined;
    this.#sender
      .send({ to, data, action, extraGas, ration })
      .then(
        ({ transactionHash, gasUsed, blockNumber }) => {
          countMined(false);
          this.#log.info({ action, transactionHash, gasUsed: gasUsed.toString() }, "sent");
          this.#next.set(name, { number: blockNumber });
        },
        // Often another member was faster. The transaction is sent again as long as it is requested.
        async (error: unknown) => {
          if (error instanceof LedgerError && error.details["isOutOfGas"] === true) countMined(true);
          // `AlreadyDone` means that this seat has already acted, although this process sent nothing.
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
 * Returns whether the finalised chain has reached a position. Callers see only final blocks, so they keep requesting a
 * mined transaction until its block is final. Blocks are compared by number, since several can share a timestamp.
 */
function isReached({ number = 0, timestamp = 0 }: Partial<BlockPosition>, finalised: BlockPosition): boolean {
  return finalised.number >= number && finalised.timestamp >= timestamp;
}
