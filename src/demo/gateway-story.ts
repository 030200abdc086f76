/**
 * Demonstrates a gateway of the fleet that becomes a validator with its certificate, and is drawn in the following
 * rotations.
 */
import { join } from "node:path";

import { initDevice, openDevice } from "../device/open.js";
import { readDelivery } from "../ca/client/provisioning/keystore.js";
import { readProvisioning } from "../device/store.js";
import { openBatchFolder } from "../fleet/batch-folder.js";
import { applyAsCandidate } from "../device/candidate.js";
import { fundFromNode } from "../committee/client/dev-account.js";
import { readDeliveredTrust } from "../ca/client/provisioning/delivered-keys.js";
import { provisionBatch, range, writeProvisioning } from "../fleet/factory.js";
import { balanceOf } from "../committee/client/running-costs.js";
import { withSender } from "../committee/client/ledger.js";
import { nextBase, registerFleet } from "../fleet/registrar.js";
import { batchesFolder } from "../fleet/registrar-folder.js";
import { readIfPresent } from "../base/runtime/atomic-file.js";
import { hasDataFolder, openDataFolder } from "../base/runtime/data-folder.js";
import { LIGHT_KDF } from "../base/runtime/sealed-file.js";
import { DEVICE_CLASS, KEY_TYPE } from "../base/statements/cose.js";
import { initialiseValidator, readAccount } from "../daemon/settings.js";
import type { Progress } from "../terminal/progress.js";
import { DEVICE_SCOPE, FLEET_POLICY, type Fleet, certify } from "./fleet-story.js";
import { BATCH, nameDevices } from "./names.js";
import { type LocalMesh, startGateway, patiently, until } from "../local/local-mesh.js";
import { SCOPE, gatewayFolder } from "../local/validator-folders.js";

const ETHER = 10n ** 18n;
const NAME = "gateway";
/** Ten times the stake of others, so that the draw passes it over only once in a thousand times. */
const STAKE = 10n * ETHER;
/** Ether for gas, as the founding validators get. Short epochs cost about 3 a day, and the explorer warns at 14 days. */
const FUNDS = 100n * ETHER;

export function gatewayDeviceFolder({ workspace }: LocalMesh): string {
  return workspace.folder.file("devices", NAME);
}

export async function enrolGateway(local: LocalMesh, { registrar }: Fleet, progress: Progress): Promise<void> {
  const { workspace, ledger, mesh } = local;
  await progress.step("enrol", async () => {
    const path = gatewayDeviceFolder(local);
    const folder = join(batchesFolder(registrar), BATCH.gateway);
    if (!(await hasDataFolder(path))) {
      const { certificatePeriodSeconds } = await ledger.contracts.anchor.parameters();
      const validators = await local.validators();
      const told = {
        mesh,
        ...(await readDeliveredTrust(ledger)),
        periodSeconds: Number(certificatePeriodSeconds),
        validators: validators.members.map(({ endpoint }) => endpoint),
      };
      const made =
        (await readIfPresent(join(folder, "batch.json"))) === undefined
          ? await provisionBatch(folder, {
              ...told,
              lots: [{ join: "identity-key", keyType: KEY_TYPE.p256, count: 1 }],
              base: await nextBase(ledger),
              deviceClass: DEVICE_CLASS.gateway,
              scope: DEVICE_SCOPE,
              lifetimeSeconds: FLEET_POLICY.maximumLifetime,
              accounts: [],
              devicePassphrase: workspace.passphrase,
              sealer: registrar.sealer,
              deviceCost: LIGHT_KDF,
            })
          : await openBatchFolder(folder);
      const { batch } = await withSender(ledger.endpoint, registrar.wallet, (sender) =>
        registerFleet(ledger, sender, made, { policy: FLEET_POLICY }),
      );
      await writeProvisioning(batch.file, await batch.records(), batch.facts, told, range(1));
      const delivered = (file: string): string => batch.file("devices", "0", file);
      const secret = await readDelivery(delivered, workspace.passphrase);
      const provisioning = await readProvisioning(delivered("provisioning.json"));
      await initDevice(path, workspace.passphrase, provisioning, secret, { cost: LIGHT_KDF });
    }
    await nameDevices(await openBatchFolder(folder), [NAME]);
    const { agent } = await openDevice(path, workspace.passphrase);
    try {
      const { since } = await certify(local, agent);
      const how = since === "now" ? "with its identity key; its class may run a validator" : since;
      return { detail: `gateway (device ${agent.provisioning.index}) ${how}`, value: undefined };
    } finally {
      await agent.close();
    }
  });
}

/** Creates the folder of the gateway's validator, and returns its account. */
export async function prepareCandidate({ workspace, running }: LocalMesh): Promise<string> {
  const path = gatewayFolder(workspace);
  // Data of an earlier start, which may have been killed, is kept.
  if (running.gateway === undefined) {
    const listen = `127.0.0.1:${workspace.gatewayPort}`;
    const folder = await openDataFolder(path, "validator");
    const settings = { listen, endpoint: listen, scope: SCOPE, stakeWei: STAKE.toString() };
    await initialiseValidator(folder, workspace.passphrase, { settings, cost: LIGHT_KDF }).finally(() =>
      folder.close(),
    );
  }
  return (await readAccount(path, workspace.passphrase)).address;
}

/** Starts the gateway's validator: admitted by its certificate, staked, and running as a separate process. */
export async function startCandidate(local: LocalMesh, progress: Progress): Promise<void> {
  const { workspace, ledger, running } = local;
  const { registry } = ledger.contracts;
  return progress.step("candidate", async () => {
    const { address, privateKey } = await readAccount(gatewayFolder(workspace), workspace.passphrase);
    const isNew = (await registry.validator(address)).state === 0n;
    if ((await balanceOf(ledger.endpoint, address)) < FUNDS / 2n) {
      await fundFromNode(ledger.endpoint, [address], FUNDS + (isNew ? STAKE : 0n));
    }
    if (isNew) {
      const { agent } = await openDevice(gatewayDeviceFolder(local), workspace.passphrase);
      try {
        await withSender(ledger.endpoint, privateKey, (sender) =>
          patiently(() => applyAsCandidate(ledger, agent, sender)),
        );
      } finally {
        await agent.close();
      }
    }
    if (running.gateway === undefined) await startGateway(workspace, running);
    await until(
      running,
      "the gateway is in the registry",
      120,
      async () => (await registry.eligibleAmong([address])) === 1n,
    );
    const how = isNew ? "admitted by its certificate within the grant, and staked" : "as before";
    return { detail: `the gateway runs a validator: ${how}`, value: undefined };
  });
}
