/** Checks how many devices and batches a registrar can still register. */
import type { Grant } from "../../ledger/projection.js";
import { MAXIMUM_BATCHES, RELEASES } from "../../ledger/release.js";
import { DEADLINES } from "../../base/statements/deadlines.js";
import { scopeContains } from "../../base/statements/scope.js";
import { grantsAndFleets } from "../../fleet/grants.js";
import { nameSpaceOfScope } from "../../ca/core/names/name-grants.js";
import { type MeshLedger, blockTime } from "../../committee/client/ledger.js";
import { type Finding, ok, warning } from "./finding.js";

interface Budget {
  readonly indexes: number;
  readonly remaining: number;
  /** Number of batches in the grant's current fleets. An estimate, since the contract does not expose its counter. */
  readonly batches: number;
}

/**
 * Warns if at most a tenth of a grant is left. A fully used grant was presumably sized exactly, and gets no warning.
 */
export function budgetFinding(grantId: bigint, { indexes, remaining, batches }: Budget): Finding {
  const { stops, command } = DEADLINES["grant-budget"];
  if (remaining === 0) return ok("deadline", `grant ${grantId} has registered all its ${indexes} devices: ${stops}`);
  // `batches` may include batches registered under earlier grants. Each batch of this grant used at least one index, so
  // the number of used indexes caps the count.
  const batchesLeft = Math.max(0, MAXIMUM_BATCHES - Math.min(batches, indexes - remaining));
  const hasFewBatches = batchesLeft <= MAXIMUM_BATCHES / 10;
  const room = `grant ${grantId} has room for ${remaining} of its ${indexes} devices`;
  if (remaining > indexes / 10 && !hasFewBatches) return ok("deadline", room);
  return warning(
    "deadline",
    `${room}${hasFewBatches ? `, in about ${batchesLeft} more batches` : ""}; then ${stops}`,
    `If more devices will follow, ask the mesh's operators for another grant (\`swarmkeep ${command}\`).`,
  );
}

/** Reports each valid grant that has fleets, unless a newer one has all its scopes. */
export async function checkBudgets(ledger: MeshLedger, account: string): Promise<Finding[]> {
  const [{ grants, fleets }, now] = await Promise.all([grantsAndFleets(ledger), blockTime(ledger.endpoint)]);
  const valid = [...grants.values()].filter(({ registrar, expiry }) => registrar === account && expiry >= now);
  const limitsBatches = RELEASES[await ledger.release()].hasRemedies;
  const findings: Finding[] = [];
  for (const grant of valid) {
    const own = [...fleets.values()].filter(({ grantId }) => grantId === grant.grantId);
    if (own.length === 0 || valid.some((other) => replaces(other, grant))) continue;
    const remaining = Number((await ledger.contracts.fleets.grantOf(grant.grantId)).remaining);
    const batches = limitsBatches ? own.reduce((sum, fleet) => sum + fleet.batches.length, 0) : 0;
    findings.push(budgetFinding(grant.grantId, { indexes: Number(grant.indexes), remaining, batches }));
  }
  return findings;
}

function replaces(newer: Grant, { grantId, scopes }: Grant): boolean {
  const isCovered = (scope: string): boolean =>
    nameSpaceOfScope(scope) !== undefined || newer.scopes.some((outer) => scopeContains(outer, scope));
  return newer.grantId > grantId && scopes.every(isCovered);
}
