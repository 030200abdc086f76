/**
 * Certificates of a committee of processes relative to those of `cfssl serve`, in the same run: devices open their
 * connections, request a certificate and store it. Compared by the processor time of the servers, since clients have machines of
 * their own.
 */
import { type Agent, createAgent } from "../../src/device/agent.js";
import { openSealedKeystore } from "../../src/ca/client/device/keystore.js";
import { initDevice, loadChecks } from "../../src/device/open.js";
import { openDeviceStore } from "../../src/ca/client/device/store.js";
import type { Transport } from "../../src/ca/client/device/transport.js";
import { type LocalMesh, patiently } from "../../src/local/local-mesh.js";
import { createClient } from "../../src/base/net/client.js";
import { parseEndpoint } from "../../src/base/net/endpoint.js";
import { range } from "../../src/ca/client/registrar/factory.js";
import { makeFolder } from "../../src/base/runtime/atomic-file.js";
import { inParallel } from "../../src/base/runtime/in-parallel.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import type { OffchainFigure } from "../figure.js";
import { type Measured, serversTime } from "./processor-time.js";
import { withCfssl } from "./cfssl.js";
import { withMesh } from "./local-mesh.js";
import { provisionDevices } from "./provisioned-devices.js";

/** Devices that request certificates at the same time, and the devices of a turn: each has 16 certificates a period. */
const LOADS = [
  { clients: 1, from: 0, count: 10 },
  { clients: 10, from: 10, count: 20 },
  { clients: 100, from: 30, count: 100 },
] as const;
type Load = (typeof LOADS)[number];
const DEVICES = 130;
const VALIDATORS = [4, 7] as const;
const WHAT = { x509: "certificates in both forms", compact: "renewals of the compact form" } as const;

type Form = "x509" | "compact";

/** Certifies each device of a load once, and returns what `measured` does with that work. */
type Turn = (load: Load, form: Form, measured: Measured) => Promise<number>;

/** Registers devices, and returns the function that certifies all of them. */
async function devicesOf(local: LocalMesh): Promise<Turn> {
  const { workspace } = local;
  const pathOf = (position: number): string => workspace.folder.file("clients", String(position));
  await makeFolder(workspace.folder.file("clients"));
  for (const [position, { privateKey, provisioning }] of (await provisionDevices(local, DEVICES)).entries()) {
    const secret = { kind: "key", privateKey } as const;
    await initDevice(pathOf(position), workspace.passphrase, provisioning, secret, { cost: LIGHT_KDF });
  }
  const checks = await loadChecks();
  const open = async (position: number) => {
    const store = await openDeviceStore(pathOf(position));
    const keystore = await openSealedKeystore(store.folder, workspace.passphrase);
    return createAgent({ store, keystore, transport: transportFrom(position), checks });
  };
  return async ({ clients, from, count }, form, measured) => {
    const agents = await Promise.all(range(count).map((i) => open(from + i)));
    try {
      const certify = async (agent: Agent): Promise<void> => {
        // The first requests may arrive before the validators have read the registration.
        if (form === "x509") await patiently(() => agent.enrol({ x509: true }));
        else await patiently(() => agent.renew({ x509: false }));
      };
      return await measured(() => inParallel(agents, clients, certify));
    } finally {
      await Promise.all(agents.map((agent) => agent.close()));
    }
  };
}

/** Each device has an address of its own, since validators limit the connections of one address. */
function transportFrom(position: number): Transport {
  const localAddress = `127.0.1.${position + 1}`;
  return (endpoint, trust, credentials) =>
    createClient({
      endpoint: Object.assign(parseEndpoint(endpoint), { localAddress }),
      trust,
      ...(credentials && { credentials }),
    });
}

const operationOf = (form: Form, clients: number, validators: number): string =>
  `${form === "x509" ? "issued" : "renewed"}OverCfssl${clients}Clients${validators}Validators`;

/** Measures all figures of a committee in one run. */
function measure(validators: number): Promise<Record<string, number>> {
  return withCfssl(true, (ask, pid) =>
    withMesh(
      {},
      async (local) => {
        const turn = await devicesOf(local);
        const timeOfSwarm = await serversTime(local.running.validators.map((validator) => validator.pid));
        const timeOfCfssl = await serversTime([pid]);
        const values: Record<string, number> = {};
        // Warm-up.
        await turn(LOADS[0], "x509", timeOfSwarm);
        for (const form of ["x509", "compact"] as const) {
          for (const load of LOADS) {
            const swarm = await turn(load, form, timeOfSwarm);
            const other = await timeOfCfssl(() => inParallel(range(load.count), load.clients, () => ask()));
            values[operationOf(form, load.clients, validators)] = other / swarm;
          }
        }
        return values;
      },
      validators,
    ),
  );
}

export const issuedOverCfssl: readonly OffchainFigure[] = (["x509", "compact"] as const).flatMap((form) =>
  VALIDATORS.flatMap((validators) =>
    LOADS.map(({ clients }) => ({
      operation: operationOf(form, clients, validators),
      requires: "cfssl",
      unit: `${WHAT[form]} for each certificate of \`cfssl serve\` in the same processor time of the servers: ${validators} validators, ${clients} at a time, over TLS, scattered devices`,
      goal: 1,
      atLeast: true,
      best: undefined,
      source: "golang-cfssl of Debian: one machine holds the key",
      measure: () => measure(validators),
    })),
  ),
);
