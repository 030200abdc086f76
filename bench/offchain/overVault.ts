/**
 * Certificates of a committee of processes for each one of a Vault cluster in the same processor time of the servers. Both
 * authenticate the client, store a record on several machines, and get a new TLS connection for each certificate. Clients
 * have machines of their own, and are not counted. Rounds alternate between the servers, and the median counts.
 */
import { inParallel } from "../../src/base/runtime/in-parallel.js";
import { range } from "../../src/fleet/factory.js";
import { type LocalMesh, patiently } from "../../src/local/local-mesh.js";
import type { OffchainFigure } from "../figure.js";
import { installAgent } from "./agents.js";
import { type EstPort, addressOf, estPort, estRequestsOf, twinPort } from "./est-requests.js";
import { withMesh } from "./local-mesh.js";
import { eachServersTime } from "./processor-time.js";
import type { ProvisionedDevice } from "./provisioned-devices.js";
import { scatteredDevices } from "./scattered-devices.js";
import { type Vault, withVault } from "./vault.js";

const CLIENTS = 10;
/** The number of measured rounds, after one that is discarded. */
const ROUNDS = 3;
/** Certificates by EST in a round, by the number of validators. Fewer leave more of V8's compiling in the figure. */
const ROUND = { 4: 150, 7: 100, 16: 50 } as const;
/** Rounds before the first: until V8 has compiled their path, certificates take up to twice as long. */
const WARM_UP = 8;
const VALIDATORS = [4, 7, 16] as const;

type Job = () => Promise<unknown>;
/** Returns the jobs of one round. */
type Load = () => Promise<readonly Job[]>;
/** Milliseconds for one certificate. */
type Cost = Readonly<Record<"all" | "busiest", number>>;

const ROWS = [
  { name: "estBusiestOverVault", load: "est", of: "busiest", goal: 1.2, what: "certificates by EST" },
  { name: "estOverVault", load: "est", of: "all", goal: 0.5, what: "certificates by EST" },
  { name: "renewOverVault", load: "renew", of: "all", goal: 0.5, what: "renewals of both forms by the agent" },
  { name: "estTwinOverVault", load: "twin", of: "all", goal: undefined, what: "certificates by EST with a P-256 twin" },
] as const;

const operationOf = (name: string, validators: number): string =>
  validators === VALIDATORS[0] ? name : `${name}${validators}Validators`;

const median = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1] as number;

/** Returns a function that runs a round at these servers. */
async function meterOf(pids: readonly number[]): Promise<(load: Load) => Promise<Cost>> {
  const timed = await eachServersTime(pids);
  return async (load) => {
    const jobs = await load();
    const each = await timed(() => inParallel(jobs, CLIENTS, patiently));
    return { all: each.reduce((sum, time) => sum + time) / jobs.length, busiest: Math.max(...each) / jobs.length };
  };
}

async function renewals(local: LocalMesh, devices: readonly ProvisionedDevice[], first: number): Promise<Load> {
  const openers = await Promise.all(devices.map((device, i) => installAgent(local, device, addressOf(first + i))));
  const each = async (act: "enrol" | "renew"): Promise<Job[]> =>
    (await Promise.all(openers.map((open) => open()))).map((agent) => async () => {
      await agent[act]({ x509: true });
      await agent.close();
    });
  await inParallel(await each("enrol"), CLIENTS, patiently);
  return () => each("renew");
}

async function compare(local: LocalMesh, vault: Vault, round: number): Promise<Record<string, number>> {
  const { validators } = local.running;
  const twins = await twinPort(local);
  const [few, turns] = [Math.ceil(round / 3), 1 + ROUNDS];
  const byEst = round * (WARM_UP + turns) + few * turns;
  const devices = await scatteredDevices(local, byEst + few);
  const requests = await estRequestsOf(local, devices.slice(0, byEst));
  const est =
    (port: EstPort, count: number): Load =>
    async () =>
      requests.splice(0, count).map((ask) => () => ask(port));
  const ofSwarm = await meterOf(validators.map(({ pid }) => pid));
  const ofVault = await meterOf(vault.pids);
  await ofSwarm(est(estPort(local), round * WARM_UP));
  const loads = {
    vault: async () => range(2 * round).map(() => vault.ask),
    est: est(estPort(local), round),
    renew: await renewals(local, devices.slice(byEst), byEst),
    twin: est(twins, few),
  };
  for (let turn = 0; turn < WARM_UP; turn++) await ofSwarm(loads.renew);
  const costs: Record<string, Cost>[] = [];
  for (let turn = 0; turn < turns; turn++) {
    const own: Record<string, Cost> = {};
    for (const [name, load] of Object.entries(loads)) own[name] = await (name === "vault" ? ofVault : ofSwarm)(load);
    console.error(
      Object.entries(own)
        .map(([name, { all, busiest }]) => `${name} ${all.toFixed(1)} ms, busiest ${busiest.toFixed(1)}`)
        .join("; "),
    );
    if (turn > 0) costs.push(own);
  }
  const cost = (load: string, of: keyof Cost): number => median(costs.map((own) => (own[load] as Cost)[of]));
  return Object.fromEntries(
    ROWS.map(({ name, load, of }) => [operationOf(name, validators.length), cost("vault", of) / cost(load, of)]),
  );
}

export const overVault: readonly OffchainFigure[] = VALIDATORS.flatMap((validators) =>
  ROWS.map(({ name, of, goal, what }) => ({
    operation: operationOf(name, validators),
    requires: "vault",
    unit: `${what} for each certificate of Vault in the same processor time of ${of === "all" ? "all servers" : "the busiest server"}: ${validators} validators, devices scattered over a million`,
    goal: validators === VALIDATORS[0] ? goal : undefined,
    atLeast: true,
    best: undefined,
    source: "Vault 2.0.1, three nodes with raft: each can read the key",
    measure: (round = ROUND[validators]) =>
      withVault((vault) => withMesh({}, (local) => compare(local, vault, round), validators)),
  })),
);
