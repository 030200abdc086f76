/**
 * The log of attestation records from its events: its newest batches, and fleets' appraisal policies
 * (docs/protocol/attestation.md, section 4). Holds are in the revocation bitmap, and the rules that bind every
 * validator in `AttestationRules`. A batch here is a set of attestation records whose Merkle root one transaction
 * appends to the log.
 */
import { sha256 } from "ethers";

import type { LedgerEvent, LedgerEventNamed } from "../../ledger/events.js";
import { History } from "../../ledger/history.js";
import type { PartState } from "../../ledger/projection.js";

export type LoggedBatch = LedgerEventNamed<"RecordsAppended">["args"] & { readonly blockNumber: number };
export type ChangedPolicy = LedgerEventNamed<"PolicyChanged">["args"];

/** The uninterrupted time in which a fleet has had a policy, up to now. */
export interface RunningTerm {
  /** The block of the term's first policy, and its time in seconds since 1970. */
  readonly began: { readonly block: number; readonly time: number };
  readonly current: ChangedPolicy;
}

/** The number of batches kept in memory: over a month's worth at one batch every ten minutes. */
const REMEMBERED_BATCHES = 5_000;

export class AttestationLogState implements PartState {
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

  restore({ batches, policies, changes }: ReturnType<AttestationLogState["save"]>): void {
    [this.#batches, this.#policies, this.#changes] = [batches, policies, changes];
  }

  difference(): string | undefined {
    const wrong = [...this.#policies.values()].find(
      ({ policy, digest }) => policy !== "0x" && sha256(policy) !== digest,
    );
    return wrong && `the appraisal policy of fleet ${wrong.fleetId}`;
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

  /** Returns undefined if the fleet has no policy. */
  runningTerm(fleetId: bigint): RunningTerm | undefined {
    const current = this.#policies.get(fleetId);
    if (current === undefined || current.term === 0n) return undefined;
    const first = this.#changes.get(fleetId)?.versions.find(({ value }) => value.term === current.term);
    return first && { began: { block: first.block, time: Number(first.value.time) }, current };
  }

  /** The fleet's policy term at the end of `block`; 0 if it has no policy. */
  termAt(fleetId: bigint, block: number): bigint {
    return this.#changes.get(fleetId)?.at(block)?.term ?? 0n;
  }

  /**
   * Returns the fleet's policy term at the end of `block` if an attestation record applies to it, and otherwise 0. A
   * policy term identifies the uninterrupted time in which a fleet has an appraisal policy. A record applies if it was
   * appraised under the current policy, or under an earlier policy of the same term that was replaced after the record
   * was issued.
   * @param digest SHA-256 of the record's policy, in hex
   */
  termFor(fleetId: bigint, digest: string, issued: number, block: number): bigint {
    const changes = this.#changes.get(fleetId);
    const term = this.termAt(fleetId, block);
    for (const { value } of changes?.before(block) ?? []) {
      if (value.term !== term) break;
      if (value.digest === digest) return term;
      if (value.time < issued) break;
    }
    return 0n;
  }
}
