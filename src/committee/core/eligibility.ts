/** Seats for candidates that another part excludes, such as those without a required attestation (docs/protocol.md, section 22.8). */
import { quorumOf } from "../../base/statements/quorum.js";

/** Returns whether all parts let a candidate take a seat. */
export type IsEligible = (account: string) => boolean;

/**
 * Whether this validator takes a step in a handover. It declines a seat unless it is eligible. It neither deals to a committee
 * nor activates it if more than f members accepted one without being eligible: with f dishonest members they would have the keys.
 * @param next seats of the next committee, and the accounts in those that are taken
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
