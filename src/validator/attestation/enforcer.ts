/**
 * Holds devices that have failed or are overdue, and releases those that have recovered (docs/protocol.md, section 22.7). Any account
 * may send the transaction; members take turns after each batch and in each interval, so that nobody else has to.
 */
import { ENFORCED_AT_ONCE, dueWords, enforceCall, isRefusedWith } from "../../ledger/attestation-holds.js";
import type { TransactionSender } from "../../ledger/sender.js";
import type { DeadlineTable } from "../../protocol/attestation-deadlines.js";
import { placeInTurn } from "../../protocol/turns.js";
import type { Logger } from "../../runtime/log.js";
import { Turns } from "../chain/turns.js";
import type { FinalisedBlock, SigningStatus } from "../signing-status.js";

export interface EnforcerOptions {
  /** The AttestationLog. */
  readonly address: string;
  readonly signingStatus: SigningStatus;
  readonly sender: Pick<TransactionSender, "send">;
  /** Seconds between the turns of members. */
  readonly turnSeconds: number;
  readonly log: Logger;
}

export class Enforcer {
  readonly #options: EnforcerOptions;
  readonly #turns: Turns;
  /** The last interval and batch for which this member had its turn. */
  #done = "";

  constructor(options: EnforcerOptions) {
    this.#options = options;
    this.#turns = new Turns(options.turnSeconds);
  }

  /**
   * Sends at most one transaction for each interval and batch, which limits what silent devices can cost a member.
   * @param table that of the newest final batch
   * @throws the signal's reason
   */
  async advance(table: DeadlineTable, finalised: FinalisedBlock, interval: number, signal: AbortSignal): Promise<void> {
    const { signingStatus, sender, address, log } = this.#options;
    const { committee, signer, projection } = signingStatus;
    const { attestation, bitmap } = projection;
    const name = `${interval}/${attestation.newest?.number}`;
    if (committee === undefined || signer === undefined || name === this.#done) return;
    if (!this.#turns.hasCome(name, placeInTurn(signer.seat, interval, committee.quorum.n), finalised.timestamp)) return;
    this.#done = name;
    const state = {
      held: (word: number): bigint => bitmap.unattested(word),
      termOf: (fleetId: number): number => Number(attestation.policyOf(BigInt(fleetId))?.term ?? 0n),
    };
    const due = dueWords(table, state, finalised.timestamp).slice(0, ENFORCED_AT_ONCE);
    if (due.length === 0) return;
    const action = "enforce deadlines of attestations";
    try {
      const sent = await sender.send({ to: address, data: enforceCall(table, due), action, signal });
      const { transactionHash, gasUsed } = sent;
      log.info({ action, words: due.length, transactionHash, gasUsed: gasUsed.toString() }, "sent");
    } catch (error) {
      signal.throwIfAborted();
      // Another member's transaction or the next batch is in a block that is not final yet.
      const isLate = isRefusedWith(error, "NothingToEnforce", "WrongDeadlines");
      log[isLate ? "debug" : "warn"]({ action, error }, "not sent");
    }
  }
}
