/** Asks members which revision of the appraisal rules they implement (docs/protocol/attestation.md, section 11). */
import { type AskPeer, supports } from "../../../base/compat/peer.js";
import { SwarmkeepError, refused } from "../../../base/statements/errors.js";

/**
 * Returns the newest revision that both this program and a member implement; undefined if the member does not answer.
 */
export async function revisionOf(member: AskPeer): Promise<number | undefined> {
  try {
    return (await supports(member, ["second-appraisal-rules"])) ? 2 : 1;
  } catch (error) {
    if (error instanceof SwarmkeepError) return undefined;
    throw error;
  }
}

/**
 * Returns the error for a committee in which too few members have been updated.
 * @param what the feature that needs updated members; it starts the error message
 */
export function committeeOutdated(what: string, able: number, needed: number): SwarmkeepError {
  return refused(
    "committee-outdated",
    `${what} needs ${needed} members with a newer version, and ${able} have answered with one`,
    "Ask the operators to update their validators. Until then, the policies and evidence of earlier versions keep working.",
    { able, needed },
  );
}
