/** Warns before a re-key of the programs with which a device that misses the following day does not return by itself. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { withSigners } from "../../ca/client/signers.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { type Feature, type MemberVersion, askVersions, membersOutdated } from "../../committee/core/member-version.js";

const LATE_RENEWAL: Feature = { purpose: "to renew devices that miss the day after a re-key", since: "0.8.0" };

/** Agents report no version, so this warning is unconditional. Members refuse the certificate in the TLS handshake. */
const OLDER_AGENTS =
  "Warning: a Node agent before 0.7.0 that misses the day after the re-key cannot renew until its certificate has expired. Upgrade such agents first, or keep them online.";

export function olderProgramNotes(members: readonly MemberVersion[]): string[] {
  const outdated = membersOutdated(LATE_RENEWAL, members);
  return [OLDER_AGENTS, ...(outdated === undefined ? [] : [`Warning: ${outdated.message}.`, outdated.advice])];
}

/** Returns the lines of the warning. Members that cannot be reached must not prevent the proposal. */
export async function rekeyNotes(ledger: MeshLedger): Promise<string[]> {
  const members = await withSigners(ledger, askVersions).catch((error: unknown) => {
    if (error instanceof SwarmkeepError) return [];
    throw error;
  });
  return olderProgramNotes(members);
}
