/** Checks a move that changes the lifetime of lists, and so the outage budget. */
import { firstVersionWith } from "../../base/compat/peer.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { outageBudgetSeconds } from "../../base/statements/mesh-times.js";
import { type ListedFleets, shortfallOf, whySerialsLost } from "../../ca/core/outage-budget.js";
import { hasSecondListFormat } from "../../ca/core/x509/list-format.js";
import type { MeshLedger } from "../../committee/client/ledger.js";
import { readMeshState } from "../../committee/client/mesh-state.js";
import type { MeshParameters } from "../../committee/client/parameters.js";
import { expectUpdated } from "../compat/validator-versions.js";
import { documentHolders } from "../issuer/document-holders.js";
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

/**
 * Rejects a lifetime that would drop revoked certificates from CRLs, or that validators of earlier versions would take
 * for their freshness limit. States the price of a longer budget.
 * @throws SwarmkeepError `bad-parameters`, `validators-outdated`
 */
export async function reviewListLifetime(
  ledger: MeshLedger,
  current: MeshParameters,
  next: MeshParameters,
  { force = false, say }: { readonly force?: boolean | undefined; readonly say: (text: string) => void },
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
  const budget = outageBudgetSeconds(next);
  if (budget <= outageBudgetSeconds(current)) return;
  const version = firstVersionWith("outage-budget");
  const problem = `validators before ${version} would sign on an old ledger for the whole outage budget`;
  await expectUpdated(await documentHolders(ledger, "all"), "outage-budget", force, problem);
  for (const line of describeOutage(next)) say(line);
  say(
    `warning      update agents before ${version}: one server could hide a revocation from them for much of that time`,
  );
  say(`warning      update holders and custodians before ${version}: they would act on an old ledger for that long`);
  for (const { fleetId, maximumLifetime } of mesh.fleets) {
    const shortfall = shortfallOf(maximumLifetime, budget);
    if (shortfall !== undefined) say(`warning      certificates of fleet ${fleetId} ${shortfall}`);
  }
}
