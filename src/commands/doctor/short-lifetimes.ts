/** Checks that the fleets' certificates outlast the mesh's outage budget. */
import { outageBudgetSeconds } from "../../base/statements/mesh-times.js";
import { durationText } from "../../base/statements/time.js";
import { lifetimeForBudget, shortfallOf } from "../../ca/core/outage-budget.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { readMeshState } from "../../committee/client/mesh-state.js";
import { openInventory } from "../../fleet/inventory/inventory.js";
import { type Finding, advised, ok } from "./finding.js";

/** @param own limits the check to a registrar's fleets. Its folder has the lifetimes that the devices ask for */
export async function checkLifetimes(
  ledger: MeshLedger,
  own?: { readonly account: string; readonly path: string },
): Promise<Finding[]> {
  const times = await ledger.contracts.anchor.parameters();
  const budget = outageBudgetSeconds(times);
  if (budget === 0) return [];
  const { projection } = await readMeshState(ledger);
  const fleets = [...projection.fleets.values()].filter(({ registrar }) => !own || registrar === own.account);
  const batches = own === undefined ? [] : (await openInventory(own.path)).batches;
  const needed = durationText(lifetimeForBudget(times));
  const findings = fleets.flatMap(({ fleetId, policy }) => {
    const shortest = batches
      .filter(({ facts }) => facts.registered?.fleetId === Number(fleetId))
      .reduce((least, { facts }) => Math.min(least, facts.lifetimeSeconds), Number(policy.maximumLifetime));
    const shortfall = shortfallOf(shortest, budget);
    if (shortfall !== undefined) {
      const advice =
        shortfallOf(Number(policy.maximumLifetime), budget) === undefined
          ? `On its devices, run \`swarmkeep device renew --lifetime ${durationText(Number(policy.maximumLifetime))}\`.`
          : `A fleet's longest lifetime cannot change. A new fleet of \`swarmkeep fleet add\` gets ${needed}.`;
      return advised("fleets", `certificates of fleet ${fleetId} ${shortfall}`, advice);
    }
    if (projection.attestation.policyOf(fleetId) === undefined) return [];
    return advised(
      "fleets",
      `certificates of fleet ${fleetId} end with their attestation records`,
      `To survive an outage of ${durationText(budget)}, its appraisal policy needs a maximumAge of ${needed}.`,
    );
  });
  if (findings.length > 0 || fleets.length === 0) return findings;
  return [ok("fleets", `all fleets permit certificates that outlast an outage of ${durationText(budget)}`)];
}
