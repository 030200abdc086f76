// Fifty devices in four districts join, renew and authenticate one another until Ctrl-C, and one is revoked. Run it
// while deploy.ts is running:
//   npx hardhat run scripts/swarm.ts --network localhost
import assert from "node:assert/strict";
import { randomBytes, randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

import { type Agent, SwarmkeepError, joinDevice, loadChecks, openDevice } from "swarmkeep/device";
import { type FleetDevice, type OpenMesh, exitWithError, openLocalMesh } from "swarmkeep/local";
import { HeadMemory, verifyPresentation } from "swarmkeep/verify";

const FOLDER = ".swarmkeep.hardhat";
const DISTRICTS = { harbour: 18, market: 14, station: 11, park: 7 };
const KINDS = ["meter", "camera", "lamp", "lamp", "sensor"];
// A device renews after 68 to 80 s, so at most 53 times in an hour.
const TERMS = { lifetimeSeconds: 120, quota: 64 };
// The passphrase lies beside the devices' folders, so a costly key derivation would protect nothing.
const CHEAP_KDF = { n: 1024, r: 8, p: 1 };
const ROUND_MILLISECONDS = 5_000;
const ROUNDS = { beforeTheft: 3, perReport: 6 };

interface Device extends FleetDevice {
  readonly agent: Agent;
  /** The newest revocation list that other devices have shown to this one. */
  readonly memory: HeadMemory;
}

const stop = new AbortController();
const { signal } = stop;
const checks = await loadChecks();
const swarm = new Set<Device>();
const renewing: Promise<void>[] = [];
const total = { authentications: 0, renewals: 0 };
const neighboursOf = (device: Device): Device[] =>
  [...swarm].filter((other) => other !== device && other.fleet === device.fleet);

function warn({ name }: Device, error: unknown): void {
  if (!(error instanceof SwarmkeepError)) throw error;
  console.log(`   ${name}: ${error.message} (${error.code})`);
}

/** Registers a district as a fleet. A device that an earlier run revoked is replaced by one with the next number. */
async function register(mesh: OpenMesh, district: string, size: number): Promise<FleetDevice[]> {
  const nameOf = (i: number): string => `${district}-${KINDS[i % KINDS.length]}-${String(i + 1).padStart(2, "0")}`;
  let devices: FleetDevice[] = [];
  for (let length = size; devices.length < size; length += size - devices.length) {
    const names = Array.from({ length }, (_, i) => nameOf(i));
    devices = await mesh.addFleet(district, names, TERMS);
  }
  return devices;
}

/** Joins by token, or continues with the folder of an earlier run, and keeps the certificate valid. */
async function start(listed: FleetDevice): Promise<void> {
  await joinDevice(listed.folder, listed.passphrase, listed.token, { cost: CHEAP_KDF, signal });
  const { agent } = await openDevice(listed.folder, listed.passphrase);
  await agent.renewIfDue(signal);
  const device = { ...listed, agent, memory: new HeadMemory(undefined, () => undefined) };
  swarm.add(device);
  renewing.push(
    agent
      .keepCertified(signal, (news) => {
        if (news.event === "certified") total.renewals++;
        else if (swarm.has(device)) warn(device, news.error);
      })
      .finally(() => agent.close()),
  );
}

/** Has a device answer a neighbour's challenge. The neighbour needs no server to verify the answer. */
async function authenticate(device: Device, { name: audience, agent, memory }: Device, fresh = true) {
  const challenge = randomBytes(32);
  const presentation = await device.agent.prove(challenge, { audience, fresh, signal });
  const [{ trust }, { scope }] = [agent, agent.provisioning];
  assert(trust !== undefined);
  return verifyPresentation({ presentation, challenge, audience, scope, trust, now: agent.now(), memory, checks });
}

/** Has each device challenge a random neighbour. */
async function round(): Promise<void> {
  for (const verifier of swarm) {
    await sleep(ROUND_MILLISECONDS / swarm.size, undefined, { signal });
    const neighbours = neighboursOf(verifier);
    const device = neighbours[randomInt(neighbours.length)] as Device;
    try {
      const verdict = await authenticate(device, verifier);
      if (!verdict.accepted) throw verdict.refusal;
      total.authentications++;
    } catch (error) {
      await openLocalMesh(FOLDER); // ends the script if the mesh has stopped
      warn(device, error);
    }
  }
}

/** Revokes a device. Its thief keeps showing the last proof that it is not revoked, until every neighbour refuses it. */
async function steal(mesh: OpenMesh, stolen: Device): Promise<void> {
  await stolen.agent.renew({ signal }); // so that the certificate outlasts this step
  await stolen.agent.drlProof({ signal });
  const transaction = await mesh.revoke(stolen.index, "keyCompromise");
  swarm.delete(stolen);
  console.log(`3. ${stolen.name} is stolen, and its owner revokes it.\n   ${mesh.link(`/tx/${transaction}`)}`);
  const neighbours = neighboursOf(stolen);
  for (const neighbour of neighbours) while ((await authenticate(stolen, neighbour, false)).accepted) await round();
  console.log(
    `4. All ${neighbours.length} neighbours refuse it: they have seen the new revocation list in other answers.`,
  );
  console.log(`   ${mesh.link(`/devices/${stolen.index}`)}`);
}

async function main(): Promise<void> {
  const mesh = await openLocalMesh(FOLDER);
  process.on("SIGINT", () => stop.abort());
  console.log(`1. Devices join by token, with a fleet for each district. Watch the swarm:\n   ${mesh.link("/")}`);
  for (const [district, size] of Object.entries(DISTRICTS)) {
    const devices = await register(mesh, district, size);
    await Promise.all(devices.map(start));
    console.log(`   ${district.padEnd(8)} ${String(size).padStart(2)} devices, such as ${devices[2]?.name}`);
  }

  console.log(`2. ${swarm.size} devices authenticate their neighbours, and renew about every 75 s.`);
  console.log(`   ${mesh.link("/inventory")}`);
  for (let i = 0; i < ROUNDS.beforeTheft; i++) await round();
  await steal(mesh, [...swarm].toSorted((one, other) => one.index - other.index)[2] as Device);

  console.log(`5. The other ${swarm.size} devices go on until Ctrl-C.`);
  for (;;) {
    const time = new Date().toTimeString().slice(0, 8);
    console.log(`   ${time}  ${total.authentications} authentications, ${total.renewals} renewals`);
    for (let i = 0; i < ROUNDS.perReport; i++) await round();
  }
}

await main().catch((error: unknown) => signal.aborted || exitWithError(error));
await Promise.all(renewing);
console.log("\nThe devices have stopped. The next run continues with them.");
