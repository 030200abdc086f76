/** Checks for grants that end before the root. */
import { type Deadline, describeDeadline, remedyOf, stateOf, stopsOf } from "../../base/statements/deadlines.js";
import { type Finding, expiry, warning } from "./finding.js";

/**
 * The ledger does not show who has chosen a grant's end. Earlier versions gave a year unasked, so an end that is further
 * away is the operators' choice, and passes.
 */
const NOTICE_SECONDS = 366 * 86_400;

/** Converts a deadline to a finding, as `expiry` does, but warns of a grant throughout its last year. */
export function deadlineFinding(deadline: Deadline, now: number): Finding {
  const isGrant = deadline.subject === "grant" || deadline.subject === "name-grant";
  if (!isGrant || stateOf(deadline, now) !== "valid" || deadline.ends > now + NOTICE_SECONDS)
    return expiry(deadline, now);
  return warning(
    "deadline",
    `${describeDeadline(deadline, now)}; then ${stopsOf(deadline)}`,
    `Unless that end is intended, renew it once: the new grant lasts as long as the root. ${remedyOf(deadline)}`,
  );
}
