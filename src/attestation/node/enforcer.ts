/**
 * Holds devices that have failed or are overdue, and releases those that have recovered (docs/protocol/attestation.md,
 * section 7). Confirms attested candidates for the draw. Any account may send the transactions; members stagger them
 * after each batch of attestation records and in each scheduled interval of the attestation log, so that nobody else
 * has to.
 */
import { WORD_BITS } from "../../ca/core/drl.js";
import { type DueWord, ENFORCED_AT_ONCE, dueWords, enforceCall, isRefusedWith } from "../ledger/attestation-holds.js";
import type { Call, TransactionSender } from "../../ledger/sender.js";
import type { DeadlineTable } from "../core/attestation-deadlines.js";
import { staggerPosition } from "../../committee/core/stagger.js";
import type { Logger } from "../../base/runtime/log.js";
import { type FinalisedBlock, type SigningStatus, Stagger } from "../../committee/node/published.js";
import { dueConfirmation } from "./confirmations.js";
import { inFairOrder, tenantOf } from "./fair-order.js";
import { AttestationLogState } from "../ledger/attestation-log-state.js";

export interface EnforcerOptions {
  /** The address of the AttestationLog contract. */
  readonly address: string;
  readonly signingStatus: SigningStatus;
  readonly sender: Pick<TransactionSender, "send">;
  /** Seconds between the attempts of members. */
  readonly staggerSeconds: number;
  readonly log: Logger;
}

export class Enforcer {
  readonly #options: EnforcerOptions;
  readonly #stagger: Stagger;
  /** The last interval and batch for which this member has waited out its delay. */
  #done = "";

  constructor(options: EnforcerOptions) {
    this.#options = options;
    this.#stagger = new Stagger(options.staggerSeconds);
  }

  /**
   * Enforces at most `ENFORCED_AT_ONCE` words, and sends at most one `confirmCandidates` transaction, for each interval
   * and log batch. This limits the fees that a member pays for devices that stop attesting.
   * @param table that of the newest final batch
   * @throws the signal's reason
   */
  async advance(table: DeadlineTable, finalised: FinalisedBlock, interval: number, signal: AbortSignal): Promise<void> {
    const { committee, signer, projection } = this.#options.signingStatus;
    const { attestation, bitmap } = projection;
    const name = `${interval}/${projection.stateOf(AttestationLogState).newest?.number}`;
    if (committee === undefined || signer === undefined || name === this.#done) return;
    if (!this.#stagger.isDue(name, staggerPosition(signer.seat, interval, committee.quorum.n), finalised.timestamp))
      return;
    this.#done = name;
    const state = {
      held: (word: number): bigint => bitmap.unattested(word),
      termOf: (fleetId: number): number => Number(attestation.policyOf(BigInt(fleetId))?.term ?? 0n),
    };
    const all = dueWords(table, state, finalised.timestamp);
    const due = inFairOrder(projection, all, ({ word }) => word.word * WORD_BITS).slice(0, ENFORCED_AT_ONCE);
    // Each registrar has its own transaction and ration, so that a large silent fleet cannot stop the holds of others.
    const registrarOf = ({ word }: DueWord): string => tenantOf(projection, word.word * WORD_BITS).registrar;
    await Promise.all(
      [...new Set(due.map(registrarOf))].map((registrar) => {
        const own = due.filter((one) => registrarOf(one) === registrar);
        return this.#send("enforce deadlines of attestations", enforceCall(table, own), signal, { registrar });
      }),
    );
    const confirmation = dueConfirmation(projection, table, finalised.timestamp);
    if (confirmation !== undefined) await this.#send("confirm attested candidates", confirmation, signal);
  }

  async #send(action: string, data: string, signal: AbortSignal, ration?: Call["ration"]): Promise<void> {
    const { sender, address, log } = this.#options;
    try {
      const { transactionHash, gasUsed } = await sender.send({ to: address, data, action, signal, ration });
      log.info({ action, transactionHash, gasUsed: gasUsed.toString() }, "sent");
    } catch (error) {
      signal.throwIfAborted();
      // These errors are harmless: another member's transaction, or the next log batch, is already in a block that is
      // not final yet.
      const isLate = isRefusedWith(error, "NothingToEnforce", "WrongDeadlines");
      log[isLate ? "debug" : "warn"]({ action, error }, "not sent");
    }
  }
}
