/**
 * Copies records that reach the former contracts of a mesh after they were copied, during a move and for some time after
 * it (docs/protocol.md, section 3.9). Members take turns, so that one pays.
 */
import type { Provider } from "ethers";

import { LateRecords } from "../../ledger/late-records.js";
import type { MeshAddresses } from "../../ledger/contracts.js";
import type { Projection } from "../../ledger/projection.js";
import type { TransactionSender } from "../../ledger/sender.js";
import type { Logger } from "../../runtime/log.js";
import { Turns, turnOf } from "../chain/turns.js";
import type { BlockPosition } from "../chain/repeated-sender.js";

/** Ledger time between the turns of two members: enough for the first one's transactions. */
export const COPY_TURN_SECONDS = 60;
/**
 * Gas after which this process copies no more before the move, and as much after it: registrars can cause changes
 * without end.
 */
const GAS_LIMIT = 50_000_000n;

export interface LateCopyingOptions {
  readonly projection: Projection;
  readonly provider: Provider;
  readonly sender: Pick<TransactionSender, "address" | "send">;
  readonly log: Logger;
  readonly former: MeshAddresses;
  readonly next: MeshAddresses;
  /** The first block in which records could be copied, or an earlier one. */
  readonly from: number;
  readonly gasLimit?: bigint;
}

export class LateCopying {
  readonly #options: LateCopyingOptions;
  readonly #records: LateRecords;
  readonly #turns = new Turns(COPY_TURN_SECONDS);
  readonly #spent = { before: 0n, after: 0n };
  readonly #warned = new Set<string>();

  constructor(options: LateCopyingOptions) {
    this.#options = options;
    this.#records = new LateRecords(options.provider, options.former, options.next, options.from);
  }

  /** Copies the missing records if it is this member's turn. @throws LedgerError */
  async step(finalised: BlockPosition): Promise<void> {
    const { projection, sender, log, gasLimit = GAS_LIMIT } = this.#options;
    const turn = projection.office && turnOf(projection, projection.office, sender.address);
    if (turn === undefined) return;
    const { isMoved, calls, lost } = await this.#records.differences(finalised.number);
    for (const text of lost) this.#warnOnce(`lost by the move: ${text}`);
    if (calls.length === 0) return this.#turns.rest();
    if (!this.#turns.hasCome("copy", turn, finalised.timestamp)) return;
    const stage = isMoved ? "after" : "before";
    for (const { to, data, action } of calls) {
      if (this.#spent[stage] >= gasLimit) {
        return this.#warnOnce(
          `the limit of ${gasLimit} gas for copies ${stage} the move is reached: \`swarmkeep mesh migrate\` copies the rest`,
        );
      }
      const { transactionHash, gasUsed } = await sender.send({ to, data, action });
      this.#spent[stage] += gasUsed;
      log.info({ action, transactionHash, gasUsed: gasUsed.toString() }, "sent");
    }
    this.#turns.rest();
  }

  #warnOnce(text: string): void {
    if (!this.#warned.has(text)) this.#options.log.warn(text);
    this.#warned.add(text);
  }
}
