/**
 * The traffic of a fleet's day (docs/design/figures.md). Real agents perform each activity of `device run` against four
 * validators. Its bytes, requests and processor time are then multiplied by its frequency at the default settings.
 * The frequencies of a client's requests are counted while the agent's real loops run through simulated days.
 */
import { setTimeout as sleep } from "node:timers/promises";

import { inParallel } from "../../src/base/runtime/in-parallel.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { NO_TIME, TIME_HEADER } from "../../src/ca/core/time-header.js";
import { PUBLIC_PARAMETERS } from "../../src/committee/client/parameters.js";
import { FLEET_POLICY } from "../../src/demo/fleet-story.js";
import type { Agent } from "../../src/device/agent.js";
import type { Transport } from "../../src/device/mesh/transport.js";
import type { LocalMesh } from "../../src/local/local-mesh.js";
import { removeScratchFolders } from "../../test/base/runtime/scratch.js";
import { type RequestKind, requestsOfQuietDays } from "../../test/device/quiet-days.js";
import type { OffchainFigure } from "../figure.js";
import { median } from "../ratio.js";
import { installAgent } from "./agents.js";
import { addressOf } from "./est-requests.js";
import { withMesh } from "./local-mesh.js";
import { eachServersTime, processorTime } from "./processor-time.js";
import { REVOKED_EVERY, fetched, listsDevice, onePercentOf, revokeAll } from "./revoked-million.js";
import { scatteredDevices } from "./scattered-devices.js";
import { recordCertificates, startValidators, stopValidators } from "./stored-records.js";
import { TrafficMeter } from "./traffic-meter.js";
import { verifierDay } from "./verifier-day.js";
import { CLOCK_SKEW_SECONDS } from "../../src/base/statements/cose.js";

const DAY = 86_400;
const PERIOD = Math.floor(Date.now() / 1000 / DAY);
const MILLION = 1_000_000;
const AGENTS = 2_000;
const VERIFIER_SHARE = 0.01;
/** The defaults of `fleet provision` and `fleet register`. */
const POLICY = { ...FLEET_POLICY, maximumLifetime: DAY, quota: 4 };
const { headSeconds, certificatePeriodSeconds } = PUBLIC_PARAMETERS;
const BLOCK_SECONDS = 12;
const AT_ONCE = 4;
const POLLS = 20;
const ROUNDS = 5;
/** Four activities move on by one group of agents in each round, so that none repeats one. The last group verifies. */
const GROUPS = ROUNDS + 5;
const REVOKED_IN_ROUND = Array.from({ length: ROUNDS + 1 }, (_, round) => round * REVOKED_EVERY + 1);
/** Each of these days has one rotation, as with the default epoch. */
const SIMULATED_DAYS = 30;

type Open = () => Promise<Agent>;

interface Cost {
  readonly bytes: number;
  readonly requests: number;
  /** Processor time of each validator. */
  readonly milliseconds: readonly number[];
}

/** Builds a cost by applying `combine` to each of its numbers. */
function combined(combine: (part: (cost: Cost) => number) => number): Cost {
  return {
    bytes: combine(({ bytes }) => bytes),
    requests: combine(({ requests }) => requests),
    milliseconds: [0, 1, 2, 3].map((i) => combine(({ milliseconds }) => Math.max(0, milliseconds[i] as number))),
  };
}

function sumOf(...terms: readonly (readonly [times: number, cost: Cost])[]): Cost {
  return combined((part) => terms.reduce((total, [times, cost]) => total + times * part(cost), 0));
}

/** Opens each agent anew: these activities are hours apart, so each needs its own handshakes. */
async function withEach(group: readonly Open[], work: (agent: Agent) => Promise<unknown>): Promise<void> {
  await inParallel(group, AT_ONCE, async (open) => {
    const agent = await open();
    await work(agent).finally(() => agent.close());
  });
}

/** Returns when the list names the devices. Blocks come faster until then. */
async function revoke(local: LocalMesh, indexes: readonly number[]): Promise<void> {
  await local.ledger.endpoint.send("evm_setIntervalMining", [1]);
  const isListed = listsDevice(local, indexes.at(-1) as number, PERIOD);
  await revokeAll(local, indexes);
  console.error(`the list has ${(await fetched(local, CA_PATH.crl, isListed)).length} bytes`);
  await local.ledger.endpoint.send("evm_setIntervalMining", [BLOCK_SECONDS]);
}

