/** Decides which attestation records a member confirms for the log (docs/protocol/attestation.md, section 4). */
import { Refusal } from "../../base/encoding/refusal.js";
import type { Clock } from "../../base/runtime/clock.js";
import { Pace } from "../../base/runtime/pace.js";
import { CLOCK_SKEW_SECONDS } from "../../base/statements/cose.js";
import { ATTESTATION_REASON } from "../../ca/core/attestation-record.js";
import type { SigningStatus } from "../../committee/node/published.js";
import type { PendingRecords } from "./pending-records.js";
import type { RecordSignatures } from "./record-signatures.js";
import { isNotice, leafOf, summaryOf } from "./record-summary.js";
import { type Reports, type Witnesses, collectReports } from "./witnesses.js";

export interface ConfirmerOptions {
  readonly signingStatus: SigningStatus;
  readonly pending: PendingRecords;
  readonly signatures: RecordSignatures;
  readonly clock: Clock;
}

export class RecordConfirmer {
  readonly #options: ConfirmerOptions;
  readonly #committees: () => readonly Witnesses[];
  readonly #signal: AbortSignal;
  /** The running request for the other members' pending records, if there is one. */
  #collecting: Promise<Reports> | undefined;

  constructor(options: ConfirmerOptions, committees: () => readonly Witnesses[], signal: AbortSignal) {
    this.#options = options;
    this.#committees = committees;
    this.#signal = signal;
  }

  /**
   * Returns the positions of the records that this member cannot confirm: those already logged, and those that it has
   * not signed and that the reports do not confirm.
   * @param notices the leaves of true notices of absence, which need no signer
   */
  async unknown(leaves: readonly string[], notices: ReadonlySet<string>): Promise<readonly number[]> {
    const { pending } = this.#options;
    const missing = (reported?: ReadonlyMap<string, unknown>): readonly number[] =>
      leaves.flatMap((leaf, position) => {
        const isSigned = pending.has(leaf) || notices.has(leaf) || reported?.has(leaf) === true;
        return isSigned && !pending.recent.has(leaf) ? [] : [position];
      });
    const unsigned = missing();
    return unsigned.length === 0 ? unsigned : missing((await this.reports()).confirmed);
  }

  /** Requests the pending records of the other members. Concurrent calls share one request. */
  reports(): Promise<Reports> {
    this.#collecting ??= this.#collect().finally(() => {
      this.#collecting = undefined;
    });
    return this.#collecting;
  }

  async #collect(): Promise<Reports> {
    const { pending, signatures, clock } = this.#options;
    const isPossible = (leaf: string, payload: Uint8Array): boolean => pending.has(leaf) || this.#isPastRecord(payload);
    const reports = await collectReports(this.#committees(), clock, this.#signal, isPossible);
    return (await signatures.areRequired()) ? reports.without(await this.#unprovenPasses(reports)) : reports;
  }

  /**
   * Returns the leaves of the passing records that have neither t signers who report them nor the committee's signature.
   * A passing record releases a device and postpones its deadline, which fewer than t members must not be able to do.
   */
  async #unprovenPasses(reports: Reports): Promise<ReadonlySet<string>> {
    const { pending, signatures } = this.#options;
    const own = pending.payloads().map((payload) => [leafOf(payload), payload] as const);
    const unproven = new Map(
      [...reports.confirmed, ...own].filter(
        ([leaf, payload]) =>
          !reports.hasQuorum(leaf, pending.has(leaf)) &&
          !signatures.has(leaf) &&
          summaryOf(payload).reason === ATTESTATION_REASON.accepted,
      ),
    );
    const pace = new Pace("urgent");
    for (const ofMember of reports.signatures) {
      for (const [leaf, signature] of ofMember) {
        const payload = unproven.get(leaf);
        if (payload === undefined) continue;
        const result = signatures.check(payload, signature);
        // An honest member stores only valid signatures, so each dishonest one can waste a single check.
        if (result === "forged") break;
        if (result === "valid") unproven.delete(leaf);
        await pace.step();
        this.#signal.throwIfAborted();
      }
    }
    return new Set(unproven.keys());
  }

  /**
   * Other data than records would stop every proposal, and no later record could correct one that is dated ahead. A
   * failure gets no tolerance: its time becomes the deadline, and the contract releases a device whose deadline is ahead.
   */
  #isPastRecord(payload: Uint8Array): boolean {
    const { signingStatus, clock } = this.#options;
    const chainTime = signingStatus.finalised?.timestamp ?? 0;
    const tolerated = Math.max(clock.now() / 1_000, chainTime) + CLOCK_SKEW_SECONDS;
    try {
      const { issued, reason } = summaryOf(payload);
      return issued <= (reason === ATTESTATION_REASON.accepted ? tolerated : chainTime) && !isNotice(payload);
    } catch (error) {
      if (error instanceof Refusal) return false;
      throw error;
    }
  }
}
