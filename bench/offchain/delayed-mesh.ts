/** Seven validators over TLS behind slow links, and devices that know only their addresses. */
import { type Agent, createAgent } from "../../src/device/agent.js";
import { openSealedKeystore } from "../../src/ca/client/provisioning/keystore.js";
import { tlsTransport } from "../../src/device/open.js";
import { openDeviceStore } from "../../src/device/store.js";
import { parseEndpoint } from "../../src/base/net/endpoint.js";
import { PASSPHRASE, makeDevice } from "../../test/device/device-fixture.js";
import { checks } from "../../test/device/mesh-fixture.js";
import { startTlsMesh } from "../../test/device/tls-mesh.js";
import { removeScratchFolders } from "../../test/base/runtime/scratch.js";
import { type Link, openLink } from "./delayed-link.js";
import { addCoordinators } from "../../test/device/coordinators.js";

const VALIDATORS = 7;

export interface DelayedMesh {
  /** A device without any stored state of the mesh. */
  newDevice(): Promise<Agent>;
  /** From now on, drops everything sent to these validators, by seat. */
  silence(seats: readonly number[]): void;
}

/** @param roundTrip milliseconds between a device and each validator. */
export async function withDelayedMesh<T>(roundTrip: number, work: (mesh: DelayedMesh) => Promise<T>): Promise<T> {
  const { mesh, close } = await startTlsMesh(VALIDATORS);
  const members = await addCoordinators(mesh);
  const silent = new Set<string>();
  const links = await Promise.all(
    mesh.validators.map(({ endpoint }) => openLink(parseEndpoint(endpoint), roundTrip, () => silent.has(endpoint))),
  );
  const near = new Map(mesh.validators.map(({ endpoint }, i) => [endpoint, links[i] as Link]));
  const agents: Agent[] = [];
  try {
    return await work({
      async newDevice() {
        const changes = { validators: mesh.validators.map(({ endpoint }) => endpoint) };
        // A separate index, since serials of another device are taken.
        const { path, agent: first } = await makeDevice(mesh, { changes, base: 256 * (agents.length + 1) });
        await first.close();
        const store = await openDeviceStore(path);
        const agent = await createAgent({
          store,
          keystore: await openSealedKeystore(store.folder, PASSPHRASE),
          transport: (endpoint, ...rest) => tlsTransport(near.get(endpoint)?.endpoint ?? endpoint, ...rest),
          checks,
        });
        agents.push(agent);
        return agent;
      },
      silence: (seats) => {
        silent.clear();
        for (const seat of seats) silent.add(mesh.validator(seat).endpoint);
      },
    });
  } finally {
    for (const agent of agents) await agent.close();
    for (const link of links) link.close();
    await close();
    for (const { issued } of members) await issued.close();
    await removeScratchFolders();
  }
}
