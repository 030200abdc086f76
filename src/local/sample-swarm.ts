/**
 * Sample devices on a local mesh: they join, renew and authenticate one another, and one is stolen and revoked.
 * docs/begin/hardhat.md describes the steps.
 */
import assert from "node:assert/strict";
import { randomBytes, randomInt } from "node:crypto";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { makeFolder } from "../base/runtime/atomic-file.js";
import { SwarmkeepError, hasCode } from "../base/runtime/errors.js";
import { type Lock, takeLock } from "../base/runtime/lock.js";
import { parseCount } from "../base/runtime/option-values.js";
import { HeadMemory } from "../ca/core/head-memory.js";
import { type Accepted, type Refused, verifyPresentation } from "../ca/core/verify.js";
import type { Agent } from "../device/agent.js";
import { loadChecks, openDevice } from "../device/open.js";
import { asSwarmkeepError } from "../terminal/command.js";
import { progressOf } from "../terminal/progress.js";
import { type FleetDevice, type OpenMesh, openLocalMesh } from "./library.js";
import { LIMITS } from "./limits.js";
import { joinLocally } from "./local-join.js";
import { SAMPLE_DEVICES, districtsOf, sampleName } from "./sample-districts.js";

/** A device renews after 68 to 80 s, so at most 53 times in an hour. */
const TERMS = { lifetimeSeconds: 120, quota: 64 } as const;
const ROUND_MILLISECONDS = 5_000;
const ROUNDS = { beforeTheft: 3, perReport: 6 } as const;

const { say } = progressOf({});

export interface SampleSwarmOptions {
  /** Number of devices: 1 to 200; 50 by default. */
  readonly devices?: number;
  /** Stops the devices. */
  readonly signal: AbortSignal;
}

interface Device extends FleetDevice {
  readonly agent: Agent;
  /** The newest revocation list that other devices have shown to this one. */
  readonly memory: HeadMemory;
}

/**
 * Runs the sample devices of `hardhat swarm` on the mesh in a data folder, and prints what they do. Resolves when the
 * signal has stopped them. The next call continues with the same devices.
 * @throws SwarmkeepError `mesh-not-running`, `swarm-running`, `bad-number`
 * @example
 * ```ts
 * const signal = AbortSignal.timeout(5_000);
 * await runSampleSwarm(folder, { devices: 2, signal });
 * await runSampleSwarm(folder, { devices: 201, signal }); // throws "bad-number"
 * ```
 */
export async function runSampleSwarm(folder: string, options: SampleSwarmOptions): Promise<void> {
  const { devices = SAMPLE_DEVICES, signal } = options;
  const count = parseCount(String(devices), "devices", LIMITS.devices.maximum, 1);
  const mesh = await openLocalMesh(folder);
  const lock = await lockSwarm(folder);
  const failed = new AbortController();
  const swarm = new SampleSwarm(folder, mesh, AbortSignal.any([signal, failed.signal]));
  try {
    await swarm.run(count);
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    failed.abort();
    await swarm.stopped();
    await lock.release();
  }
}

async function lockSwarm(folder: string): Promise<Lock> {
  const path = join(folder, "sample-swarm");
  await makeFolder(path);
  return takeLock(path).catch((cause: unknown) => {
    if (!hasCode(cause, "folder-locked")) throw cause;
    throw new SwarmkeepError(`the sample devices of the mesh in ${folder} are already running`, {
      kind: "usage",
      code: "swarm-running",
      advice: "Watch them in the explorer. To run them yourself, start the mesh with `npx hardhat swarm --devices 0`.",
      cause,
    });
  });
}

class SampleSwarm {
  readonly #folder: string;
  readonly #mesh: OpenMesh;
  readonly #signal: AbortSignal;
  readonly #checks = loadChecks();
  /** The devices that take part, which excludes revoked and held ones. */
  readonly #active = new Set<Device>();
  readonly #renewing: Promise<void>[] = [];
  readonly #total = { authentications: 0, renewals: 0 };

