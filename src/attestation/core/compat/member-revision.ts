/** Asks members which revision of the appraisal rules they implement (docs/protocol/attestation.md, section 11). */
import { decodeCbor } from "../../../base/encoding/cbor.js";
import { uint } from "../../../base/encoding/reader.js";
import { SwarmkeepError, refused } from "../../../base/statements/errors.js";

/**
 * Reads the revision from a member's response. Returns 1 if the member runs an older version without this route, and
 * undefined if it does not answer.
 */
export async function revisionIn(answer: Promise<Uint8Array>): Promise<number | undefined> {
  try {
    return uint(0xff)(decodeCbor(await answer, "revision"), "revision");
  } catch (error) {
    if (!(error instanceof SwarmkeepError)) throw error;
    return error.code === "not-found" ? 1 : undefined;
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