/** While `hasLeft`, members answer a check like validators that have left office, so that the device asks for their bundle. */
function leaving(transport: Transport, hasLeft: () => boolean): Transport {
  return (...given) => {
    const client = transport(...given);
    return {
      ...client,
      async request(request) {
        const answer = await client.request(request);
        return hasLeft() ? { ...answer, headers: { ...answer.headers, [TIME_HEADER]: NO_TIME } } : answer;
      },
    };
  };
}

async function enrolledAgents(
  local: LocalMesh,
  count: number,
  transportFrom: (address: string) => Transport,
): Promise<Open[]> {
  const devices = await scatteredDevices(local, Math.ceil(1.03 * count) + 2, { count: MILLION, policy: POLICY });
  await stopValidators(local);
  await recordCertificates(local, [...onePercentOf(MILLION), ...REVOKED_IN_ROUND], PERIOD);
  await startValidators(local);
  await revoke(local, onePercentOf(MILLION));
  const good = devices.filter(({ provisioning }) => provisioning.index % REVOKED_EVERY > 1).slice(0, count);
  const agents: Open[] = [];
  for (const [i, device] of good.entries())
    agents.push(await installAgent(local, device, addressOf(i), transportFrom(addressOf(i))));
  console.error(`${new Date().toISOString()} ${agents.length} agents enrol`);
  const bundle = await fetched(local, CA_PATH.bundle);
  await withEach(agents, async (agent) => {
    await agent.adoptBundle(bundle);
    await agent.enrol();
  });
  return agents;
}

async function idleSecond(pids: readonly number[]): Promise<Cost> {
  const before = await Promise.all(pids.map(processorTime));
  await sleep(1000 * BLOCK_SECONDS);
  const after = await Promise.all(pids.map(processorTime));
  return {
    bytes: 0,
    requests: 0,
    milliseconds: after.map((time, i) => (time - (before[i] as number)) / BLOCK_SECONDS),
  };
}

type CostOf = (name: string, times: number, work: () => Promise<unknown>) => Promise<Cost>;

/** Measures one new list. @param revokeOne returns when the list has changed */
async function listCosts(chosen: readonly Open[], costOf: CostOf, revokeOne: () => Promise<void>) {
  const head = await costOf("signing a list", 1, revokeOne);
  const pollAnew = () => withEach(chosen, (agent) => agent.crl());
  const changed = await costOf("changed list, with a handshake", chosen.length, pollAnew);
  const check = await costOf("unchanged list, with a handshake", chosen.length, pollAnew);
  const verifiers = await Promise.all(chosen.map((open) => open()));
  try {
    const poll = () => inParallel(verifiers, AT_ONCE, async (agent) => void (await agent.crl()));
    await poll();
    const unchanged = await costOf("unchanged list", POLLS * verifiers.length, async () => {
      for (let i = 0; i < POLLS; i++) await poll();
    });
    return { head, changed, check, unchanged };
  } finally {
    await Promise.all(verifiers.map((agent) => agent.close()));
  }
}

/** Runs round 0 as a warm-up, and returns each activity's medians over the further rounds. */
async function mediansOf<Name extends string>(
  measureRound: (round: number) => Promise<Record<Name, Cost>>,
): Promise<Record<Name, Cost>> {
  const costs = await measureRound(0);
  const rounds: Record<Name, Cost>[] = [];
  for (let round = 1; round <= ROUNDS; round++) rounds.push(await measureRound(round));
  for (const name of Object.keys(costs) as Name[])
    costs[name] = combined((part) => median(rounds.map((round) => part(round[name]))));
  return costs;
}

