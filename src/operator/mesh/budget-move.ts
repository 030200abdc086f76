/** Chooses and checks a move that changes the lifetime of lists, and so the outage budget. */
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { survivedSeconds, survivingOutage } from "../../base/statements/mesh-times.js";
import { type ListedFleets, reachableOutage, shortfallOf, whySerialsLost } from "../../ca/core/outage-budget.js";
import { hasSecondListFormat } from "../../ca/core/x509/list-format.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { readMeshState } from "../../committee/client/mesh-state.js";
import type { MeshParameters } from "../../committee/client/parameters.js";
import { describeOutage } from "./outage-summary.js";

export async function listedFleets(ledger: MeshLedger): Promise<ListedFleets> {
  const { projection } = await readMeshState(ledger);
  return {
    secondListFormat: hasSecondListFormat(projection.certifications),
    fleets: projection.fleetsWithUncopied().map(({ fleetId, policy }) => ({
      fleetId,
      maximumLifetime: Number(policy.maximumLifetime),
      quota: Number(policy.quota),
    })),
  };
}

/** Returns the parameters of a move for which none are given: the present ones, with the largest budget that fits. */
export async function usualParameters(ledger: MeshLedger, current: MeshParameters): Promise<MeshParameters> {
  const outage = reachableOutage(current, await listedFleets(ledger));
  return outage === undefined ? current : survivingOutage(current, outage);
}

/**
 * Rejects a lifetime that would drop revoked certificates from CRLs. States the price of a longer budget.
 * @throws SwarmkeepError `bad-parameters`
 */
export async function reviewListLifetime(
  ledger: MeshLedger,
  current: MeshParameters,
  next: MeshParameters,
  say: (text: string) => void,
): Promise<void> {
  if (next.headLifetimeSeconds === current.headLifetimeSeconds) return;
  const mesh = await listedFleets(ledger);
  const loss = whySerialsLost(current, next, mesh);
  if (loss !== undefined) {
    throw new SwarmkeepError(`with a headLifetimeSeconds of ${next.headLifetimeSeconds}, ${loss}`, {
      kind: "usage",
      code: "bad-parameters",
      advice: `Choose a value closer to the present ${current.headLifetimeSeconds}.`,
      details: { parameter: "headLifetimeSeconds" },
    });
  }
  if (next.headLifetimeSeconds < current.headLifetimeSeconds) return;
  for (const line of describeOutage(next, current)) say(line);
  for (const { fleetId, maximumLifetime } of mesh.fleets) {
    const shortfall = shortfallOf(maximumLifetime, survivedSeconds(next));
    if (shortfall !== undefined) say(`warning      certificates of fleet ${fleetId} ${shortfall}`);
  }
}
