/**
 * Scenario: devices that know no address, in three segments without routers. The second one loses packets, and has a
 * liar.
 *
 * ```
 * 1: validators, sensor, gateway      2: gateway, lamp, liar, hub      3: hub, meter
 * ```
 */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { encodeProvisioning } from "../../src/ca/client/provisioning/provisioning.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { type Fleet, OfflineVerifier, makeFleet, openFrom } from "./devices.js";
import { ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import type { Host } from "./network/host.js";
import { describeInNamespace } from "./network/own-namespace.js";
import { type Running, Segments, addressOf } from "./network/segments.js";
import { noSlowNetwork } from "./network/slow-network.js";
import { type Ended, command } from "./processes.js";
import { MAIN } from "../cli/command-line.js";
import { PASSPHRASE, eventually } from "./waiting.js";
import { TYPESCRIPT } from "../tools.js";

const LIAR = fileURLToPath(new URL("./network/liar.ts", import.meta.url));
const LOSS_PERCENT = 5;
const HOST = { site: 1, sensor: 2, gateway: 3, lamp: 4, liar: 5, hub: 6, meter: 7 } as const;
const endpointOf = (number: number): string => `${addressOf(1, HOST.site)}:${7_000 + number}`;

interface Device {
  readonly host: Host;
  readonly path: string;
}

let network: Segments;
let mesh: ScenarioMesh;
let fleet: Fleet;
let [sensor, gateway, lamp, hub, meter]: Device[] = [];
let liar: Running;
let position = 0;

/** A device whose provisioning file lists no validator. */
async function newDevice(host: Host, isEnrolled = false): Promise<Device> {
  const { path, agent } = await openFrom(fleet, position++);
  if (isEnrolled) await agent.enrol();
  await agent.close();
  await writeFile(join(path, "provisioning.json"), encodeProvisioning({ ...agent.provisioning, validators: [] }));
  return { host, path };
}

function run(device: Device | undefined, ...words: string[]): Promise<Ended> {
  return command(["device", ...words, "--json", `--data=${device?.path}`], {}, device?.host).ended;
}

async function succeeds<T = Record<string, unknown>>(device: Device | undefined, ...words: string[]): Promise<T> {
  const { code, stdout, stderr } = await run(device, ...words);
  expect(code, stderr).to.equal(0);
  return JSON.parse(stdout) as T;
}

function keepRunning(device: Device | undefined, ...words: string[]): Running {
  const line = [process.execPath, MAIN, "device", ...words, `--data=${device?.path}`];
  return network.start(device?.host, line, { SWARMKEEP_PASSPHRASE: PASSPHRASE });
}

/** Has the device prove its identity with a revocation proof that it fetches now. Lost packets may cost attempts. */
async function expectProof(device: Device | undefined): Promise<void> {
  const prove = async (challenge: Uint8Array): Promise<Uint8Array> => {
    const file = join(network.folder, "answer.bin");
    const words = ["prove", Buffer.from(challenge).toString("hex"), "--discover=all", `--out=${file}`];
    await eventually("it gets a proof", () => succeeds(device, ...words));
    return readFile(file);
  };
  expect(await new OfflineVerifier((await mesh.clients()).trust).judge(prove)).to.include({ accepted: true });
}

describeInNamespace({
  title: "devices that find their mesh on the local network",
  file: import.meta.url,
  obstacle: noSlowNetwork,
  hooks() {
    tellLogsOnFailure(() => mesh);
    before(async () => {
      network = await Segments.open();
      await network.add(HOST.site, [1]);
      mesh = await ScenarioMesh.found({
        validators: 4,
        parameters: { headLifetimeSeconds: 600 },
        settings: (number) => ({
          listen: endpointOf(number),
          endpoint: endpointOf(number),
          ...(number < 4 && { announce: ["lan1"] }),
        }),
      });
      const lossy = await network.add(HOST.lamp, [2], LOSS_PERCENT);
      // Its router is dead.
      await network.drop(lossy, 2, 254);
      await lossy.batch([`route add default via ${addressOf(2, 254)}`]);
      const claimed = ["lan2", Buffer.from(mesh.mesh.meshId).toString("hex"), ...[1, 2, 3, 4].map(endpointOf)];
      liar = network.start(await network.add(HOST.liar, [2]), [process.execPath, ...TYPESCRIPT, LIAR, ...claimed]);
      fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: 5 }]);
      sensor = await newDevice(await network.add(HOST.sensor, [1]));
      gateway = await newDevice(await network.add(HOST.gateway, [1, 2]));
      lamp = await newDevice(lossy);
      hub = await newDevice(await network.add(HOST.hub, [2, 3], LOSS_PERCENT));
      meter = await newDevice(await network.add(HOST.meter, [3]), true);
      await liar.says(/ready/);
    });
    after(async () => {
      await mesh?.close();
      await network?.close();
    });
  },
  tests: {
    "a device lists the validators that announce themselves, and enrols without an address": async () => {
      const listed = await eventually("three validators answer", async () => {
        const { servers } = await succeeds<{ servers: unknown[] }>(sensor, "discover", "lan1");
        return servers.length >= 3 ? servers : undefined;
      });
      const valid = { role: "validator", generation: 1, epoch: 1 };
      expect(listed).to.deep.equal([1, 2, 3].map((number) => ({ ...valid, address: endpointOf(number) })));
      expect((await run(sensor, "enroll")).stderr).to.include("no validator's address is known");
      await succeeds(sensor, "enroll", "--discover=lan1");
    },

    "a device that hears only a liar accepts nothing": async () => {
      const { code, stderr } = await run(lamp, "enroll", "--discover=lan2");
      expect(code).to.be.greaterThan(0);
      expect(stderr).to.include("no-bundle-found");
      expect(liar.lines).to.include("GET /v1/bundle?roots=1");
      expect(await succeeds(lamp, "show"))
        .to.include({ state: "not enrolled" })
        .and.not.to.have.property("committee");
    },

    "it enrols through a gateway in spite of the liar, lost packets and a dead router": async () => {
      const files = `--out=${join(network.folder, "tls")}`;
      await keepRunning(gateway, "run", files, "--discover=lan1", "--announce=lan2").says(/^announced as a neighbour/);
      await eventually("it is certified", () => succeeds(lamp, "enroll", "--discover=lan2"));
      expect(await succeeds(lamp, "show")).to.include({ state: "certified" });
    },

    "revocation proofs reach the third segment through two neighbours": async () => {
      await eventually("it is certified", () => succeeds(hub, "enroll", "--discover=lan2"));
      await keepRunning(hub, "renew", "--watch", "--discover=lan2", "--announce=lan3").says(/^announced/);
      await expectProof(meter);
    },

    "in a partition it gets proofs from the gateway and no certificate, and renews when that has healed": async () => {
      const heal = await network.drop((gateway as Device).host, 1, HOST.site);
      const refused = await run(lamp, "renew", "--discover=lan2", "--attempts=1");
      expect(refused.stderr).to.include("too-few-validators");
      await expectProof(lamp);
      await heal();
      await eventually("it has renewed", () => succeeds(lamp, "renew", "--discover=lan2"));
    },
  },
});
