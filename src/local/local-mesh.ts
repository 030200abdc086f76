/** A complete mesh on this machine: a chain, a root CA, contracts and validators. Completed steps are skipped. */
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { certifyGroupKeys } from "../operator/mesh/certification.js";
import { fundFromNode } from "../committee/client/dev-account.js";
import { foundMesh } from "../operator/mesh/founding.js";
import { type GenesisMember } from "../operator/mesh/genesis.js";
import {
  type MeshLedger,
  VALIDATOR_STATES,
  openMeshLedger,
  withSender,
  blockTime,
} from "../committee/client/ledger.js";
import { type OperatorFolder, createOperatorFolder, openOperatorFolder } from "../operator/mesh/operator-folder.js";
import { LOCAL_PARAMETERS, type MeshParameters } from "../committee/client/parameters.js";
import { type Validators, openValidators } from "../ca/client/swarm-signature.js";
import type { DeployModule } from "../committee/client/module-deployer.js";
import { expectAnvil } from "../ledger/anvil-program.js";
import { Endpoint } from "../ledger/endpoint.js";
import { startLocalNode } from "../ledger/local-node.js";
import { newestCeremony } from "../ledger/newest-ceremony.js";
import { makeFolder, readIfPresent } from "../base/runtime/atomic-file.js";
import { hasDataFolder } from "../base/runtime/data-folder.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { type MeshFile, fingerprintOf } from "../base/runtime/mesh-file.js";
import { LIGHT_KDF } from "../base/runtime/sealed-file.js";
import { retry } from "../base/runtime/retry.js";
import { SETTINGS_FILE, readAccount } from "../daemon/settings.js";
import { documentHolders } from "../operator/issuer/document-holders.js";
import { PATH, decodeStatus } from "../committee/core/api.js";
import type { AcmeSettings } from "../acme/node/settings.js";
import type { Progress } from "../terminal/progress.js";
import { chainClock } from "./chain-time.js";
import { quorumOf } from "../base/statements/quorum.js";
import { Absences } from "./absences.js";
import { approveOwnRepair } from "./local-repairs.js";
import { type RunningValidators, startLocalValidator } from "./local-validators.js";
import { startKeptChain } from "./chain/kept-chain.js";
import type { DaemonProcess, ExplorerProcess } from "./daemon-process.js";
import { type RunningChain, attachNode } from "./development-node.js";
import { startGethNode } from "./geth/geth-node.js";
import { awaitLostRevocations, expectFinalBlocks } from "./lost-blocks.js";
import { deadlinesOfRoots, obstacleAt, obstacleOfKeys, obstacleOfRefusal } from "./obstacle.js";
import {
  gatewayFolder,
  initialiseAll,
  validatorFolder,
  validatorName,
  validatorsElsewhere,
} from "./validator-folders.js";
import { type ValidatorProcess, startValidatorProcess } from "./validator-process.js";
import { type Workspace, seatsOf } from "./workspace.js";

const ETHER = 10n ** 18n;
/** Parameters with a committee term that is short enough to show two handovers. */
export const ROTATING: Partial<MeshParameters> = { epochSeconds: 20, probationHeads: 1 };
/** How long startup waits for the user to reapply the holds that the chain has lost. */
const HOLD_SECONDS = 3_600;
const PHASES = ["waiting", "collecting receiving keys", "dealing", "complaining", "acknowledging", "done"] as const;

/** The running processes and open resources, tracked so that they can be stopped in order even after an error. */
export interface Running extends RunningValidators {
  node: RunningChain | undefined;
  explorer?: ExplorerProcess | undefined;
  /** A validator on a gateway of the fleet, in addition to the founding ones. */
  gateway?: ValidatorProcess | undefined;
  /** A custodian in addition to the validators. */
  custodian?: DaemonProcess | undefined;
  closers: (() => Promise<void> | void)[];
}

export function nothingRunning(): Running {
  return { node: undefined, validators: [], absences: new Absences(), closers: [], stop: new AbortController() };
}

