/**
 * The log of attestation records from its events: its newest batches, fleets' appraisal policies, and whether validators have to be
 * attested (docs/protocol.md, section 22.4). Holds are in the revocation bitmap.
 */
import type { LedgerEvent, LedgerEventNamed } from "../../base/ledger/events.js";
import { History } from "../../base/ledger/history.js";

export type LoggedBatch = LedgerEventNamed<"RecordsAppended">["args"] & { readonly blockNumber: number };
export type ChangedPolicy = LedgerEventNamed<"PolicyChanged">["args"];

/** Number of batches in memory: more than a month of one every ten minutes. */
const REMEMBERED_BATCHES = 5_000;

export class AttestationProjection {
  readonly #validatorFleet = new History<bigint>();
  /** By account in lower case. */
  readonly #confirmations = new Map<string, History<LedgerEventNamed<"CandidateConfirmed">["args"]>>();
  readonly #batches: LoggedBatch[] = [];
  readonly #policies = new Map<bigint, ChangedPolicy>();
  readonly #changes = new Map<bigint, History<Omit<ChangedPolicy, "policy">>>();

  apply(event: Extract<LedgerEvent, { contract: "attestations" }>): void {
    if (event.name === "RecordsAppended") {
      this.#batches.push({ ...event.args, blockNumber: event.blockNumber });
      if (this.#batches.length > REMEMBERED_BATCHES) this.#batches.shift();
    } else if (event.name === "PolicyChanged") {
      const { policy: _, ...change } = event.args;
      this.#policies.set(change.fleetId, event.args);
      const changes = this.#changes.get(change.fleetId) ?? new History();
      this.#changes.set(change.fleetId, changes);
      changes.set(event.blockNumber, change);
    } else if (event.name === "CandidateConfirmed") {
      const key = event.args.account.toLowerCase();
      const history = this.#confirmations.get(key) ?? new History();
      this.#confirmations.set(key, history);
      history.set(event.blockNumber, event.args);
    } else if (event.name === "ValidatorFleetChanged") this.#validatorFleet.set(event.blockNumber, event.args.fleetId);
  }

  /** The fleet whose attested devices validators have to be; 0 if they need not be attested. */
  get validatorFleet(): bigint {
    return this.#validatorFleet.latest ?? 0n;
  }

  /** Fleet and term in which validators have to be attested at the end of `block`; undefined if they need not be. */
  requirementAt(block = Infinity): { readonly fleetId: bigint; readonly term: bigint } | undefined {
    const fleetId = this.#validatorFleet.at(block) ?? 0n;
    const term = this.#changes.get(fleetId)?.at(block)?.term ?? 0n;
    return term === 0n ? undefined : { fleetId, term };
  }

  /** Whether the log has confirmed that the candidate's device had a record as required at the end of `block`. */
  isConfirmed(account: string, device: number, block = Infinity): boolean {
    const required = this.requirementAt(block);
    const known = this.#confirmations.get(account.toLowerCase())?.at(block);
    if (required === undefined || known === undefined) return false;
    return known.index === BigInt(device) && known.fleetId === required.fleetId && known.term === required.term;
  }

  /** The newest batch; undefined before the first. */
  get newest(): LoggedBatch | undefined {
    return this.#batches.at(-1);
  }

  /** Batches above `number`, ascending, as far as they are remembered. */
  batchesAfter(number: bigint): readonly LoggedBatch[] {
    return this.#batches.slice(this.#batches.findLastIndex((batch) => batch.number <= number) + 1);
  }

  /** The policy that machines of a fleet have to satisfy; undefined if they need not attest. */
  policyOf(fleetId: bigint): ChangedPolicy | undefined {
    const policy = this.#policies.get(fleetId);
    return policy?.policy === "0x" ? undefined : policy;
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
