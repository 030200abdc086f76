/**
 * A move copies the ledger's data to the successor, but the former contracts can still change afterwards, for example
 * by a revocation. This file copies those late changes, during the move and for some time after it
 * (docs/protocol/ledger.md, section 1.9). Members stagger their calls, so that one pays, or t where a change needs as
 * many confirmations.
 */
import type { Provider } from "ethers";

import { quorumOf } from "../../../base/statements/quorum.js";
import { LateRecords } from "../../../ledger/late-records.js";
import type { LateCall, ShardRecords } from "../../../ledger/late/comparison.js";
import { confirmationCalls } from "../../../ledger/late/confirmations.js";
import { type MeshAddresses, contractsAt } from "../../../ledger/contracts.js";
import { LedgerError } from "../../../ledger/errors.js";
import type { Projection } from "../../../ledger/projection.js";
import type { TransactionSender } from "../../../ledger/sender.js";
import type { Logger } from "../../../base/runtime/log.js";
import { Stagger, staggerPositionOf } from "../chain/stagger.js";
import type { BlockPosition } from "../chain/repeated-sender.js";

/** Ledger time between the attempts of two members: enough for the first one's transactions. */
export const COPY_STAGGER_SECONDS = 60;
/**
 * Gas budget for copying each kind of record, once before the move and once after it. A limit is needed because
 * registrars can cause unlimited changes. Each kind has its own budget, since one cheap transaction can register any
 * number of devices too late.
 */
const GAS_LIMIT = 50_000_000n;
const RECORDS: Readonly<Record<LateCall["kind"], string>> = {
  candidates: "copies of candidates",
  revocations: "copies of revocations and holds",
  statements: "repeated revocations",
  limits: "copies of limits of shards",
  uncopied: "revocations of devices that were registered too late",
  maps: "copies of shard maps",
};

export interface LateCopyingOptions {
  readonly projection: Projection;
  readonly provider: Provider;
  readonly sender: Pick<TransactionSender, "address" | "send">;
  readonly log: Logger;
  readonly former: MeshAddresses;
  readonly next: MeshAddresses;
  /** The first block in which records could be copied, or an earlier one. */
  readonly from: number;
  /** The state of shard maps, which `projection` has. */
  readonly Shards: new () => ShardRecords;
  readonly gasLimit?: bigint;
}

export class LateCopying {
  readonly #options: LateCopyingOptions;
  readonly #records: LateRecords;
  readonly #stagger = new Stagger(COPY_STAGGER_SECONDS);
  readonly #confirmingStagger = new Stagger(COPY_STAGGER_SECONDS);
  readonly #spent = new Map<string, bigint>();
  readonly #warned = new Set<string>();

  constructor(options: LateCopyingOptions) {
    this.#options = options;
    this.#records = new LateRecords({ ...options, state: async () => options.projection });
  }

  /** Copies the missing records once this member's stagger delay is over. @throws LedgerError */
  async step(finalised: BlockPosition): Promise<void> {
    const { projection, provider, sender, next } = this.#options;
    const { office } = projection;
    const position = office && staggerPositionOf(projection, office, sender.address);
    if (office === undefined || position === undefined) return;
    const { isMoved, calls, unconfirmed, lost } = await this.#records.differences(finalised.number);
    for (const text of lost) this.#warnOnce(`lost by the move: ${text}`);
    await this.#sendStaggered(calls, isMoved, this.#stagger, position, finalised);
    const contracts = contractsAt(next, provider);
    // The contracts take no confirmation while the group keys are disabled.
    const isDue = unconfirmed.length > 0 && projection.disabledKeys === undefined;
    const seat = isDue ? await contracts.groupKeys.seatOf(sender.address) : 0n;
    const confirmations = seat === 0n ? [] : await confirmationCalls(contracts, next, unconfirmed, seat);
    // The first t members confirm at once.
    const confirmingPosition = Math.max(0, position + 1 - quorumOf(office.committee.length).t);
    await this.#sendStaggered(confirmations, isMoved, this.#confirmingStagger, confirmingPosition, finalised);
  }

  async #sendStaggered(
    calls: readonly LateCall[],
    isMoved: boolean,
    stagger: Stagger,
    position: number,
    { timestamp }: BlockPosition,
  ): Promise<void> {
    const { sender, log, gasLimit = GAS_LIMIT } = this.#options;
    const budgetOf = ({ kind }: LateCall): string => `${RECORDS[kind]} ${isMoved ? "after" : "before"} the move`;
    const isAffordable = (call: LateCall): boolean => {
      if ((this.#spent.get(budgetOf(call)) ?? 0n) < gasLimit) return true;
      this.#warnOnce(
        `the limit of ${gasLimit} gas for ${budgetOf(call)} is reached: \`swarmkeep mesh migrate\` copies or reports the rest`,
      );
      return false;
    };
    if (!calls.some(isAffordable)) return stagger.rest();
    if (!stagger.isDue("copy", position, timestamp)) return;
    for (const call of calls) {
      if (!isAffordable(call)) continue;
      const { to, data, action, kind } = call;
      const receipt = await sender.send({ to, data, action }).catch((error: unknown) => {
        if (!(error instanceof LedgerError)) throw error;
        // A statement that the new list refuses must not hold up the other calls.
        if (kind === "statements" && error.code === "reverted") this.#warnOnce(error.message);
        // The sender already reports an exhausted fee limit. Continue, since other kinds have their own rations.
        else if (error.code !== "spending-limit") throw error;
      });
      if (receipt === undefined) continue;
      const { transactionHash, gasUsed } = receipt;
      this.#spent.set(budgetOf(call), (this.#spent.get(budgetOf(call)) ?? 0n) + gasUsed);
      log.info({ action, transactionHash, gasUsed: gasUsed.toString() }, "sent");
    }
    stagger.rest();
  }

  #warnOnce(text: string): void {
    if (!this.#warned.has(text)) this.#options.log.warn(text);
    this.#warned.add(text);
  }
}
