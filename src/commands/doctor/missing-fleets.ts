/** Names the registrar's fleets that its folder lacks. */
import type { MeshLedger } from "../../committee/client/ledger.js";
import { fleetsInWords, missingFleetRemedy, missingFleets } from "../../fleet/missing-fleets.js";
import { type Finding, warning } from "./finding.js";

export async function checkMissingFleets(ledger: MeshLedger, account: string, folder: string): Promise<Finding[]> {
  return (await missingFleets(ledger, { account, folder })).map((fleet) =>
    warning(
      "batches",
      `this folder lacks ${fleetsInWords([fleet])}, whose devices it cannot find by serial number`,
      missingFleetRemedy(fleet),
    ),
  );
}