async function measureActivities(local: LocalMesh, count: number) {
  const meter = new TrafficMeter();
  let hasLeft = false;
  const agents = await enrolledAgents(local, count, (address) => leaving(meter.transportFrom(address), () => hasLeft));
  // The validators have been restarted by now.
  const pids = local.running.validators.map(({ pid }) => pid);
  // The date of an entry changes during its first minute on the list, so revocations are a minute apart.
  let settled = sleep(1000 * CLOCK_SKEW_SECONDS);
  const timed = await eachServersTime(pids);
  const costOf: CostOf = async (name, times, work) => {
    [meter.bytes, meter.requests] = [0, 0];
    const milliseconds = await timed(work);
    const cost = sumOf([1 / times, { bytes: meter.bytes, requests: meter.requests, milliseconds }]);
    console.error(`${new Date().toISOString()} ${name}: ${JSON.stringify(cost)}`);
    return cost;
  };
  const groupOf = (number: number): Open[] => agents.filter((_, i) => i % GROUPS === number);
  const ofGroup = (number: number, name: string, work: (agent: Agent) => Promise<unknown>): Promise<Cost> =>
    costOf(name, groupOf(number).length, () => withEach(groupOf(number), work));
  const chosen = groupOf(GROUPS - 1).slice(0, VERIFIER_SHARE * AGENTS);
  await costOf("first list", chosen.length, () => withEach(chosen, (agent) => agent.crl()));

  const { standing, time, renewal, refresh, rotated, ...others } = await mediansOf(async (round) => {
    const ofClients = {
      standing: await ofGroup(round, "own standing", (agent) => agent.checkStanding()),
      time: await ofGroup(round + 3, "time", (agent) => agent.renewIfDue()),
      renewal: await ofGroup(round + 2, "renewal", (agent) => agent.renew()),
      refresh: await ofGroup(round + 1, "bundle of several members", (agent) => agent.refreshBundle()),
    };
    hasLeft = true;
    const withBundle = await ofGroup(round, "own standing and a bundle", (agent) => agent.checkStanding());
    hasLeft = false;
    const [idle] = await Promise.all([idleSecond(pids), settled]);
    const ofLists = await listCosts(chosen, costOf, async () => {
      await revoke(local, REVOKED_IN_ROUND.slice(round, round + 1));
      if (round < ROUNDS) settled = sleep(1000 * CLOCK_SKEW_SECONDS);
    });
    return { ...ofClients, rotated: withBundle, idle, ...ofLists };
  });
  const each: Record<RequestKind, Cost> = {
    standing,
    renewal,
    time: sumOf([1 / time.requests, time]),
    introduction: sumOf([1 / refresh.requests, refresh]),
    bundle: sumOf([1, rotated], [-1, standing]),
  };
  return { each, ...others };
}

/** Returns the cost of an average day of the agent's loops. @param keepsFiles see `QuietDays` */
async function dayOf(each: Record<RequestKind, Cost>, keepsFiles: boolean): Promise<Cost> {
  const requests = await requestsOfQuietDays({ days: SIMULATED_DAYS, keepsFiles }).finally(removeScratchFolders);
  const costs: Partial<Record<string, Cost>> = each;
  return sumOf(
    ...requests.map(({ kind }) => {
      const cost = costs[kind];
      if (cost === undefined) throw new Error(`the cost of ${kind} was not measured`);
      return [1 / SIMULATED_DAYS, cost] as const;
    }),
  );
}

async function measure(count = AGENTS): Promise<Record<string, number>> {
  // Scheduled heads are rare here, so that their work is not counted for the activity that they interrupt.
  const rare = { headSeconds: 3_000, headLifetimeSeconds: 3_600, unbondingSeconds: DAY };
  const parameters = { ...rare, certificatePeriodSeconds, phaseSeconds: 60 };
  const costs = await withMesh(parameters, (local) => measureActivities(local, count), 4);
  const heads = DAY / headSeconds;
  const [client, common] = [await dayOf(costs.each, true), await dayOf(costs.each, false)];
  const { waits, checks, changes, lanes } = await verifierDay();
  const verifier = sumOf(
    [1, common],
    [waits - lanes, costs.unchanged],
    [waits, { bytes: "&wait=270&brief".length, requests: 0, milliseconds: [0, 0, 0, 0] }],
    // Every request that is not a wait is counted with a handshake, although most of them need none.
    [checks + lanes, costs.check],
    [changes, sumOf([1, costs.changed], [-1, costs.check])],
  );
  const fleet = (share: number): Cost =>
    sumOf([MILLION * (1 - share), client], [MILLION * share, verifier], [DAY, costs.idle], [heads, costs.head]);
  const cores = ({ milliseconds }: Cost): number => Math.max(...milliseconds) / 1000 / DAY;
  console.error(JSON.stringify({ client, verifier, idle: costs.idle, coresIfAllVerify: cores(fleet(1)) }));
  return {
    agentMegabytesPerMonth: (30 * client.bytes) / 1e6,
    agentVerifierMegabytesPerMonth: (30 * verifier.bytes) / 1e6,
    fleetCoresAt1M: cores(fleet(VERIFIER_SHARE)),
  };
}

export const fleetTraffic: readonly OffchainFigure[] = (
  [
    [
      "agentMegabytesPerMonth",
      "MB in 30 days of `device run --no-crl`, with renewals and TLS, without headers of TCP and IP",
      2,
    ],
    [
      "agentVerifierMegabytesPerMonth",
      "MB for `device run` with the list of a million devices, 1 % of them revoked",
      30,
    ],
    [
      "fleetCoresAt1M",
      "cores of the busiest of four validators for a million agents, 99 % of them with `--no-crl`; scaled from 2,000",
      0.4,
    ],
  ] as const
).map(([operation, unit, goal]) => ({ operation, unit, goal, measure, best: undefined, source: undefined }));