export interface LocalMesh {
  readonly workspace: Workspace;
  readonly operator: OperatorFolder;
  readonly mesh: MeshFile;
  readonly ledger: MeshLedger;
  /**
   * Returns connections to the committee in office. They are opened on first use, since the committee list is signed
   * only shortly after the committee takes office.
   */
  validators(): Promise<Validators>;
  readonly running: Running;
  /** Numbers of the founding validators that have moved to other machines. */
  readonly elsewhere: readonly number[];
  /** Why the mesh could not issue certificates when it started, and how to fix that. */
  readonly obstacle?: string | undefined;
}

/** Tells the validators to postpone committee rotation, or to resume it. */
export function holdEpoch(running: Running, holdsEpoch: boolean): void {
  running.holdsEpoch = holdsEpoch;
  for (const validator of [...running.validators, running.gateway]) validator?.send({ holdsEpoch });
}

export async function startGateway(workspace: Workspace, running: Running): Promise<void> {
  running.gateway = await startValidatorProcess({
    name: "the gateway's validator",
    dataFolder: gatewayFolder(workspace),
    meshFile: workspace.folder.file("operator", "mesh.json"),
    passphraseFile: workspace.passphraseFile,
    logFile: workspace.folder.file("logs", "gateway.log"),
    signal: running.stop.signal,
    holdsEpoch: running.holdsEpoch,
    onShareRequest: (request) => void approveOwnRepair(workspace, gatewayFolder(workspace), request),
  });
}

/**
 * Returns whether an earlier start set up the gateway's validator: it may be in the committee, which needs it like any
 * other member.
 */
async function hasGateway(workspace: Workspace, { contracts }: MeshLedger): Promise<boolean> {
  const path = gatewayFolder(workspace);
  // The settings file is written last, so its absence means that the setup is incomplete.
  if ((await readIfPresent(join(path, SETTINGS_FILE))) === undefined) return false;
  const { address } = await readAccount(path, workspace.passphrase);
  return (await contracts.registry.validator(address)).state > 0n;
}

export interface LocalMeshOptions {
  /** Differences from the parameters of local chains. */
  readonly parameters?: Partial<MeshParameters>;
  /** The lifetime of a new root, in seconds. */
  readonly rootLifetime?: number | undefined;
  readonly deployModule?: DeployModule | undefined;
  /** Called when the validators run, while they generate the group keys. */
  readonly afterStart?: () => Promise<unknown>;
  /** Called when the group keys exist, while the committee prepares to sign. */
  readonly afterKeys?: (local: LocalMesh) => Promise<unknown>;
  /** Pins of clients whose keys the validators take into custody. */
  readonly customers?: readonly string[];
  /** Settings of the validators for ACME. */
  readonly acme?: AcmeSettings;
  /** DNS name of this machine, for the certificates of the validators and the URLs of ACME. */
  readonly name?: string;
  /** Whether the validators may continue on a chain that has lost final blocks. */
  readonly acceptsLostBlocks?: boolean;
  /** Whether a mesh that was founded earlier starts without up to f of its validators. */
  readonly toleratesFaults?: boolean;
}

