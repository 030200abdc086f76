/**
 * Benchmarks four validator processes that store a day's records for a million devices. The records are inserted
 * directly, since signing them would take a day. One percent of the devices is revoked, and the committee rotates. One
 * member starts without records and must copy them all; another hashes its health statement. Meanwhile devices enrol by
 * EST, and agents with the highest indexes, whose claims are copied last, request certificates.
 */
import { readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { retry } from "../../src/base/runtime/retry.js";
import { SNAPSHOT_PATH, decodeSnapshotHeader } from "../../src/ledger/snapshot.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import type { Agent } from "../../src/device/agent.js";
import { provideIssuer } from "../../src/local/local-issuer.js";
import { type LocalMesh, holdEpoch, until } from "../../src/local/local-mesh.js";
import type { OffchainFigure } from "../figure.js";
import { median, seconds } from "../ratio.js";
import { installAgent } from "./agents.js";
import { type Failures, addressOf, estPort, estRequestsOf, followingRetryAfter } from "./est-requests.js";
import { silent, withMesh } from "./local-mesh.js";
import { provisionFleet } from "./provisioned-devices.js";
import {
  REVOKED_EVERY,
  explorerFigures,
  fetched,
  onePercentOf,
  peakMegabytes,
  revokeOnePercent,
} from "./revoked-million.js";
import { scatteredDevices } from "./scattered-devices.js";
import {
  STORED_POLICY,
  issuedOf,
  recordCertificates,
  startValidators,
  stopValidators,
  storeDay,
} from "./stored-records.js";

/** Together with the batch of `ASKING` devices, this makes a million. */
const DEVICES = 999_936;
const ASKING = 64;
const DAY = 86_400;
const BETWEEN_MILLISECONDS = 500;
/** The handover goes on for longer, with pages of the same size. */
const WATCHED_MILLISECONDS = 120_000;
/** The request load during the rotation. The real 35 renewals a second would overload two cores (docs/design/capacity.md). */
const LOAD = { perSecond: 10, seconds: 150 } as const;
const MAXIMUM_SECONDS = 1_800;
const PARAMETERS = {
  epochSeconds: 60,
  probationHeads: 1,
  phaseSeconds: 60,
  probationSeconds: 600,
  headSeconds: 60,
  headLifetimeSeconds: 600,
  certificatePeriodSeconds: DAY,
};

type Enrol = () => Promise<void>;

/** Registers the million, and returns requests by EST of devices that will not be revoked. */
async function registerMillion(local: LocalMesh, requests: number): Promise<Enrol[]> {
  const devices = await scatteredDevices(local, Math.ceil(1.02 * requests), { count: DEVICES, policy: STORED_POLICY });
  const good = devices.filter(({ provisioning }) => provisioning.index % REVOKED_EVERY !== 0).slice(0, requests);
  const port = estPort(local);
  return (await estRequestsOf(local, good)).map((ask) => () => ask(port));
}

/** Registers the last devices of the million, and returns their agents. */
async function registerAsking(local: LocalMesh): Promise<Agent[]> {
  const asking = await provisionFleet(local, ASKING);
  await asking.registrar.close();
  const agents: Agent[] = [];
  for (const [i, device] of asking.devices.entries())
    agents.push(await (await installAgent(local, device, addressOf(i)))());
  return agents;
}

/** Stops the validators, gives three of them the records, and starts all with a probe of their event loop. */
async function restartWithRecords(local: LocalMesh, devices: number, period: number, pauses: string): Promise<void> {
  await stopValidators(local);
  await storeDay(local, devices, period);
  await recordCertificates(local, onePercentOf(DEVICES), period);
  const probe = `--import ${new URL("loop-pauses.js", import.meta.url).href}`;
  const { NODE_OPTIONS = "" } = process.env;
  Object.assign(process.env, { NODE_OPTIONS: `${NODE_OPTIONS} ${probe}`, SWARMKEEP_BENCH_PAUSES: pauses });
  await startValidators(local);
  Object.assign(process.env, { NODE_OPTIONS });
}

const note = (text: string): void => console.error(`${Date.now()} ${text}`);

const peaksOf = ({ running }: LocalMesh): Promise<number[]> =>
  Promise.all(running.validators.map(({ pid }) => peakMegabytes(pid)));

/** Runs one committee rotation. */
async function rotate({ running, ledger }: LocalMesh): Promise<void> {
  const { groupKeys, rotation } = ledger.contracts;
  const epoch = await groupKeys.epoch();
  const isNext = async (): Promise<boolean> => (await groupKeys.epoch()) > epoch;
  holdEpoch(running, false);
  await until(running, "the epoch ends", MAXIMUM_SECONDS, async () => (await rotation.isFrozen()) || isNext());
  holdEpoch(running, true);
  await until(running, "the next committee is in office", MAXIMUM_SECONDS, isNext);
}

/** Runs `work` while one device after the other asks. Returns the longest time between two certificates in seconds. */
async function longestGap(certify: () => Promise<void>, work: () => Promise<void>): Promise<number> {
  let [longest, isOver] = [0, false];
  const ask = async (): Promise<void> => {
    for (let last = performance.now(); ; await sleep(BETWEEN_MILLISECONDS)) {
      await certify();
      const gap = performance.now() - last;
      if (gap > longest) note(`${gap.toFixed(0)} ms between two certificates`);
      [longest, last] = [Math.max(longest, gap), performance.now()];
      if (isOver) return;
    }
  };
  await Promise.all([ask(), work().finally(() => (isOver = true))]);
  return longest / 1000;
}

/**
 * Sends the requests at a fixed rate, however long earlier ones take. Returns the longest wait in seconds.
 * @throws the error of a request that gets no certificate
 */
async function longestWait(requests: readonly Enrol[]): Promise<number> {
  const [signal, failures]: [AbortSignal, Failures] = [AbortSignal.timeout(1000 * MAXIMUM_SECONDS), new Map()];
  const waits = await Promise.all(
    requests.map(async (enrol, i) => {
      await sleep((1000 * i) / LOAD.perSecond);
      return seconds(() => followingRetryAfter(enrol, signal, failures));
    }),
  );
  const failed = JSON.stringify(Object.fromEntries(failures));
  note(
    `${waits.length} certificates by EST, after ${median(waits).toFixed(2)} s in the median; failed attempts: ${failed}`,
  );
  return Math.max(...waits);
}

/** Returns the longest pause since a time, in milliseconds. */
async function longestPause(path: string, since: number): Promise<number> {
  const lines = (await readFile(path, "utf8")).trim().split("\n");
  const pauses = lines.map((line) => line.split(" ").map(Number) as [number, number]).filter(([time]) => time > since);
  const longest = pauses.toSorted(([, a], [, b]) => b - a).slice(0, 20);
  for (const [time, pause] of longest) console.error(`${time} pause of ${pause.toFixed(0)} ms`);
  return longest[0]?.[1] ?? 0;
}

async function measureOn(local: LocalMesh, devices: number): Promise<Record<string, number>> {
  const { running, ledger, workspace } = local;
  const [period, pauses] = [Math.floor(Date.now() / 1000 / DAY), workspace.folder.file("pauses")];
  holdEpoch(running, true);
  await until(
    running,
    "no rotation is under way",
    MAXIMUM_SECONDS,
    async () => !(await ledger.contracts.rotation.isFrozen()),
  );
  await provideIssuer(local, silent);
  const requests = await registerMillion(local, Math.ceil((LOAD.perSecond * LOAD.seconds * devices) / DEVICES));
  const agents = await registerAsking(local);
  note("the devices are registered");
  await restartWithRecords(local, devices, period, pauses);
  let asked = 0;
  const certifyNext = async (): Promise<void> => {
    const agent = agents[asked++ % agents.length] as Agent;
    await retry(() => agent.enrol({ x509: true }), { milliseconds: 1000 * MAXIMUM_SECONDS, delayAfter: () => 100 });
  };
  try {
    await certifyNext();
    note("the validators issue certificates");
    note(`peaks in MB: ${await peaksOf(local)}`);
    const serving = Date.now();
    const { last, figures } = await revokeOnePercent(local, DEVICES, period);
    const revokedIn = await ledger.endpoint.provider.getBlockNumber();
    note(`the lists are signed: ${JSON.stringify(figures)}`);
    note(`peaks in MB: ${await peaksOf(local)}`);
    await certifyNext();
    const handOver = async (): Promise<void> => {
      await rotate(local);
      note("the next committee is in office");
      const watched = sleep((WATCHED_MILLISECONDS * devices) / DEVICES);
      await fetched(local, `${CA_PATH.log}?period=${period}`);
      note("the health statement is signed");
      await fetched(local, `${CA_PATH.logEntries}?period=${period}&count=${4 * devices}&offset=${3 * devices}`);
      note("its digests were read");
      await watched;
    };
    const [handoverPauseSecondsAt1M, estWaitSecondsAt1M] = await Promise.all([
      longestGap(certifyNext, handOver),
      longestWait(requests),
    ]);
    const { size } = await stat(join(issuedOf(local, 4), "issued.sqlite"));
    if (size < 10 * devices) throw new Error(`the new member has taken over only ${size} bytes`);
    note(`the new member has ${size} bytes of records`);
    const explorer = await explorerFigures(local, last);
    if (devices === DEVICES)
      await fetched(local, SNAPSHOT_PATH.header, (header) => decodeSnapshotHeader(header).block >= revokedIn);
    return {
      validatorMegabytesAt1M: Math.max(...(await peaksOf(local))),
      handoverPauseSecondsAt1M,
      estWaitSecondsAt1M,
      loopPauseMillisecondsAt1M: await longestPause(pauses, serving),
      ...figures,
      ...explorer,
    };
  } finally {
    await Promise.allSettled(agents.map((agent) => agent.close()));
  }
}

/** @param devices those with records, an even number; fewer for a trial */
const measure = (devices = DEVICES): Promise<Record<string, number>> =>
  withMesh(PARAMETERS, (local) => measureOn(local, devices), 4);

const ROWS: readonly (readonly [operation: string, unit: string, goal?: number])[] = [
  [
    "validatorMegabytesAt1M",
    "MB, the highest peak of four validators with a day's records of a million devices (4.5 million claims and 3 million certificates of 12 hours, written into their databases), during the revocation of 1 %, a rotation, a health statement, a snapshot and at least 2 minutes of the handover; from the rotation on, 10 devices a second ask by EST for 150 s and up to 2 by the agent, which is less than such a fleet needs",
    300,
  ],
  [
    "handoverPauseSecondsAt1M",
    "s, the longest time between two certificates of both forms during that rotation and handover, of which the next device waits 0.5 s",
    5,
  ],
  [
    "estWaitSecondsAt1M",
    "s, the longest time in which one of those EST devices got its certificate, following Retry-After",
  ],
  [
    "loopPauseMillisecondsAt1M",
    "ms of its thread's processor time, the longest pause of a validator's event loop in the scenario of `validatorMegabytesAt1M`, from its first certificate on",
    100,
  ],
  [
    "proofSeconds1M1pct",
    "s, in the scenario of `validatorMegabytesAt1M`, from the last of 10,000 revocations to a compact proof that shows it",
  ],
  ["crlSeconds1M1pct", `s to a signed CRL that has it, with a quota of ${STORED_POLICY.quota}`],
  ["crlTwinSeconds1M1pct", "s to the P-256 twin of that CRL"],
  ["bundleBytes1M1pct", "bytes of the trust bundle of those four validators"],
  [
    "explorerMilliseconds1M1pct",
    "ms of processor time, the slowest first answer of that mesh's explorer, of 12 about devices and revocations",
  ],
  ["explorerMegabytes1M1pct", "MB resident at most, that explorer, without a registrar's inventory"],
];

export const recordsAt1M: readonly OffchainFigure[] = ROWS.map(([operation, unit, goal]) => ({
  operation,
  unit,
  goal,
  measure,
  best: undefined,
  source: undefined,
}));
