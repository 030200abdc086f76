/** Asks members by which revision of the rules they judge evidence (docs/protocol.md, section 22.11). */
import { decodeCbor } from "../../base/encoding/cbor.js";
import { uint } from "../../base/encoding/reader.js";
import { SwarmkeepError, refused } from "../../base/statements/errors.js";

/** Returns 1 for a member without the route, and undefined for one that does not answer. */
export async function revisionIn(answer: Promise<Uint8Array>): Promise<number | undefined> {
  try {
    return uint(0xff)(decodeCbor(await answer, "revision"), "revision");
  } catch (error) {
    if (!(error instanceof SwarmkeepError)) throw error;
    return error.code === "not-found" ? 1 : undefined;
  }
}

/** @param what the subject of "needs" */
export function committeeOutdated(what: string, able: number, needed: number): SwarmkeepError {
  return refused(
    "committee-outdated",
    `${what} needs ${needed} members with a newer release, and ${able} have answered with one`,
    "Ask the operators to update their validators. Until then, the policies and evidence of earlier releases keep working.",
    { able, needed },
  );
}
