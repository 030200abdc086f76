/** Creates a batch of devices. */
import { planBatch, provisionPlanned } from "../batch-plan.js";
import type { RegistrarSession } from "../session.js";
import type { ProvisionRequest, ProvisionResult } from "./provision-types.js";

/**
 * Creates a batch in the registrar's folder: keys, the manifest, and a delivery for each device. It sends nothing.
 * @throws SwarmkeepError `batch-exists`, `bad-name`, `bad-scope`, `bad-inventory`, `bad-former-ca`, `repeated-public-key`,
 *   `compromised-key`, `bad-batch-size`, `conflicting-option`, `folder-locked`; errors of the ledger
 * @example
 * ```ts
 * const devices = [{ serialNumber: "P-1", name: "pump", columns: { site: "Berlin" } }, { serialNumber: "P-2" }];
 * const batch = await provision(session, { batch: "pumps", scope: "geo:u33d", devices, firstBoot: "agent" });
 * batch.count; // => 2
 * await provision(session, { batch: "pumps", scope: "geo:u33d", devices }); // throws "batch-exists"
 * ```
 */
export async function provision(session: RegistrarSession, request: ProvisionRequest): Promise<ProvisionResult> {
  return provisionPlanned(session, await planBatch(request, session.folder), request.devicePassphrase);
}
