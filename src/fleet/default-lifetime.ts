/** Chooses the lifetime of a batch's certificates. */
import { lifetimeForBudget } from "../ca/core/outage-budget.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { grantsAndFleets } from "./grants.js";

/**
 * Returns the lifetime that outlasts the mesh's outage budget. If the registrar has a fleet with this scope, the batch
 * is probably meant for it, and gets no more than that fleet permits.
 */
export async function defaultLifetime(ledger: MeshLedger, registrar: string, scope: string): Promise<number> {
  const [times, { fleets }] = await Promise.all([ledger.contracts.anchor.parameters(), grantsAndFleets(ledger)]);
  const own = [...fleets.values()].findLast((one) => one.registrar === registrar && one.policy.scopes.includes(scope));
  return Math.min(lifetimeForBudget(times), Number(own?.policy.maximumLifetime ?? Infinity));
}
