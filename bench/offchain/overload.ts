/** Devices that all ask four validators for a certificate at once, as after a power cut, and follow Retry-After. */
import { execFileSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { availableParallelism } from "node:os";
import { setImmediate as nextTurn } from "node:timers/promises";

import { type Clock, systemClock } from "../../src/base/runtime/clock.js";
import { inParallel } from "../../src/base/runtime/in-parallel.js";
import { retry } from "../../src/base/runtime/retry.js";
import { WorkQueue } from "../../src/base/runtime/work-queue.js";
import { SwarmkeepError } from "../../src/base/statements/errors.js";
import { type LocalMesh, patiently } from "../../src/local/local-mesh.js";
import type { OffchainFigure } from "../figure.js";
import { installAgent } from "./agents.js";
import { type Failures, addressOf, estPort, estRequestsOf, followingRetryAfter } from "./est-requests.js";
import { withMesh } from "./local-mesh.js";
import type { ProvisionedDevice } from "./provisioned-devices.js";
import { scatteredDevices } from "./scattered-devices.js";

type Enrol = () => Promise<unknown>;

const VALIDATORS = 4;
/** A device without a certificate after this time counts as lost. */
const LONGEST_MILLISECONDS = 3_600_000;
/** Clients that keep the validators busy without filling a queue. */
const CLIENTS_AT_PEAK = 32;
/** EST clients that connect in one turn of the event loop. Thousands would block it beyond the time limit of a handshake. */
const BEGUN_AT_ONCE = 32;
/** Once this fraction of devices is served, too few remain to saturate the validators. */
const CROWDED = 0.9;

/**
 * Agents that compute at the same time. They share one process, in which more would exceed their own time limits; one
 * that waits for a Retry-After gives its place to the next.
 */
const agentsAtOnce = (count: number): number => Math.min(96, Math.ceil(count / 20));

/**
 * Returns an agent clock that releases the agent's concurrency slot while it sleeps, and functions to manage the slot.
 */
function takingTurns(places: WorkQueue): { clock: Clock; take(): Promise<void>; leave(): void } {
  let leave = (): void => undefined;
  const take = (): Promise<void> =>
    new Promise((taken) => {
      void places.run(
        () =>
          new Promise<void>((left) => {
            leave();
            leave = left;
            taken();
          }),
      );
    });
  async function sleep(milliseconds: number, signal?: AbortSignal): Promise<void> {
    leave();
    await systemClock.sleep(milliseconds, signal);
    await take();
  }
  return { clock: { now: systemClock.now, sleep }, take, leave: () => leave() };
}

/** Failed attempts of EST clients. */
const failures: Failures = new Map();

/** Prints the failures. @throws RangeError if no request got status 503, which means that there was no overload */
function expectOverload(): void {
  console.error(`failed attempts by status: ${JSON.stringify(Object.fromEntries(failures))}`);
  const wasOverloaded = failures.has(503);
  failures.clear();
  if (!wasOverloaded) throw new RangeError("the clients have not overloaded the validators: measure with more");
}

/**
 * Gives the clients a core of their own, as devices have, until the returned function is called. On shared cores they take
 * the validators' time, and cannot send much more than those serve. Linux only.
 */
function separateCores({ running }: LocalMesh): () => void {
  const last = availableParallelism() - 1;
  const pin = (cores: string, pid: number | undefined): void =>
    void execFileSync("taskset", ["--all-tasks", "--cpu-list", "--pid", cores, String(pid)]);
  for (const { pid } of running.validators) pin(`0-${last - 1}`, pid);
  pin(String(last), process.pid);
  return () => pin(`0-${last}`, process.pid);
}

async function estClients(local: LocalMesh, devices: readonly ProvisionedDevice[]): Promise<Enrol[]> {
  const [port, turns] = [estPort(local), new WorkQueue(BEGUN_AT_ONCE)];
  return (await estRequestsOf(local, devices)).map((ask) => async () => {
    await turns.run(() => nextTurn());
    return ask(port);
  });
}

/** Returns the enrolment of a device by the agent. It runs again after a network error, as a service manager would do. */
async function agentOf(
  local: LocalMesh,
  device: ProvisionedDevice,
  localAddress: string,
  places: WorkQueue,
): Promise<(signal: AbortSignal) => Promise<unknown>> {
  const open = await installAgent(local, device, localAddress);
  const { clock, take, leave } = takingTurns(places);
  const agent = await open(clock);
  const delayAfter = (error: unknown): number | undefined =>
    error instanceof SwarmkeepError && error.kind === "network" ? randomInt(10_000, 60_000) : undefined;
  return async (signal) => {
    await take();
    await retry(() => agent.enrol({ signal }), { signal, delayAfter, clock })
      .finally(leave)
      .finally(() => agent.close());
  };
}

export const burstLostOf10000: OffchainFigure = {
  operation: "burstLostOf10000",
  unit: "of 10,000 devices that come at once and follow Retry-After get no certificate: half by EST, half by the agent (of which 96 compute at a time), 4 validators; the clients have a core of their own",
  goal: 0,
  best: undefined,
  source: undefined,

  measure: (count = 10_000) =>
    withMesh(
      {},
      async (local) => {
        const devices = await scatteredDevices(local, 1 + count);
        const [first, ...byEst] = await estClients(local, devices.slice(0, 1 + count / 2));
        const places = new WorkQueue(agentsAtOnce(count));
        const agents: Awaited<ReturnType<typeof agentOf>>[] = [];
        for (const device of devices.slice(1 + byEst.length)) {
          agents.push(await agentOf(local, device, addressOf(1 + byEst.length + agents.length), places));
        }
        await patiently(first as Enrol);
        const joinCores = separateCores(local);
        const [begun, signal] = [performance.now(), AbortSignal.timeout(LONGEST_MILLISECONDS)];
        const endings = await Promise.allSettled([
          ...byEst.map((enrol) => followingRetryAfter(enrol, signal, failures)),
          ...agents.map((enrol) => enrol(signal)),
        ]);
        joinCores();
        expectOverload();
        const lost = endings.filter((ending) => ending.status === "rejected");
        console.error(`${count} devices in ${Math.round((performance.now() - begun) / 1000)} s`);
        for (const reason of new Set(lost.slice(0, 20).map((ending) => String(ending.reason)))) console.error(reason);
        return lost.length;
      },
      VALIDATORS,
    ),
};

export const overloadOverPeak: OffchainFigure = {
  operation: "overloadOverPeak",
  unit: `certificates a second while 2,000 EST devices wait, for each one with ${CLIENTS_AT_PEAK} clients at a time: 4 validators; the clients have a core of their own`,
  goal: 0.9,
  atLeast: true,
  best: undefined,
  source: undefined,

  measure: (count = 2_000) =>
    withMesh(
      {},
      async (local) => {
        const clients = await estClients(local, await scatteredDevices(local, 2 * count));
        const signal = AbortSignal.timeout(LONGEST_MILLISECONDS);
        async function perSecond(number: number, atOnce: number): Promise<number> {
          const [begun, ends] = [performance.now(), [] as number[]];
          await inParallel(clients.splice(0, number), atOnce, async (enrol) => {
            await followingRetryAfter(enrol, signal, failures);
            ends.push(performance.now());
          });
          const counted = Math.floor(CROWDED * number);
          return (1000 * counted) / ((ends[counted - 1] as number) - begun);
        }
        await patiently(clients.shift() as Enrol);
        // The first ones are warm-up. The peak is the better of the turns before and after the crowd.
        await perSecond(count / 2 - 1, CLIENTS_AT_PEAK);
        const joinCores = separateCores(local);
        const before = await perSecond(count / 4, CLIENTS_AT_PEAK);
        const crowded = await perSecond(count, count);
        const after = await perSecond(count / 4, CLIENTS_AT_PEAK);
        joinCores();
        expectOverload();
        console.error(`a second: ${[before, crowded, after].map((rate) => rate.toFixed(1)).join(", ")}`);
        return crowded / Math.max(before, after);
      },
      VALIDATORS,
    ),
};
