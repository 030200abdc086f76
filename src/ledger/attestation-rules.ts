/**
 * Tracks the attestation requirements set in the contracts (docs/protocol/attestation.md, sections 4 and 8).
 * Every projection of the ledger includes them. Without them, a program would compute candidate weights that differ
 * from the `Rotation` contract's, and would certify devices that must be attested first.
 */
import { SwarmkeepError } from "../base/statements/errors.js";
import type { LedgerEvent, LedgerEventNamed } from "./events.js";
import { History } from "./history.js";

/**
 * Identifies a fleet's appraisal policy by its digest. `term` is unrelated to a committee's term: it is the policy
 * version since which the fleet has had a policy without interruption, or 0 while it has none.
 */
export type PolicyTerm = Pick<LedgerEventNamed<"PolicyChanged">["args"], "term" | "digest">;

type RequirementChange = LedgerEventNamed<"PolicyChanged"> | LedgerEventNamed<"ValidatorFleetChanged">;

/**
 * Identifies a requirement: a fleet's policy (by fleet id), the fleet that validators must belong to, or the
 * attestation holds on devices.
 */
type Requirement = bigint | "validators" | "holds";

export function isRequirementChange(event: LedgerEvent): event is RequirementChange {
  return event.name === "PolicyChanged" || event.name === "ValidatorFleetChanged";
}

function requirementOf(event: RequirementChange): Requirement {
  return event.name === "PolicyChanged" ? event.args.fleetId : "validators";
}

export class AttestationRules {
  #validatorFleet = new History<bigint>();
  /** Each candidate's confirmed attestations, by lower-case account. */
  #confirmations = new Map<string, History<LedgerEventNamed<"CandidateConfirmed">["args"]>>();
  /** Each fleet's policy history. `isLifted` marks a change that removed the need to attest. */
  #changes = new Map<bigint, History<PolicyTerm & { readonly isLifted: boolean }>>();
  /** Requirements whose last change may have come from an unauthenticated successor contract (false-naming.ts). */
  #distrusted = new Set<Requirement>();

  apply(event: Extract<LedgerEvent, { contract: "attestations" }>): void {
    if (isRequirementChange(event)) this.#distrusted.delete(requirementOf(event));
    if (event.name === "PolicyChanged") {
      const { fleetId, term, digest, policy } = event.args;
      const changes = this.#changes.get(fleetId) ?? new History();
      this.#changes.set(fleetId, changes);
      changes.set(event.blockNumber, { term, digest, isLifted: policy === "0x" });
    } else if (event.name === "CandidateConfirmed") {
      const key = event.args.account.toLowerCase();
      const history = this.#confirmations.get(key) ?? new History();
      this.#confirmations.set(key, history);
      history.set(event.blockNumber, event.args);
    } else if (event.name === "ValidatorFleetChanged") this.#validatorFleet.set(event.blockNumber, event.args.fleetId);
  }

  /**
   * Marks the requirement that an event affects as untrusted, because an unauthenticated successor may have caused the
   * event. A policy or validator fleet stays untrusted until it is changed again. For a hold release, which the caller
   * has not applied, the attestation holds are marked.
   */
  distrust(event: LedgerEvent): void {
    if (isRequirementChange(event)) this.#distrusted.add(requirementOf(event));
    else if (event.name === "AttestationReleased") this.#distrusted.add("holds");
  }

  isTrusted(requirement: Requirement): boolean {
    return !this.#distrusted.has(requirement) && (requirement !== "validators" || this.isTrusted(this.validatorFleet));
  }

  /** @throws SwarmkeepError `requirement-untrusted` */
  expectTrusted(requirement: bigint | "validators"): void {
    if (this.isTrusted(requirement)) return;
    const subject = requirement === "validators" ? requirement : `fleet ${requirement}`;
    throw new SwarmkeepError(
      `the attestation requirement of ${subject} was changed while an unauthenticated successor was named`,
      {
        kind: "refused",
        code: "requirement-untrusted",
        advice:
          "Have the founder withdraw a false successor with `swarmkeep mesh migrate --abandon`; add a genuine one to `confirmedAnchors` in the mesh file, and restart. Then the fleet's registrar sets an appraisal policy that differs from the one on the ledger, or the operators set the validators' fleet again.",
        details: { subject },
      },
    );
  }

  /** Discards the history before `block`. */
  prune(block: number): void {
    for (const history of [this.#validatorFleet, ...this.#confirmations.values(), ...this.#changes.values()]) {
      history.prune(block);
    }
  }

  save() {
    return {
      validatorFleet: this.#validatorFleet,
      confirmations: this.#confirmations,
      changes: this.#changes,
      // Omitted if empty, since the format of signed snapshots is fixed.
      ...(this.#distrusted.size > 0 && { distrusted: this.#distrusted }),
    };
  }

  restore({ validatorFleet, confirmations, changes, distrusted }: ReturnType<AttestationRules["save"]>): void {
    this.#distrusted = distrusted ?? new Set();
    [this.#validatorFleet, this.#confirmations, this.#changes] = [validatorFleet, confirmations, changes];
  }

  /** The fleet in which each validator must be an attested device, or 0 if validators need no attestation. */
  get validatorFleet(): bigint {
    return this.#validatorFleet.latest ?? 0n;
  }

  /**
   * Returns the fleet in which validators have to be attested at the end of `block`, and the `term` of its policy (see
   * `PolicyTerm`). Returns undefined if they need no attestation.
   */
  requirementAt(block = Infinity): { readonly fleetId: bigint; readonly term: bigint } | undefined {
    const fleetId = this.#validatorFleet.at(block) ?? 0n;
    const term = this.#changes.get(fleetId)?.at(block)?.term ?? 0n;
    return term === 0n ? undefined : { fleetId, term };
  }

  /**
   * Whether, at the end of `block`, the attestation log had confirmed that the candidate's device meets the
   * requirement.
   */
  isConfirmed(account: string, device: number, block = Infinity): boolean {
    const required = this.requirementAt(block);
    const known = this.#confirmations.get(account.toLowerCase())?.at(block);
    if (required === undefined || known === undefined) return false;
    return known.index === BigInt(device) && known.fleetId === required.fleetId && known.term === required.term;
  }

  /** The policy that machines of a fleet have to satisfy; undefined if they need not attest. */
  policyOf(fleetId: bigint): PolicyTerm | undefined {
    const policy = this.#changes.get(fleetId)?.latest;
    return policy?.isLifted === true ? undefined : policy;
  }
}
