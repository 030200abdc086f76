/**
 * A rotation of four validators, each in its own process, that have the records of a million devices for a day. The
 * records are written into their databases, since signing them would take that day. One member has none, like a new
 * one, and takes over all; another hashes its health statement. Meanwhile devices behind the million enrol.
 */
import { randomBytes } from "node:crypto";
import { copyFile, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { createClient } from "../../src/base/net/client.js";
import { parseEndpoint } from "../../src/base/net/endpoint.js";
import { makeFolder } from "../../src/base/runtime/atomic-file.js";
import { retry } from "../../src/base/runtime/retry.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { openSealedKeystore } from "../../src/ca/client/device/keystore.js";
import { openDeviceStore } from "../../src/ca/client/device/store.js";
import type { Transport } from "../../src/ca/client/device/transport.js";
import { grantOf } from "../../src/ca/client/registrar/grants.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { IssuedBook } from "../../src/ca/node/issuing/issued-book.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { FLEET_POLICY } from "../../src/demo/fleet-story.js";
import { type Agent, createAgent } from "../../src/device/agent.js";
import { initDevice, loadChecks } from "../../src/device/open.js";
import { type LocalMesh, holdEpoch, until } from "../../src/local/local-mesh.js";
import { grantRegistrar } from "../../src/local/registrar.js";
import { validatorFolder } from "../../src/local/validator-folders.js";
import { startValidatorProcess } from "../../src/local/validator-process.js";
import type { OffchainFigure } from "../figure.js";
import { silent, withMesh } from "./local-mesh.js";
import { provisionFleet } from "./provisioned-devices.js";

/** The rest of a million is the batch of the devices that ask. */
const DEVICES = 999_936;
const ASKING = 64;
/** Certificates of 12 hours are renewed three times a day; every second device has both forms. */
const RENEWALS = 3;
const DAY = 86_400;
const BETWEEN_MILLISECONDS = 1_000;
/** The handover goes on for longer on a small machine, with pages of the same size. */
const WATCHED_MILLISECONDS = 180_000;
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

const issuedOf = ({ workspace }: LocalMesh, number: number): string =>
  join(validatorFolder(workspace, number), "issued");
const logOf = ({ workspace }: LocalMesh, number: number): string =>
  workspace.folder.file("logs", `validator-${number}.log`);

const transport: Transport = (endpoint, trust, credentials) =>
  createClient({ endpoint: parseEndpoint(endpoint), trust, ...(credentials && { credentials }) });

/** Registers the million, and returns agents for its last devices. */
async function register(local: LocalMesh): Promise<Agent[]> {
  const { ledger, workspace } = local;
  const registrar = await grantRegistrar(local, FLEET_POLICY.scopes, silent);
  const { grantId, scopes } = await grantOf(ledger, registrar.address, undefined);
  const policy = { ...FLEET_POLICY, scopes: [...FLEET_POLICY.scopes] };
  const data = ledger.contracts.fleets.interface.encodeFunctionData("registerFleet", [
    grantId,
    [...scopes],
    policy,
    randomBytes(32),
    0,
    DEVICES,
  ]);
  await withSender(ledger.endpoint, registrar.wallet, (sender) =>
    sender.send({ to: ledger.addresses.fleets, data, action: "register the fleet" }),
  );
  await registrar.close();
  await makeFolder(workspace.folder.file("clients"));
  const [checks, agents] = [await loadChecks(), [] as Agent[]];
  for (const [position, { privateKey, provisioning }] of (await provisionFleet(local, ASKING)).devices.entries()) {
    const path = workspace.folder.file("clients", String(position));
    await initDevice(path, workspace.passphrase, provisioning, { kind: "key", privateKey }, { cost: LIGHT_KDF });
    const store = await openDeviceStore(path);
    agents.push(
      await createAgent({
        store,
        keystore: await openSealedKeystore(store.folder, workspace.passphrase),
        transport,
        checks,
      }),
    );
  }
  return agents;
}

/** Writes 4.5 million claims and 3 million certificates. */
async function fill(folder: string, period: number): Promise<void> {
  const book = await IssuedBook.open(folder);
  const { store } = book;
  const numbers = "WITH RECURSIVE n(i) AS (SELECT CAST(?1 AS INTEGER) UNION ALL SELECT i + 1 FROM n WHERE i + 1 < ?2)";
  // Two devices have nine claims: six of the first, in both forms, and three of the second.
  const k = `i % ${RENEWALS} + CASE WHEN i % 9 BETWEEN 3 AND 5 THEN ${2 ** 31} ELSE 0 END`;
  const claim = `unhex(printf('%012x%012x%08x', i / 9 * 2 + i % 9 / 6, ${period}, ${k}) || hex(randomblob(32)))`;
  const time = `${(period - 1) * DAY} + i % ${RENEWALS} * ${DAY / RENEWALS}`;
  const certificate = `unhex(printf('%012x%010x%010x', i / ${RENEWALS}, ${time}, ${time} + ${DAY / 2}) || hex(randomblob(48)) || '01')`;
  const insert = async (sql: string, count: number): Promise<void> => {
    for (let i = 0; i < count; i += 50_000)
      await store.write(() => store.statement(`${numbers} ${sql}`).run(i, Math.min(count, i + 50_000)));
  };
  const [claims, before] = [(DEVICES * 9) / 2, book.countOf(period)];
  await insert(`INSERT INTO claims SELECT ${claim}, ${before} + i + 1 FROM n`, claims);
  await insert(`INSERT INTO certificates SELECT ${certificate} FROM n`, DEVICES * RENEWALS);
  await store.write(() => store.statement("INSERT OR REPLACE INTO periods VALUES (?, ?)").run(period, before + claims));
  await book.close();
}

/** Stops the validators, gives three of them the records, and starts all with a probe of their event loop. */
async function restartWithRecords(local: LocalMesh, period: number, pauses: string): Promise<void> {
  const { workspace, running } = local;
  await Promise.all(running.validators.splice(0).map((validator) => validator.stop()));
  await fill(issuedOf(local, 1), period);
  for (const number of [2, 3])
    await copyFile(join(issuedOf(local, 1), "issued.sqlite"), join(issuedOf(local, number), "issued.sqlite"));
  for (const number of [1, 2, 3, 4]) {
    // As after a term of a day: its certificates are requested at the next handover.
    const book = await IssuedBook.open(issuedOf(local, number));
    await book.remember({ through: (period - 1) * DAY });
    await book.close();
  }
  const probe = `--import ${new URL("loop-pauses.js", import.meta.url).href}`;
  Object.assign(process.env, { NODE_OPTIONS: probe, SWARMKEEP_BENCH_PAUSES: pauses });
  await Promise.all(
    [1, 2, 3, 4].map(async (number) => {
      const started = await startValidatorProcess({
        name: `validator ${number}`,
        dataFolder: validatorFolder(workspace, number),
        meshFile: workspace.folder.file("operator", "mesh.json"),
        passphraseFile: workspace.passphraseFile,
        logFile: logOf(local, number),
        signal: running.stop.signal,
        holdsEpoch: true,
      });
      running.validators.push(started);
    }),
  );
}

async function measureOn(local: LocalMesh): Promise<Record<string, number>> {
  const { running, ledger, workspace } = local;
  const { groupKeys, rotation } = ledger.contracts;
  const [period, pauses] = [Math.floor(Date.now() / 1000 / DAY), workspace.folder.file("pauses")];
  holdEpoch(running, true);
  await until(running, "no rotation is under way", MAXIMUM_SECONDS, async () => !(await rotation.isFrozen()));
  const agents = await register(local);
  await restartWithRecords(local, period, pauses);
  let asked = 0;
  const certify = async (): Promise<void> => {
    const agent = agents[asked++ % agents.length] as Agent;
    await retry(() => agent.enrol({ x509: false }), { milliseconds: 1000 * MAXIMUM_SECONDS, delayAfter: () => 100 });
  };
  await certify();
  const epoch = await groupKeys.epoch();
  const over = new AbortController();
  let longest = 0;
  const asking = (async () => {
    for (let last = performance.now(); !over.signal.aborted; await sleep(BETWEEN_MILLISECONDS)) {
      await certify();
      longest = Math.max(longest, performance.now() - last);
      last = performance.now();
    }
  })();
  asking.catch(() => undefined);
  try {
    const handovers = (): Promise<number[]> =>
      Promise.all(
        [1, 2, 3, 4].map(
          async (number) =>
            (await readFile(logOf(local, number), "utf8")).split("record of certificates taken over").length,
        ),
      );
    const before = await handovers();
    holdEpoch(running, false);
    await until(
      running,
      "the epoch ends",
      MAXIMUM_SECONDS,
      async () => (await rotation.isFrozen()) || (await groupKeys.epoch()) > epoch,
    );
    holdEpoch(running, true);
    await until(
      running,
      "the next committee is in office",
      MAXIMUM_SECONDS,
      async () => (await groupKeys.epoch()) > epoch,
    );
    const begun = Date.now();
    const hashing = readStatement(local, period);
    hashing.catch(() => undefined);
    await until(running, "a member has taken over the records", MAXIMUM_SECONDS, async () => {
      await sleep(1_000);
      return (
        Date.now() > begun + WATCHED_MILLISECONDS ||
        (await handovers()).some((count, i) => count > (before[i] as number))
      );
    });
    const ended = Date.now();
    await hashing;
    over.abort();
    await asking;
    const { size } = await stat(join(issuedOf(local, 4), "issued.sqlite"));
    if (size < 10e6) throw new Error(`the new member has taken over only ${size} bytes`);
    const peaks = running.validators.map(async ({ pid }) =>
      Number(/^VmHWM:\s+(\d+) kB$/m.exec(await readFile(`/proc/${pid}/status`, "utf8"))?.[1]),
    );
    const lines = (await readFile(pauses, "utf8"))
      .trim()
      .split("\n")
      .map((line) => line.split(" ").map(Number));
    return {
      validatorMegabytesAt1M: (Math.max(...(await Promise.all(peaks))) * 1024) / 1e6,
      handoverPauseSecondsAt1M: longest / 1000,
      loopPauseMillisecondsAt1M: lines.reduce(
        (most, [time = 0, pause = 0]) => (time > begun && time < ended ? Math.max(most, pause) : most),
        0,
      ),
    };
  } finally {
    over.abort();
    await Promise.allSettled(agents.map((agent) => agent.close()));
  }
}

/** Waits for the health statement of the first validator. */
async function readStatement(local: LocalMesh, period: number): Promise<void> {
  const validators = await local.validators();
  const { listening } = local.running.validators.find(({ name }) => name === "validator 1")?.ready ?? {};
  const member = validators.members.find((one) => one.endpoint === listening);
  if (member === undefined) throw new Error("the first validator is not in the committee");
  const request = { method: "GET", path: `${CA_PATH.log}?period=${period}` } as const;
  await retry(() => validators.client(member).request(request), {
    milliseconds: 1000 * MAXIMUM_SECONDS,
    delayAfter: () => 1_000,
  });
}

const measure = (): Promise<Record<string, number>> => withMesh(PARAMETERS, measureOn, 4);

export const recordsAt1M: readonly OffchainFigure[] = (
  [
    [
      "validatorMegabytesAt1M",
      "MB, the highest peak of four validators during a rotation, a health statement and up to 3 minutes of the handover, with a day's records of a million devices written into their databases (4.5 million claims, 3 million certificates); one device asks at a time, not 35 a second",
      300,
    ],
    [
      "handoverPauseSecondsAt1M",
      "s, the longest time between two certificates in that run, of which the next device waits 1 s",
      5,
    ],
    [
      "loopPauseMillisecondsAt1M",
      "ms of processor time, the longest pause of a validator's event loop in those minutes",
      100,
    ],
  ] as const
).map(([operation, unit, goal]) => ({
  operation,
  unit,
  goal,
  measure,
  isUnmeasured: true,
  best: undefined,
  source: undefined,
}));
