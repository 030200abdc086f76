/** Classifies an account's role among the validators, from the finalised ledger (docs/protocol/http.md, section 1). */
import type { Projection } from "../../../ledger/projection.js";

/**
 * - `seated`: in the committee in office, or seated in the running ceremony.
 * - `leaving`: in the previous committee, while office can return to that committee.
 * - `candidate`: can be drawn.
 */
export type Standing = "seated" | "leaving" | "candidate";

/**
 * Returns an account's role, or undefined if it is not accepted as a validator. A member keeps its seat even if it is
 * removed, announces its exit or is jailed, because the committee still needs it. Its stake stays locked meanwhile.
 */
export function standingOf(projection: Projection, account: string): Standing | undefined {
  const member = projection.member(account);
  if (member?.contact === undefined || member.state === "exited") return undefined;
  const own = account.toLowerCase();
  const isIn = (accounts: readonly string[] = []): boolean => accounts.some((one) => one.toLowerCase() === own);
  if (isIn(projection.office?.committee) || isIn(nextCommittee(projection))) return "seated";
  if (isIn(leavingCommittee(projection))) return "leaving";
  return projection.barOf(member) === undefined ? "candidate" : undefined;
}

function nextCommittee({ ceremonies }: Projection): readonly string[] | undefined {
  const events = [...ceremonies.values()].at(-1);
  const last = events?.findLast(({ name }) => name === "Seated" || name === "AttemptFailed" || name === "Activated");
  return last?.name === "Seated" ? last.args.accounts : undefined;
}

function leavingCommittee({ takeovers, latestHead }: Projection): readonly string[] | undefined {
  const { before, probationHead } = takeovers.at(-1) ?? {};
  const isOnProbation = probationHead !== undefined && (latestHead?.number ?? 0n) < probationHead;
  return isOnProbation ? before?.committee : undefined;
}
