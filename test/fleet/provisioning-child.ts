/**
 * A registrar's process that provisions a batch, registers it on no ledger, and writes its devices' files again, as
 * `fleet provision` and `fleet register` do. Arguments: the registrar's folder, the step, and the number of devices.
 */
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { openBatchFolder } from "../../src/fleet/batch-folder.js";
import { provisionBatch, range, writeProvisioning } from "../../src/fleet/factory.js";
import { batchesFolder, openRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";

export const PASSPHRASE = "for registrar and devices";
export const BATCH = "first";

export async function runStep(path: string, step: string | undefined, count: number): Promise<void> {
  const registrar = await openRegistrarFolder(path, PASSPHRASE);
  const context = { mesh: registrar.mesh, periodSeconds: 3_600, validators: ["127.0.0.1:7443"] };
  const batchPath = join(batchesFolder(registrar), BATCH);
  if (step === "provision") {
    await provisionBatch(batchPath, {
      ...context,
      lots: [
        { join: "identity-key", keyType: KEY_TYPE.ed25519, count: count - 1 },
        { join: "pre-shared-key", count: 1 },
      ],
      base: 256,
      deviceClass: 0,
      scope: "geo:u33d",
      lifetimeSeconds: 86_400,
      accounts: [registrar.address],
      devicePassphrase: PASSPHRASE,
      sealer: registrar.sealer,
      deviceCost: LIGHT_KDF,
    });
  } else {
    const found = await openBatchFolder(batchPath);
    const batch = await found.save({ ...found.facts, registered: { fleetId: 9, batch: 1 } });
    await writeProvisioning(batch.file, await batch.records(), batch.facts, context, range(count));
  }
  await registrar.close();
}

// Mocha loads every file of this folder; only a process that was started for this file runs it.
if (process.argv[1] === fileURLToPath(import.meta.url)) {
  void runStep(process.argv[2] ?? "", process.argv[3], Number(process.argv[4]));
}
