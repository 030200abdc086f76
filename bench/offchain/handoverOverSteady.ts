/**
 * Benchmarks the service of four validator processes before and during a handover of a day's records. Devices arrive
 * at the rate of a million agents, however long earlier ones take. One percent of the fleet is revoked, and one member
 * starts without records, as a new one does.
 */
import { readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { makeFolder, readIfPresent } from "../../src/base/runtime/atomic-file.js";
import { inParallel } from "../../src/base/runtime/in-parallel.js";
import { retry } from "../../src/base/runtime/retry.js";
import { IssuedStore } from "../../src/ca/node/issuing/issued-store.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { approve } from "../../src/committee/node/signing/approvals.js";
import { type LocalMesh, patiently, until } from "../../src/local/local-mesh.js";
import { validatorFolder } from "../../src/local/validator-folders.js";
import { HANDOVER } from "../../src/operator/proposals/kinds/handover.js";
import type { OffchainFigure } from "../figure.js";
import { median } from "../ratio.js";
import { type Failures, estPort, estRequestsOf, followingRetryAfter } from "./est-requests.js";
import { withMesh } from "./local-mesh.js";
import { processorTime } from "./processor-time.js";
import { REVOKED_EVERY, onePercentOf, peakMegabytes, revokeAll } from "./revoked-million.js";
import { scatteredDevices } from "./scattered-devices.js";
import {
  STORED_POLICY,
  issuedOf,
  logOf,
  recordCertificates,
  startValidators,
  stopValidators,
  storeDay,
} from "./stored-records.js";

const DEVICES = 1_000_000;
const VALIDATORS = [1, 2, 3, 4];
const DAY = 86_400;
const PER_SECOND = 19;
const GOAL = 0.95;
/** A device counts as served if it has its certificate this long after its arrival. */
const SERVED_MILLISECONDS = 5_000;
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
/** A member logs this when it has copied all three tables. */
const COPIED = "record of certificates taken over";
const LONGEST_LOG_BYTES = 64 << 20;

type Enrol = () => Promise<void>;

const note = (text: string): void => console.error(`${new Date().toISOString()} ${text}`);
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

/** Has the operators approve the end of the epoch, and returns a function that submits it. */
async function approveHandover(local: LocalMesh): Promise<() => Promise<unknown>> {
  const { ledger, workspace, operator, running } = local;
  await until(running, "the probation is over", 600, async () => !(await ledger.contracts.groupKeys.inProbation()));
  const proposal = await HANDOVER.propose(ledger, { lifetime: "1d" }, (path) => readFile(path, "utf8"));
  for (const number of VALIDATORS) {
    const approvals = join(validatorFolder(workspace, number), "approvals");
    await makeFolder(approvals);
    await approve(approvals, HANDOVER.digest(proposal), HANDOVER.proposed(proposal).request);
  }
  return () =>
    patiently(async () => {
      const validators = await local.validators();
      return withSender(ledger.endpoint, operator.wallet, (sender) =>
        HANDOVER.submit(ledger, validators, sender, proposal),
      );
    });
}

/** Returns whether a member's log reports the end of its copy. The load's warnings rotate the log every few minutes. */
async function hasLoggedCopy(local: LocalMesh, number: number): Promise<boolean> {
  for (const path of [logOf(local, number), `${logOf(local, number)}.1`]) {
    const log = await readIfPresent(path, LONGEST_LOG_BYTES);
    if (log !== undefined && Buffer.from(log).includes(COPIED)) return true;
  }
  return false;
}

/** Resolves when all members have copied the previous committee's records. Prints how old their CRLs became. */
async function untilCopied(local: LocalMesh, maximumSeconds: number): Promise<void> {
  let oldest = 0;
  const copying = new Set(VALIDATORS);
  await until(local.running, "all members have copied the records", maximumSeconds, async () => {
    await sleep(1_000);
    for (const number of VALIDATORS) {
      const { mtimeMs } = await stat(join(validatorFolder(local.workspace, number), "crl.der"));
      oldest = Math.max(oldest, (Date.now() - mtimeMs) / 1000);
    }
    for (const number of copying) {
      if (!(await hasLoggedCopy(local, number))) continue;
      copying.delete(number);
      note(`validator ${number} has copied the records`);
    }
    return copying.size === 0;
  });
  note(`the longest time without a new CRL at a validator: ${oldest.toFixed(0)} s`);
}

/** Devices that arrive at a fixed rate from now on. */
class Arrivals {
  readonly failures: Failures = new Map();
  /** For each device that has arrived, the milliseconds until its certificate; Infinity if it was not served. */
  readonly #waits: Promise<number>[] = [];
  #isOver = false;

  constructor(requests: readonly Enrol[]) {
    void this.#send(requests);
  }

  /** Returns a function that gives the waits of the devices that arrived while `work` ran. */
  async during(work: () => Promise<unknown>): Promise<() => Promise<number[]>> {
    const first = this.#waits.length;
    await work();
    const waits = this.#waits.slice(first);
    return () => Promise.all(waits);
  }

  stop(): void {
    this.#isOver = true;
  }

  async #send(requests: readonly Enrol[]): Promise<void> {
    const begun = performance.now();
    for (const [i, enrol] of requests.entries()) {
      const due = begun + (1000 * i) / PER_SECOND;
      if (due > performance.now()) await sleep(due - performance.now());
      if (this.#isOver) return;
      const waited = followingRetryAfter(enrol, AbortSignal.timeout(SERVED_MILLISECONDS), this.failures).then(
        () => performance.now() - due,
        () => Infinity,
      );
      this.#waits.push(waited.then((wait) => (wait <= SERVED_MILLISECONDS ? wait : Infinity)));
      if (this.#waits.length % (60 * PER_SECOND) === 0) void this.#noteMinute();
    }
  }

  async #noteMinute(): Promise<void> {
    const waits = await Promise.all(this.#waits.slice(-60 * PER_SECOND));
    note(`the last minute: ${servedShare(waits).toFixed(3)} served, ${median(waits).toFixed(0)} ms in the median`);
  }
}

const servedShare = (waits: readonly number[]): number => waits.filter(Number.isFinite).length / waits.length;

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
    note(`failed attempts so far, by status: ${JSON.stringify(Object.fromEntries(arrivals.failures))}`);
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

  const arrivals = new Arrivals(requests);
  try {
    await sleep(1000 * warmUp);
    const before = await phase("the steady load", local, arrivals, () => sleep(1000 * steady));
    const servedBefore = await before.served();
    if (servedBefore < GOAL) throw new RangeError("the steady load alone overloads the mesh: use a quiet machine");
    if (currentPeriod() !== period) throw new RangeError("the stored claims expired at midnight UTC: measure again");
    const during = await phase("the handover", local, arrivals, () =>
      Promise.all([requestHandover(), untilCopied(local, longest)]),
    );
    arrivals.stop();
    const servedDuring = await during.served();
    const peaks = await Promise.all(local.running.validators.map(({ pid }) => peakMegabytes(pid)));
    note(`the highest peak of a validator's memory: ${Math.max(...peaks).toFixed(0)} MB`);
    return { handoverOverSteady: servedDuring / servedBefore, handoverSecondsAt1M: during.seconds };
  } finally {
    arrivals.stop();
  }
}

/** @param devices those with records, an even number; fewer for a trial */
const measure = (devices = DEVICES): Promise<Record<string, number>> =>
  withMesh(PARAMETERS, (local) => measureOn(local, devices), VALIDATORS.length);

const COMMON = { measure, best: undefined, source: undefined };

export const handoverOverSteady: readonly OffchainFigure[] = [
  {
    ...COMMON,
    operation: "handoverOverSteady",
    unit: `devices served during a handover, for each one served in the same time before it: ${PER_SECOND} a second ask by EST, and count if they have a certificate within ${SERVED_MILLISECONDS / 1000} s; 4 validators with a day's records of a million devices, 1 % revoked. A slower processor has served under half: see the method`,
    goal: GOAL,
    atLeast: true,
  },
  {
    ...COMMON,
    operation: "handoverSecondsAt1M",
    unit: "s, from the request for that handover until the last member has copied all records",
    goal: undefined,
  },
];
