/**
 * Benchmarks the service of four validator processes before and during a handover of a day's records. Devices arrive
 * at the rate of a million agents, however long earlier ones take. One percent of the fleet is revoked, and one member
 * starts without records, as a new one does.
 */
import { setTimeout as sleep } from "node:timers/promises";

import { inParallel } from "../../src/base/runtime/in-parallel.js";
import { retry } from "../../src/base/runtime/retry.js";
import { IssuedStore } from "../../src/ca/node/issuing/issued-store.js";
import { type LocalMesh, patiently } from "../../src/local/local-mesh.js";
import type { OffchainFigure } from "../figure.js";
import { median } from "../ratio.js";
import { Arrivals, SERVED_GOAL, SERVED_MILLISECONDS, servedShare } from "./arrivals.js";
import { type Failures, estPort, estRequestsOf, followingRetryAfter } from "./est-requests.js";
import { withMesh } from "./local-mesh.js";
import { processorTime } from "./processor-time.js";
import { note } from "./progress.js";
import { approveHandover, untilCopied } from "./requested-handover.js";
import { REVOKED_EVERY, onePercentOf, peakMegabytes, revokeAll } from "./revoked-million.js";
import { scatteredDevices } from "./scattered-devices.js";
import {
  STORED_POLICY,
  VALIDATORS,
  issuedOf,
  recordCertificates,
  startValidators,
  stopValidators,
  storeDay,
} from "./stored-records.js";

const DEVICES = 1_000_000;
const DAY = 86_400;
const PER_SECOND = 19;
/** Devices that enrol before the load begins. After the revocations, each member has to prove the whole list again. */
const FIRST_DEVICES = 600;
/** Seconds of each phase with a million devices, and the least in a trial. Requests are prepared for all three. */
const SECONDS = { warmUp: [30, 10], steady: [120, 20], longestHandover: [4_800, 240] } as const;
/** The times that decide how a member copies have their production values. Heads are ten times as frequent. */
const PARAMETERS = {
  epochSeconds: DAY,
  certificatePeriodSeconds: DAY,
  phaseSeconds: 600,
  unbondingSeconds: 7 * DAY,
  probationHeads: 1,
  probationSeconds: 7_200,
  headSeconds: 60,
  headLifetimeSeconds: 600,
};
type Enrol = () => Promise<void>;

const currentPeriod = (): number => Math.floor(Date.now() / 1000 / DAY);

/** Registers the million, and returns the indexes and requests of `count` devices that will not be revoked. */
async function registerMillion(local: LocalMesh, count: number): Promise<{ indexes: number[]; requests: Enrol[] }> {
  const devices = await scatteredDevices(local, Math.ceil(1.02 * count), { count: DEVICES, policy: STORED_POLICY });
  const good = devices.filter(({ provisioning }) => provisioning.index % REVOKED_EVERY !== 0).slice(0, count);
  const port = estPort(local);
  return {
    indexes: good.map(({ provisioning }) => provisioning.index),
    requests: (await estRequestsOf(local, good)).map((ask) => () => ask(port)),
  };
}

/** Gives the fourth validator the claims of these devices. Otherwise it would propose used serials before the handover. */
async function shareClaims(local: LocalMesh, indexes: readonly number[]): Promise<void> {
  const [first, fourth] = [await IssuedStore.open(issuedOf(local, 1)), await IssuedStore.open(issuedOf(local, 4))];
  await fourth.inherit(indexes.flatMap((index) => first.page({ from: index, to: index + 1 }, 0).entries).sort());
  await Promise.all([first.close(), fourth.close()]);
}

