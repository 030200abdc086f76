/** Agents of provisioned devices, in this process. */
import { createClient } from "../../src/base/net/client.js";
import { parseEndpoint } from "../../src/base/net/endpoint.js";
import type { Clock } from "../../src/base/runtime/clock.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { openSealedKeystore } from "../../src/ca/client/provisioning/keystore.js";
import { openDeviceStore } from "../../src/device/store.js";
import type { Transport } from "../../src/device/mesh/transport.js";
import { type Agent, createAgent } from "../../src/device/agent.js";
import { initDevice, loadChecks } from "../../src/device/open.js";
import type { LocalMesh } from "../../src/local/local-mesh.js";
import type { ProvisionedDevice } from "./provisioned-devices.js";

export function transportFrom(localAddress: string): Transport {
  return (endpoint, trust, credentials) =>
    createClient({
      endpoint: Object.assign(parseEndpoint(endpoint), { localAddress }),
      trust,
      ...(credentials && { credentials }),
    });
}

/**
 * Creates a device's folder, and returns a function that opens its agent, without any connection.
 * @param localAddress of the device alone, since validators limit the connections of one address
 */
export async function installAgent(
  { workspace }: LocalMesh,
  { privateKey, provisioning }: ProvisionedDevice,
  localAddress: string,
  transport = transportFrom(localAddress),
): Promise<(clock?: Clock) => Promise<Agent>> {
  const path = workspace.folder.file(`device-${provisioning.index}`);
  await initDevice(path, workspace.passphrase, provisioning, { kind: "key", privateKey }, { cost: LIGHT_KDF });
  return async (clock) => {
    const store = await openDeviceStore(path);
    const keystore = await openSealedKeystore(store.folder, workspace.passphrase);
    return createAgent({ store, keystore, transport, checks: await loadChecks(), ...(clock && { clock }) });
  };
}
