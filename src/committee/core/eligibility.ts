/**
 * Rules for candidates that another module declares ineligible, for example because a required attestation is missing
 * (docs/protocol/attestation.md, section 8).
 */
import { quorumOf } from "../../base/statements/quorum.js";

/** Returns whether every module of the daemon allows a candidate to take a seat. */
export type IsEligible = (account: string) => boolean;

/**
 * Returns whether this validator may perform a handover step. It declines a seat if it is ineligible itself. It neither
 * deals to nor activates a committee with more than f ineligible members, because these and f dishonest members
 * together would control the keys.
 * @param next the next committee's seat count and seated accounts
 */
export function mayTakeStep(
  step: string,
  own: string,
  next: { readonly n: number; readonly seated: readonly string[] },
  isEligible: IsEligible,
): boolean {
  if (step === "accept") return isEligible(own);
  if (step !== "deal" && step !== "sign-activation") return true;
  return next.seated.filter((account) => !isEligible(account)).length <= quorumOf(next.n).f;
}

/** The parts of the projection that say who checks attestations. */
interface AttestationChecks {
  readonly attestation: { requirementAt(block: number): object | undefined };
  readonly rotation: { readonly followsAttestationsFrom: number | undefined };
}

/**
 * Returns whether members deal without applying `mayTakeStep` in an attempt that began in `block`. A missing dealing
 * is slashed, so they refuse one only if attestation was required then, and the ledger did not check it when inviting.
 * Candidates could otherwise have every member slashed, by accepting and then failing an attestation.
 */
export function dealsRegardless({ attestation, rotation }: AttestationChecks, block = Infinity): boolean {
  const from = rotation.followsAttestationsFrom;
  return attestation.requirementAt(block) === undefined || (from !== undefined && from < block);
}
