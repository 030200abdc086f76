/** Checks that a mesh's lists, and its fleets' certificates and attestation records, outlast an outage. */
import { ATTESTATION_STATE } from "../../attestation/client/attestation-log.js";
import { maximumAgeOf, trustedTerm } from "../../attestation/ledger/policy-schedule.js";
import { survivedSeconds } from "../../base/statements/mesh-times.js";
import { durationText } from "../../base/statements/time.js";
import {
  type ListedFleets,
  lifetimeForBudget,
  reachableOutage,
  shortfallOf,
  survivesDefaultOutage,
} from "../../ca/core/outage-budget.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { readMeshState } from "../../committee/client/mesh-state.js";
import { type MeshParameters, parametersAt } from "../../committee/client/parameters.js";
import { openInventory } from "../../fleet/inventory/inventory.js";
import { listedFleets } from "../../operator/mesh/budget-move.js";
import { survivedText } from "../../operator/mesh/outage-summary.js";
import { type Finding, limit, ok, warning } from "./finding.js";

export async function checkOutageBudget(ledger: MeshLedger): Promise<Finding> {
  return budgetFinding(await parametersAt(ledger.contracts.anchor), await listedFleets(ledger));
}

export function budgetFinding(times: MeshParameters, mesh: ListedFleets): Finding {
  if (survivesDefaultOutage(times)) return ok("upgrade", "the mesh's lists outlast an outage of a day");
  const short =
    survivedSeconds(times) === 0
      ? `devices can refuse each other within ${durationText(times.headLifetimeSeconds)} of an outage`
      : `devices survive an outage of only ${survivedText(times)}`;
  const outage = reachableOutage(times, mesh);
  if (outage === undefined)
    return limit(
      "upgrade",
      `${short}; this cannot be changed, since the mesh's periods and fleets permit no longer lists`,
    );
  const command = `swarmkeep mesh migrate --survive-outage ${durationText(outage)}`;
  return warning("upgrade", short, `Run \`${command}\`. docs/operate/upgrade.md has the steps.`);
}

/** @param own limits the check to a registrar's fleets. Its folder has the lifetimes that the devices ask for */
export async function checkLifetimes(
  ledger: MeshLedger,
  own?: { readonly account: string; readonly path: string },
): Promise<Finding[]> {
  const times = await parametersAt(ledger.contracts.anchor);
  const outage = survivedSeconds(times);
  if (outage === 0) return [];
  const { projection } = await readMeshState(ledger, ATTESTATION_STATE);
  const fleets = [...projection.fleets.values()].filter(({ registrar }) => !own || registrar === own.account);
  const batches = own === undefined ? [] : (await openInventory(own.path)).batches;
  const needed = durationText(lifetimeForBudget(times));
  const findings = fleets.flatMap(({ fleetId, policy }) => {
    const longest = Number(policy.maximumLifetime);
    const ofFleet = shortfallOf(longest, outage);
    if (ofFleet !== undefined)
      return limit(
        "fleets",
        `certificates of fleet ${fleetId} ${ofFleet}; this cannot be changed, but new fleets get ${needed}`,
      );
    const renewal = `swarmkeep device renew --lifetime ${durationText(longest)}`;
    const ofBatches = batches.flatMap(({ name, facts }) => {
      const shortfall = facts.registered?.fleetId === Number(fleetId) && shortfallOf(facts.lifetimeSeconds, outage);
      if (!shortfall) return [];
      const remedy = `a batch cannot be changed, but each of its devices can run \`${renewal}\``;
      return limit("fleets", `first certificates of the batch ${name} ${shortfall}; ${remedy}`);
    });
    const term = trustedTerm(projection, fleetId);
    const ofRecords = term && shortfallOf(maximumAgeOf(term.current), outage);
    if (ofRecords === undefined) return ofBatches;
    const commands = `\`swarmkeep attest policy show --fleet ${fleetId} --out FILE\`, sets maximumAge there to "${needed}", and runs \`swarmkeep attest policy set FILE --fleet ${fleetId}\``;
    return [
      ...ofBatches,
      warning("fleets", `attestation records of fleet ${fleetId} ${ofRecords}`, `Its registrar runs ${commands}.`),
    ];
  });
  if (findings.length > 0 || fleets.length === 0) return findings;
  return [ok("fleets", `all fleets permit certificates that outlast an outage of ${survivedText(times)}`)];
}
