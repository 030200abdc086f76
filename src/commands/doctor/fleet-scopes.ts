/** Checks that verifiers can tell a registrar's fleets from all others by their scopes. */
import type { MeshLedger } from "../../committee/client/ledger.js";
import { grantsAndFleets } from "../../fleet/grants.js";
import { AUTHORISE_BY_NAME, sharedScopes } from "../../fleet/shared-scopes.js";
import { type Finding, advised } from "./finding.js";

/** A fleet's scopes are permanent, so an overlap is advice: a warning would fail `--strict` for ever. */
export async function checkFleetScopes(ledger: MeshLedger, account: string): Promise<Finding[]> {
  const { fleets } = await grantsAndFleets(ledger);
  const own = [...fleets.values()].filter(({ registrar }) => registrar === account);
  const overlaps = new Set(own.flatMap(({ fleetId }) => sharedScopes(fleets, fleetId) ?? []));
  return [...overlaps].map((overlap) => advised("fleets", overlap, AUTHORISE_BY_NAME));
}