export async function bringUp(
  workspace: Workspace,
  running: Running,
  progress: Progress,
  {
    parameters,
    rootLifetime,
    deployModule,
    afterStart = async () => undefined,
    afterKeys = async () => undefined,
    customers,
    acme,
    name,
    acceptsLostBlocks = false,
    toleratesFaults = false,
  }: LocalMeshOptions = {},
): Promise<LocalMesh> {
  const { folder } = workspace;
  await makeFolder(folder.file("logs"));

  const node = await progress.step("chain", async () => {
    const started = await startChain(workspace, progress);
    running.node = started;
    const kept = workspace.persist ? "state is kept" : "state is lost on exit";
    const detail = `${started.kind} on ${started.url}, a block a second`;
    return { detail: workspace.rpc === undefined ? `${detail}; ${kept}` : detail, value: started };
  });

  const operator = await progress.step("root CA", async () => {
    const path = folder.file("operator");
    const exists = await hasDataFolder(path);
    const opened = exists
      ? await openOperatorFolder(path, workspace.passphrase)
      : await createOperatorFolder(path, workspace.passphrase, {
          rootName: "Local root CA",
          rootLifetime,
          parameters: { ...LOCAL_PARAMETERS, ...parameters, committeeSize: seatsOf(workspace) },
          now: Math.floor(Date.now() / 1000),
          cost: LIGHT_KDF,
        });
    running.closers.push(() => opened.close());
    const fingerprint = bytesToHex(fingerprintOf(opened.root.certificate)).slice(0, 16);
    const what = exists ? "as before" : "P-256, self-signed X.509";
    return { detail: `${what}, SHA-256 ${fingerprint}...`, value: opened };
  });

  if (toleratesFaults && (await readIfPresent(operator.folder.file("mesh.json"))) !== undefined)
    running.absences = new Absences(quorumOf(seatsOf(workspace)).f, progress.say);
  const elsewhere = await validatorsElsewhere(workspace);
  const members = await initialiseAll(
    workspace,
    elsewhere,
    { ...acme, ...(customers && { customers }), name },
    running.absences,
    progress,
  );
  const mesh = await found(node, operator, [...members.values()], deployModule, progress);
  const ledger = await openMeshLedger(mesh);
  running.closers.push(() => ledger.close());

  const folders = [...members.keys()].map((number) => validatorFolder(workspace, number));
  await expectFinalBlocks(
    ledger.endpoint,
    [...folders, gatewayFolder(workspace), folder.file("custodian")],
    acceptsLostBlocks,
  );
  await startAll(workspace, running, ledger, members, progress);
  await together(afterStart(), generateKeys(running, ledger, elsewhere, progress));
  const clients = new Map<bigint, Promise<Validators>>();
  const validators = async (): Promise<Validators> => {
    const epoch = await ledger.contracts.groupKeys.epoch();
    const known = clients.get(epoch) ?? openWhenReady(running, ledger, epoch);
    clients.set(epoch, known);
    return known;
  };
  running.closers.push(async () => {
    for (const opened of clients.values()) (await opened.catch(() => undefined))?.close();
  });
  const local = { workspace, operator, mesh, ledger, validators, running, elsewhere };
  const [obstacle] = await together(untilSigning(local, name === undefined ? [] : [name], progress), afterKeys(local));
  return { ...local, obstacle };
}

/**
 * Has the group keys certified, and waits until the committee signs.
 * @param shared DNS names that all validators have in their certificates
 * @returns the obstacle, if there is one
 */
async function untilSigning(
  local: LocalMesh,
  shared: readonly string[],
  progress: Progress,
): Promise<string | undefined> {
  const { workspace, operator, ledger, running, elsewhere } = local;
  let obstacle = workspace.continues
    ? ((await obstacleOfKeys(ledger)) ??
      obstacleAt(Math.floor(Date.now() / 1000), await blockTime(ledger.endpoint), await deadlinesOfRoots(operator)))
    : undefined;
  if (obstacle !== undefined) progress.say(`warning: ${obstacle}`);
  else if (workspace.continues) {
    await awaitLostRevocations(
      () => running.validators.filter((one) => !running.absences.names.has(one.name)),
      (what, check) => until(running, what, HOLD_SECONDS, check),
      progress,
    );
  }
  // Skip this if validators run on other machines: the local chain has to start whether or not they answer.
  if (elsewhere.length === 0 && obstacle === undefined) {
    try {
      await certify(local, shared, progress);
    } catch (error) {
      obstacle = `the group keys need \`swarmkeep mesh certify\`: ${obstacleOfRefusal(error)}`;
      progress.say(`warning: ${obstacle}`);
    }
  }
  return obstacle;
}

async function startChain(
  { folder, chainPort: port, persist, node, rpc }: Workspace,
  { say }: Progress,
): Promise<RunningChain> {
  if (rpc !== undefined) return attachNode(rpc.url, say);
  if (node === "geth") return startGethNode({ folder: folder.file("geth"), port, clock: chainClock(say) });
  if (!persist) return startLocalNode({ port, eager: true });
  await expectAnvil();
  return startKeptChain({ folder: folder.path, port, clock: chainClock(say) });
}