/** Runs a phase. Returns its seconds, and a function that prints its details and returns the share of served devices. */
async function phase(
  name: string,
  { running }: LocalMesh,
  arrivals: Arrivals,
  work: () => Promise<unknown>,
): Promise<{ seconds: number; served: () => Promise<number> }> {
  const used = async (): Promise<number> =>
    (await Promise.all(running.validators.map(({ pid }) => processorTime(pid)))).reduce((sum, time) => sum + time);
  note(`${name} begins`);
  const [begun, before] = [performance.now(), await used()];
  const waitsOf = await arrivals.during(work);
  const [took, time] = [performance.now() - begun, (await used()) - before];
  const served = async (): Promise<number> => {
    const waits = await waitsOf();
    const [cores, wait] = [(time / took).toFixed(2), median(waits).toFixed(0)];
    note(`${name}: ${waits.length} devices, ${wait} ms in the median, ${cores} cores`);
    return servedShare(waits);
  };
  return { seconds: took / 1000, served };
}

async function measureOn(local: LocalMesh, devices: number): Promise<Record<string, number>> {
  const scaled = ([full, least]: readonly [number, number]): number => Math.max(least, (full * devices) / DEVICES);
  const [warmUp, steady, longest] = [scaled(SECONDS.warmUp), scaled(SECONDS.steady), scaled(SECONDS.longestHandover)];
  const { indexes, requests } = await registerMillion(
    local,
    FIRST_DEVICES + Math.ceil(PER_SECOND * (warmUp + steady + longest + 60)),
  );
  note("the devices are registered");
  const period = currentPeriod();
  await stopValidators(local);
  await storeDay(local, devices, period, true);
  await recordCertificates(local, onePercentOf(devices), period);
  await shareClaims(local, indexes.slice(0, 1 + FIRST_DEVICES + PER_SECOND * (warmUp + steady)));
  await startValidators(local);
  note("the records are stored");
  // Restarted validators first read the ledger.
  await retry(requests.shift() as Enrol, { milliseconds: 600_000, delayAfter: () => 1_000 });
  await revokeAll(local, onePercentOf(devices));
  await inParallel(requests.splice(0, FIRST_DEVICES), VALIDATORS.length, patiently);
  const requestHandover = await approveHandover(local);

  const failures: Failures = new Map();
  const arrivals = new Arrivals(
    requests.map((enrol) => (signal) => followingRetryAfter(enrol, signal, failures)),
    PER_SECOND,
  );
  try {
    await sleep(1000 * warmUp);
    const before = await phase("the steady load", local, arrivals, () => sleep(1000 * steady));
    const servedBefore = await before.served();
    if (servedBefore < SERVED_GOAL)
      throw new RangeError("the steady load alone overloads the mesh: use a quiet machine");
    if (currentPeriod() !== period) throw new RangeError("the stored claims expired at midnight UTC: measure again");
    const during = await phase("the handover", local, arrivals, () =>
      Promise.all([requestHandover(), untilCopied(local, longest)]),
    );
    arrivals.stop();
    const servedDuring = await during.served();
    note(`failed attempts, by status: ${JSON.stringify(Object.fromEntries(failures))}`);
    const peaks = await Promise.all(local.running.validators.map(({ pid }) => peakMegabytes(pid)));
    note(`the highest peak of a validator's memory: ${Math.max(...peaks).toFixed(0)} MB`);
    return { handoverToNewOverSteady: servedDuring / servedBefore, handoverSecondsAt1M: during.seconds };
  } finally {
    arrivals.stop();
  }
}

/** @param devices those with records, an even number; fewer for a trial */
const measure = (devices = DEVICES): Promise<Record<string, number>> =>
  withMesh(PARAMETERS, (local) => measureOn(local, devices), VALIDATORS.length);

const COMMON = { measure, best: undefined, source: undefined };

export const handoverToNewOverSteady: readonly OffchainFigure[] = [
  {
    ...COMMON,
    operation: "handoverToNewOverSteady",
    unit: `devices served during a handover to a member without records, for each one served in the same time before it: ${PER_SECOND} a second ask by EST, and count if they have a certificate within ${SERVED_MILLISECONDS / 1000} s; 4 validators with a day's records of a million devices, 1 % revoked. A slower processor has served under half: see the method`,
    goal: SERVED_GOAL,
    atLeast: true,
  },
  {
    ...COMMON,
    operation: "handoverSecondsAt1M",
    unit: "s, from the request for that handover until the last member has copied all records",
    goal: undefined,
  },
];
