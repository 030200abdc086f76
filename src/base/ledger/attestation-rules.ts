/**
 * Requirements of attestation that the contracts impose on everybody (docs/protocol.md, sections 22.4 and 22.8). They
 * are in every projection, since a program without them would compute other weights than `Rotation`, and would certify
 * devices that have to be attested.
 */
import { SwarmkeepError } from "../statements/errors.js";
import type { LedgerEvent, LedgerEventNamed } from "./events.js";
import { History } from "./history.js";

/** An appraisal policy without its content. */
export type PolicyTerm = Pick<LedgerEventNamed<"PolicyChanged">["args"], "term" | "digest">;

type RequirementChange = LedgerEventNamed<"PolicyChanged"> | LedgerEventNamed<"ValidatorFleetChanged">;

/** The id of a fleet for its policy, the choice of the validators' fleet, or the holds of all devices. */
type Requirement = bigint | "validators" | "holds";

export function isRequirementChange(event: LedgerEvent): event is RequirementChange {
  return event.name === "PolicyChanged" || event.name === "ValidatorFleetChanged";
}

function requirementOf(event: RequirementChange): Requirement {
  return event.name === "PolicyChanged" ? event.args.fleetId : "validators";
}

export class AttestationRules {
  #validatorFleet = new History<bigint>();
  /** By account in lower case. */
  #confirmations = new Map<string, History<LedgerEventNamed<"CandidateConfirmed">["args"]>>();
  /** By fleet; `isLifted` if its machines need not attest from then on. */
  #changes = new Map<bigint, History<PolicyTerm & { readonly isLifted: boolean }>>();
  /** Requirements whose last change may be a stranger's (false-naming.ts). */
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

  /** Marks a change that was just applied, until the next change of its requirement, or a release that was left out. */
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
          "Have the founder withdraw a false successor with `swarmkeep mesh migrate --abandon`; add a true one to `confirmedAnchors` in the mesh file, and restart. Then the fleet's registrar sets an appraisal policy that differs from the one on the ledger, or the operators set the validators' fleet again.",
        details: { subject },
      },
    );
  }

  /** Drops what only a reader of blocks before `block` needs. */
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
      // Omitted if empty, so that members of earlier versions sign the same snapshot.
      ...(this.#distrusted.size > 0 && { distrusted: this.#distrusted }),
    };
  }

  restore({ validatorFleet, confirmations, changes, distrusted }: ReturnType<AttestationRules["save"]>): void {
    this.#distrusted = distrusted ?? new Set();
    [this.#validatorFleet, this.#confirmations, this.#changes] = [validatorFleet, confirmations, changes];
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

  /** The policy that machines of a fleet have to satisfy; undefined if they need not attest. */
  policyOf(fleetId: bigint): PolicyTerm | undefined {
    const policy = this.#changes.get(fleetId)?.latest;
    return policy?.isLifted === true ? undefined : policy;
  }
}