async function found(
  node: RunningChain,
  operator: OperatorFolder,
  members: readonly GenesisMember[],
  deployModule: DeployModule | undefined,
  progress: Progress,
): Promise<MeshFile> {
  return progress.step("contracts", async () => {
    if ((await readIfPresent(operator.folder.file("mesh.json"))) !== undefined) {
      const mesh = await operator.meshFile();
      if (deployModule !== undefined)
        progress.say("  The Ignition module runs only for a new mesh: restart the node to deploy it.");
      return { detail: `as before, mesh ${bytesToHex(mesh.meshId).slice(0, 8)}`, value: mesh };
    }
    const chainId = await Endpoint.chainIdAt(node.url);
    const endpoint = new Endpoint({ url: node.url, chainId });
    try {
      await fundFromNode(endpoint, [operator.address, ...members.map(({ account }) => account)], 100n * ETHER);
    } finally {
      endpoint.close();
    }
    const { mesh } = await foundMesh(operator, {
      rpc: [node.url],
      chainId,
      ownNode: true,
      members,
      registrars: [],
      confirmations: 1,
      hasAmpleFunds: true,
      deployModule,
    });
    const id = bytesToHex(mesh.meshId).slice(0, 8);
    return { detail: `deployed; genesis of mesh ${id} signed by the root and accepted`, value: mesh };
  });
}

async function startAll(
  workspace: Workspace,
  running: Running,
  ledger: MeshLedger,
  numbered: ReadonlyMap<number, GenesisMember>,
  progress: Progress,
): Promise<void> {
  const { contracts } = ledger;
  await progress.step("processes", async () => {
    const gateway = (await hasGateway(workspace, ledger)) ? [startGateway(workspace, running)] : [];
    // Wait for all starts, so that every running process is known and can be stopped.
    const starts = await Promise.allSettled([
      ...gateway,
      ...[...numbered.keys()].map((number) =>
        startLocalValidator(workspace, running, number).catch((error: unknown) =>
          running.absences.tolerate(validatorName(number), error),
        ),
      ),
    ]);
    const failed = starts.find((start) => start.status === "rejected");
    if (failed !== undefined) throw failed.reason;
    const members = [...numbered].flatMap(([number, member]) =>
      running.absences.names.has(validatorName(number)) ? [] : member,
    );
    let leaving = 0;
    await until(running, "all validators are in the registry", 60, async () => {
      const entries = await Promise.all(members.map(({ account }) => contracts.registry.validator(account)));
      const states = entries.map(({ state }) => VALIDATOR_STATES[Number(state)]);
      leaving = states.filter((state) => state === "exiting" || state === "exited").length;
      return states.filter((state) => state === "active").length + leaving === members.length;
    });
    const left = leaving === 0 ? "" : `; ${leaving} of them ${leaving === 1 ? "leaves" : "leave"} the mesh`;
    const how = running.host === undefined ? "as separate processes" : "in one process";
    const who =
      members.length === 1 ? "1 validator runs as a separate process" : `${members.length} validators run ${how}`;
    return { detail: `${who}, with a stake on the chain${left}`, value: undefined };
  });
}

async function generateKeys(
  running: Running,
  { contracts }: MeshLedger,
  elsewhere: readonly number[],
  progress: Progress,
): Promise<void> {
  await progress.step("group keys", async () => {
    const before = await contracts.groupKeys.generation();
    await until(
      running,
      "the validators generated the group keys",
      180,
      async () => (await contracts.groupKeys.generation()) > 0n,
      async () => {
        const newest = await newestCeremony(contracts.ceremony);
        if (newest === undefined) return "no ceremony has begun";
        const { phase, attempt } = newest.status;
        return `ceremony ${newest.number}, attempt ${attempt}: ${PHASES[Number(phase)] ?? "unknown"}`;
      },
    );
    const { generation, epoch } = await contracts.groupKeys.office();
    const place = before > 0n ? ` (generation ${generation}, epoch ${epoch})` : "";
    const how = before > 0n ? "as before" : "generated jointly";
    const shares = elsewhere.length === 0 ? "has all shares" : "once had all shares, and still has the root key";
    return { detail: `BLS12-381 and Ed25519, ${how}${place}; this machine ${shares}`, value: undefined };
  });
}

