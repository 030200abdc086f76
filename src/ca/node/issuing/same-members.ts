/** Decides what a handover to the same members may leave out (docs/protocol/committee.md, section 2.8). */
import { officeName } from "../../../committee/node/published.js";
import type { Office, Projection } from "../../../ledger/projection.js";
import type { IssuedState } from "./issued-store.js";

/**
 * Interval of the weekly check: a handover that compares all certificates, and copies the claims. Only the signers of a
 * certificate have its claim, so digests of claims would never agree. A member that has silently lost rows counts among
 * the f faulty ones until that check.
 */
export const CHECK_SECONDS = 7 * 86_400;

/** Certificates that begin this shortly before a handover are copied: members may not have exchanged them yet. */
const UNSETTLED_SECONDS = 300;

/** Returns the time before which certificates are compared by their digests. @param time of the handover */
export const comparedUntil = (time: number): number => Math.max(0, time - UNSETTLED_SECONDS);

/** Returns whether a committee only continues the one before it, with the same members and keys. */
export function hasSameMembers({ recoveries }: Projection, office: Office, before: Office): boolean {
  const members = ({ committee }: Office): string => committee.toSorted().join();
  const isReversion = office.ceremony <= before.ceremony;
  return (
    members(office) === members(before) &&
    office.generation === before.generation &&
    !isReversion &&
    !recoveries.has(office.ceremony)
  );
}

/** Returns whether a member completed the handover to `before`, and has since had no restore, loss or gap. */
export function isUnbroken(
  { known, begins, through, gaps, isLost, lacksSerials }: IssuedState,
  before: Office,
): boolean {
  const isRestored = begins === null || begins > through;
  const hasGap = gaps.some(([, end]) => end >= through);
  return known === officeName(before) && !isRestored && !hasGap && !isLost && !lacksSerials;
}
