/** Names the registrar's fleets and batches that its folder lacks, unless their devices are all revoked. */
import { join } from "node:path";

import type { MeshLedger } from "../../committee/client/ledger.js";
import { readMeshState } from "../../committee/client/mesh-state.js";
import { absentBatches } from "../../fleet/batch-places.js";
import {
  fleetsInWords,
  hasLivingDevice,
  indexesInWords,
  missingFleetRemedy,
  missingFleets,
} from "../../fleet/missing-fleets.js";
import { readRevoked } from "../../fleet/revocation.js";
import { type Finding, warning } from "./finding.js";

export async function checkMissingFleets(ledger: MeshLedger, account: string, folder: string): Promise<Finding[]> {
  const [fleets, isRevoked] = [await missingFleets(ledger, { account, folder }), await readRevoked(ledger)];
  const absent = await absentBatches((await readMeshState(ledger)).projection, account, join(folder, "batches"));
  const ofKnownFleets = absent.filter(
    (batch) =>
      !fleets.some(({ fleetId }) => fleetId === batch.fleetId) && hasLivingDevice({ batches: [batch] }, isRevoked),
  );
  return [
    ...fleets.map((fleet) =>
      warning(
        "batches",
        `this folder lacks ${fleetsInWords([fleet])}, whose devices it cannot find by serial number`,
        missingFleetRemedy(fleet),
      ),
    ),
    ...[...Map.groupBy(ofKnownFleets, ({ fleetId }) => fleetId)].map(([fleetId, batches]) =>
      warning(
        "batches",
        `this folder lacks batches of fleet ${fleetId} (${indexesInWords({ batches })}), so any pre-shared keys in them are neither checked nor sent`,
        "If they have pre-shared keys, copy their folders into `batches` from a backup or from their previous registrar.",
      ),
    ),
  ];
}