async function certify(
  { operator, ledger, validators }: Pick<LocalMesh, "operator" | "ledger" | "validators">,
  shared: readonly string[],
  progress: Progress,
): Promise<void> {
  await progress.step("certified", async () => {
    const { certificate, receipt } = await withSender(ledger.endpoint, operator.wallet, (sender) =>
      certifyGroupKeys(ledger, operator.root, sender, { shared }),
    );
    await validators();
    const what = receipt === undefined ? "as before" : "the root certifies the group keys";
    return { detail: `${what}: X.509, ${certificate.length} bytes, on the ledger`, value: undefined };
  });
}

/**
 * Connects to the committee once it serves a complete trust bundle. Validators first have to read the cross-certificate
 * from the ledger, and sign the committee list.
 */
async function openWhenReady(running: Running, ledger: MeshLedger, epoch: bigint): Promise<Validators> {
  let found: Validators | undefined;
  let last: unknown;
  await until(
    running,
    "the committee signed its list",
    60,
    async () => {
      found = await openValidators(ledger).catch((error: unknown) => {
        last = error;
        return undefined;
      });
      return (found?.trust.committee?.epoch ?? -1) >= Number(epoch);
    },
    async () => (last instanceof Error ? last.message : "no response yet"),
  );
  return found as Validators;
}

/**
 * Waits until the members have read the newest block, since a client may request a certificate immediately afterwards.
 */
export async function untilRead({ ledger, running }: Pick<LocalMesh, "ledger" | "running">): Promise<void> {
  const block = await ledger.endpoint.provider.getBlockNumber();
  const members = await documentHolders(ledger, "committee");
  await until(running, "the validators read the newest block", 60, async () => {
    const answers = await Promise.allSettled(members.map((member) => member.request(PATH.status)));
    return answers.every((one) => one.status === "rejected" || decodeStatus(one.value).finalisedBlock >= block);
  });
}

/**
 * Like `Promise.all` for two values, but waits for both even if one fails. The other may be starting a process, which
 * has to be registered before everything is stopped.
 */
export async function together<A, B>(first: Promise<A> | A, second: Promise<B>): Promise<[A, B]> {
  const outcomes = await Promise.allSettled([first, second]);
  const failed = outcomes.find(({ status }) => status === "rejected");
  if (failed?.status === "rejected") throw failed.reason;
  return Promise.all([first, second]);
}

/**
 * Repeats `check` until it returns true, while all required processes run.
 * @param state returns the progress for the message of a timeout
 * @throws SwarmkeepError `too-slow`, or the reason why a process exited
 */
export async function until(
  running: Running,
  what: string,
  maximumSeconds: number,
  check: () => Promise<boolean>,
  state?: () => Promise<string>,
): Promise<void> {
  const { node, validators, gateway, absences } = running;
  const ended = new Promise<never>((_, reject) => {
    for (const one of [node, gateway]) void one?.ended.then((failure) => reject(failure ?? stopped()));
    for (const one of validators)
      one.ended.then((failure) => (failure ? absences.tolerate(one.name, failure) : reject(stopped()))).catch(reject);
  });
  ended.catch(() => undefined);
  const deadline = performance.now() + maximumSeconds * 1000;
  for (;;) {
    if (running.stop.signal.aborted) throw stopped();
    if (await Promise.race([check(), ended])) return;
    if (performance.now() > deadline) {
      const found = state === undefined ? "" : ` (${await state()})`;
      throw new SwarmkeepError(`timeout after ${maximumSeconds} s; expected: ${what}${found}`, {
        kind: "environment",
        code: "too-slow",
        advice: "See the validators' logs in the data folder; under high load, try again.",
      });
    }
    await Promise.race([new Promise((resolve) => setTimeout(resolve, 200)), ended]);
  }
}

/**
 * Repeats `work`, since members see a new block at slightly different times and may refuse a request that they accept a
 * second later.
 */
export function patiently<T>(work: () => Promise<T>): Promise<T> {
  return retry(work, { attempts: 6, delayAfter: (error) => (error instanceof SwarmkeepError ? 1_000 : undefined) });
}

function stopped(): SwarmkeepError {
  return new SwarmkeepError("the command was stopped", { kind: "usage", code: "stopped", advice: "Start it again." });
}
