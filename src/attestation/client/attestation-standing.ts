/**
 * Reports the attestation of one device, from the deadlines whose root is on the ledger (docs/protocol/attestation.md,
 * section 7).
 */
import { ZeroHash } from "ethers";

import { AttestationLog__factory } from "../../../typechain-types/factories/AttestationLog__factory.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { AttestationStanding } from "../../fleet/answers/answers.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { type DeadlineTable, type Duty, LONG_AGO } from "../core/attestation-deadlines.js";
import { type DeadlineSource, currentDeadlines } from "./attestation-holds.js";

const without = (state: AttestationStanding["state"]): AttestationStanding => ({
  state,
  attested: null,
  deadline: null,
});

export function standingIn(table: DeadlineTable, index: number, duty: Duty, now: number): AttestationStanding {
  const deadline = table.deadlineOf(index, duty);
  if (deadline <= LONG_AGO) return without("never-attested");
  const attested = table.issuedOf(index, duty);
  if (deadline === attested) return { state: "failed", attested, deadline: null };
  return { state: deadline <= now ? "lapsed" : "good", attested, deadline };
}

/**
 * Returns a device's attestation state, with the time of its last attestation and its deadline for the next.
 * @param sources called only if the fleet has a policy; they need not be trusted
 * @throws LedgerError
 */
export async function attestationStanding(
  ledger: MeshLedger,
  sources: () => Promise<readonly DeadlineSource[]>,
  { fleet, index }: { readonly fleet: number; readonly index: number },
  now: number,
): Promise<AttestationStanding> {
  const { attestationLog } = ledger.mesh;
  if (attestationLog === undefined) return without("not-required");
  const { digest, term } = await AttestationLog__factory.connect(attestationLog, ledger.endpoint.provider).policyOf(
    fleet,
  );
  if (digest === ZeroHash) return without("not-required");
  try {
    const table = await currentDeadlines(ledger, await sources());
    return standingIn(table, index, { fleetId: fleet, term: Number(term) }, now);
  } catch (error) {
    if (error instanceof SwarmkeepError && error.code === "no-deadlines") return without("unknown");
    throw error;
  }
}
