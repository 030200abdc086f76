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

/**
 * Returns whether the operators have ended a term early. Its handover includes the check: they request one after a
 * break-in, in which a member may have signed without keeping its claims.
 */
export function wasEndedEarly({ rotation: { endedEpoch } }: Projection, { epoch }: Office): boolean {
  return endedEpoch !== undefined && endedEpoch >= epoch;
}

/** Returns why a member's own record needs a full copy; undefined if it is unbroken since the handover to `before`. */
export function breakIn(state: IssuedState, before: Office): string | undefined {
  const { known, begins, through, gaps, isLost, lacksSerials } = state;
  if (isLost || lacksSerials) return "the database is being rebuilt or migrated";
  if (known !== officeName(before)) return "the previous handover was not completed";
  if (begins === null || begins > through) return "the database was restored";
  return gaps.some(([, end]) => end >= through) ? "the previous handover left a gap" : undefined;
}