  constructor(folder: string, mesh: OpenMesh, signal: AbortSignal) {
    [this.#folder, this.#mesh, this.#signal] = [folder, mesh, signal];
  }

  /** Ends only by an error, or by the signal. */
  async run(count: number): Promise<never> {
    const [{ link }, active, total] = [this.#mesh, this.#active, this.#total];
    say(`1. Devices join by token, with a fleet for each district. Watch the swarm:\n   ${link("/")}`);
    for (const [district, size] of districtsOf(count)) {
      const devices = await this.#register(district, size);
      // Wait for all, so that none is still opening its folder after a failure.
      for (const start of await Promise.allSettled(devices.map((device) => this.#start(device))))
        if (start.status === "rejected") throw start.reason;
      const example = (devices[2] ?? devices[0])?.name;
      say(`   ${district.padEnd(8)} ${String(size).padStart(2)} devices, such as ${example}`);
    }

    say(`2. ${active.size} devices authenticate their neighbours, and renew about every 75 s.`);
    say(`   ${link("/inventory")}`);
    for (let i = 0; i < ROUNDS.beforeTheft; i++) await this.#round();
    // A neighbour learns of the revocation from a third device.
    const stolen = [...active]
      .filter((one) => this.#neighboursOf(one).length > 1)
      .toSorted((a, b) => a.index - b.index)[2];
    if (stolen !== undefined) await this.#steal(stolen).catch((error: unknown) => this.#failed(stolen, error));

    for (;;) {
      const [time, { authentications, renewals }] = [new Date().toTimeString().slice(0, 8), total];
      say(`   ${time}  ${active.size} devices, ${authentications} authentications, ${renewals} renewals`);
      for (let i = 0; i < ROUNDS.perReport; i++) await this.#round();
    }
  }

  /** Resolves when all devices have closed their folders, after the signal. */
  async stopped(): Promise<void> {
    await Promise.all(this.#renewing);
  }

  /** Registers a district as a fleet. A device that an earlier run revoked is replaced by one with the next number. */
  async #register(district: string, size: number): Promise<FleetDevice[]> {
    let devices: FleetDevice[] = [];
    for (let length = size; devices.length < size; length += size - devices.length) {
      const names = Array.from({ length }, (_, i) => sampleName(district, i));
      devices = await this.#mesh.addFleet(district, names, TERMS);
    }
    return devices;
  }

  /** Joins by token, or continues with the folder of an earlier run, and keeps the certificate valid. */
  async #start(listed: FleetDevice): Promise<void> {
    try {
      await joinLocally(listed, this.#signal);
    } catch (error) {
      if (!hasCode(error, "revoked")) throw error;
      return say(`   ${listed.name} is on hold, and cannot join in this run.`);
    }
    const { agent } = await openDevice(listed.folder, listed.passphrase);
    const device = { ...listed, agent, memory: new HeadMemory(undefined, () => undefined) };
    this.#active.add(device);
    await agent.renewIfDue(this.#signal).catch((error: unknown) => this.#report(device, error));
    const renewing = agent.keepCertified(this.#signal, (news) => {
      if (news.event !== "certified") return this.#report(device, news.error);
      this.#total.renewals++;
      if (!this.#active.has(device)) say(`   ${device.name} is released, and takes part again.`);
      this.#active.add(device);
    });
    this.#renewing.push(renewing.finally(() => agent.close()));
  }

  /** Has each device challenge a random neighbour. */
  async #round(): Promise<void> {
    const verifiers = [...this.#active];
    if (verifiers.length === 0) return sleep(ROUND_MILLISECONDS, undefined, { signal: this.#signal });
    for (const verifier of verifiers) {
      await sleep(ROUND_MILLISECONDS / verifiers.length, undefined, { signal: this.#signal });
      const neighbours = this.#neighboursOf(verifier);
      if (neighbours.length === 0) continue;
      const device = neighbours[randomInt(neighbours.length)] as Device;
      try {
        const verdict = await this.#authenticate(device, verifier, true);
        if (!verdict.accepted) throw verdict.refusal;
        this.#total.authentications++;
      } catch (error) {
        await this.#failed(device, error);
      }
    }
  }

  /** Has a device answer a neighbour's challenge. The neighbour needs no server to verify the answer. */
  async #authenticate(device: Device, verifier: Device, fresh: boolean): Promise<Accepted | Refused> {
    const [{ name: audience, agent, memory }, challenge] = [verifier, randomBytes(32)];
    const presentation = await device.agent.prove(challenge, { audience, fresh, signal: this.#signal });
    const [{ trust }, { scope }, checks] = [agent, agent.provisioning, await this.#checks];
    assert(trust !== undefined);
    return verifyPresentation({ presentation, challenge, audience, scope, trust, now: agent.now(), memory, checks });
  }

  /** Revokes a device. Its thief keeps showing the last proof that it is not revoked, until every neighbour refuses it. */
  async #steal(stolen: Device): Promise<void> {
    const [{ link, revoke }, signal] = [this.#mesh, this.#signal];
    await stolen.agent.renew({ signal }); // so that the certificate outlasts this step
    await stolen.agent.drlProof({ signal });
    const transaction = await revoke(stolen.index, "keyCompromise");
    this.#active.delete(stolen);
    say(`3. ${stolen.name} is stolen, and its owner revokes it.\n   ${link(`/tx/${transaction}`)}`);
    for (const neighbour of this.#neighboursOf(stolen))
      while ((await this.#authenticate(stolen, neighbour, false)).accepted) await this.#round();
    const { length } = this.#neighboursOf(stolen);
    say(`4. All ${length} neighbours refuse it: they have seen the new revocation list in other answers.`);
    say(`   ${link(`/devices/${stolen.index}`)}\n5. The other devices go on until Ctrl-C.`);
  }

  #neighboursOf(device: Device): Device[] {
    return [...this.#active].filter((other) => other !== device && other.fleet === device.fleet);
  }

  /** @throws SwarmkeepError `mesh-not-running` if that is the cause */
  async #failed(device: Device, error: unknown): Promise<void> {
    this.#signal.throwIfAborted();
    await openLocalMesh(this.#folder);
    this.#report(device, error);
  }

  /** A device cannot tell a revocation from a hold. It pauses in both cases, until a renewal succeeds. */
  #report(device: Device, error: unknown): void {
    if (this.#signal.aborted || !this.#active.has(device)) return;
    const { code, message } = asSwarmkeepError(error);
    if (code !== "revoked") return say(`   ${device.name}: ${message} (${code})`);
    this.#active.delete(device);
    say(`   ${device.name} is revoked or on hold. The others go on without it.`);
  }
}
