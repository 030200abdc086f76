/** Devices of a new fleet with all data that they need to enrol. */
import type { KeyObject } from "node:crypto";
import { join } from "node:path";

import { generateDeviceKey, softwareIdentity } from "../../src/ca/client/provisioning/identity.js";
import type { Provisioning } from "../../src/ca/client/provisioning/provisioning.js";
import { readProvisioning } from "../../src/device/store.js";
import { DEVICE_SCOPE, FLEET_POLICY } from "../../src/demo/fleet-story.js";
import type { LocalMesh } from "../../src/local/local-mesh.js";
import { grantRegistrar } from "../../src/local/registrar.js";
import type { BatchFolder } from "../../src/fleet/batch-folder.js";
import { type ProvisioningContext, provisionBatch, range, writeProvisioning } from "../../src/fleet/factory.js";
import { nextBase, registerFleet } from "../../src/fleet/registrar.js";
import { type RegistrarFolder, batchesFolder } from "../../src/fleet/registrar-folder.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { silent } from "./local-mesh.js";

export interface ProvisionedDevice {
  readonly privateKey: KeyObject;
  readonly provisioning: Provisioning;
}

/** Returns the values of a mesh that its devices are given. */
export async function contextOf({ ledger, mesh, validators }: LocalMesh): Promise<ProvisioningContext> {
  return {
    mesh,
    periodSeconds: Number((await ledger.contracts.anchor.parameters()).certificatePeriodSeconds),
    validators: (await validators()).members.map(({ endpoint }) => endpoint),
  };
}

/** Registers consecutive devices with P-256 keys as a registrar does, and also returns the batch and its registrar. */
export async function provisionFleet(
  local: LocalMesh,
  count: number,
): Promise<{ devices: readonly ProvisionedDevice[]; batch: BatchFolder; registrar: RegistrarFolder }> {
  const { workspace, ledger } = local;
  const registrar = await grantRegistrar(local, FLEET_POLICY.scopes, silent);
  const context = await contextOf(local);
  const keys = range(count).map(() => generateDeviceKey(KEY_TYPE.p256));
  const provisioned = await provisionBatch(join(batchesFolder(registrar), "clients"), {
    ...context,
    lots: [{ join: "identity-key", publicKeys: keys.map((key) => softwareIdentity(key).key) }],
    base: await nextBase(ledger),
    deviceClass: 0,
    scope: DEVICE_SCOPE,
    lifetimeSeconds: FLEET_POLICY.maximumLifetime,
    accounts: [],
    devicePassphrase: workspace.passphrase,
    sealer: registrar.sealer,
    deviceCost: LIGHT_KDF,
    deliveries: count,
  });
  const { batch } = await withSender(ledger.endpoint, registrar.wallet, (sender) =>
    registerFleet(ledger, sender, provisioned, { policy: FLEET_POLICY }),
  );
  await writeProvisioning(batch.file, await batch.records(), batch.facts, context, range(count));
  const devices = await Promise.all(
    keys.map(async (privateKey, i) => {
      const path = batch.file("devices", String(i), "provisioning.json");
      return { privateKey, provisioning: await readProvisioning(path) };
    }),
  );
  return { devices, batch, registrar };
}
