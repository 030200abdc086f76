/**
 * The log of attestation records from its events: its newest batches, and fleets' appraisal policies (docs/protocol.md,
 * section 22.4). Holds are in the revocation bitmap, and the rules that bind every validator in `AttestationRules`.
 */
import type { LedgerEvent, LedgerEventNamed } from "../../base/ledger/events.js";
import { History } from "../../base/ledger/history.js";
import type { PartState } from "../../base/ledger/projection.js";

export type LoggedBatch = LedgerEventNamed<"RecordsAppended">["args"] & { readonly blockNumber: number };
export type ChangedPolicy = LedgerEventNamed<"PolicyChanged">["args"];

/** Number of batches in memory: more than a month of one every ten minutes. */
const REMEMBERED_BATCHES = 5_000;

export class AttestationBook implements PartState {
  readonly name = "attestation";
  #batches: LoggedBatch[] = [];
  #policies = new Map<bigint, ChangedPolicy>();
  #changes = new Map<bigint, History<Omit<ChangedPolicy, "policy">>>();

  apply(event: LedgerEvent): void {
    if (event.name === "RecordsAppended") {
      this.#batches.push({ ...event.args, blockNumber: event.blockNumber });
      if (this.#batches.length > REMEMBERED_BATCHES) this.#batches.shift();
    } else if (event.name === "PolicyChanged") {
      const { policy: _, ...change } = event.args;
      this.#policies.set(change.fleetId, event.args);
      const changes = this.#changes.get(change.fleetId) ?? new History();
      this.#changes.set(change.fleetId, changes);
      changes.set(event.blockNumber, change);
    }
  }

  save() {
    return { batches: this.#batches, policies: this.#policies, changes: this.#changes };
  }

  restore({ batches, policies, changes }: ReturnType<AttestationBook["save"]>): void {
    [this.#batches, this.#policies, this.#changes] = [batches, policies, changes];
  }

  /** The newest batch; undefined before the first. */
  get newest(): LoggedBatch | undefined {
    return this.#batches.at(-1);
  }

  /** Batches above `number`, ascending, as far as they are remembered. */
  batchesAfter(number: bigint): readonly LoggedBatch[] {
    return this.#batches.slice(this.#batches.findLastIndex((batch) => batch.number <= number) + 1);
  }

  /** The current policy of any fleet with this SHA-256, in hexadecimal digits. */
  policyWith(digest: string): ChangedPolicy | undefined {
    return [...this.#policies.values()].find((one) => one.digest === digest && one.policy !== "0x");
  }

  /**
   * The term of a fleet's policy at the end of `block`, if a record counts in it: the record is under that policy, or under an
   * earlier one of the term that was replaced after the record's time. Otherwise 0.
   * @param digest SHA-256 of the record's policy, in hexadecimal digits
   */
  termFor(fleetId: bigint, digest: string, issued: number, block: number): bigint {
    const changes = this.#changes.get(fleetId);
    const term = changes?.at(block)?.term ?? 0n;
    for (const { value } of changes?.before(block) ?? []) {
      if (value.term !== term) break;
      if (value.digest === digest) return term;
      if (value.time < issued) break;
    }
    return 0n;
  }
}
