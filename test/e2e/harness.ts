/**
 * A mesh of real processes in a separate folder: a chain, validators as `swarmkeep validator run`, founded with an
 * operator's commands. It uses only loopback, and ends with the tests.
 */
import { copyFile, mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { Wallet } from "ethers";

import { Endpoint } from "../../src/ledger/endpoint.js";
import { timedBlock } from "../../src/ledger/finality.js";
import { LOCAL_CHAIN_ID, type LocalNode, type LocalNodeOptions, startLocalNode } from "../../src/ledger/local-node.js";
import { toHex0x } from "../../src/base/encoding/hex.js";
import { freePorts } from "../../src/base/net/free-ports.js";
import { fundFromNode } from "../../src/committee/client/dev-account.js";
import { type MeshLedger, blockTime, openMeshLedger, withSender } from "../../src/committee/client/ledger.js";
import { certifyGroupKeys } from "../../src/operator/mesh/certification.js";
import { createOperatorFolder, openOperatorFolder } from "../../src/operator/mesh/operator-folder.js";
import { LOCAL_PARAMETERS, type MeshParameters } from "../../src/committee/client/parameters.js";
import { type Validators, openValidators } from "../../src/ca/client/swarm-signature.js";
import { readAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { openDataFolder } from "../../src/base/runtime/data-folder.js";
import { type MeshFile, readMeshFile, writeMeshFile } from "../../src/base/runtime/mesh-file.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { type ValidatorSettings, initialiseValidator, writeMemberFile } from "../../src/daemon/settings.js";
import { allDied, startWithCrashes } from "./crashes.js";
import { MeshClock } from "./mesh-clock.js";
import type { SlowNetwork } from "./network/slow-network.js";
import { forgetPid, succeed, watchPid } from "./processes.js";
import { finalisePromptly } from "./prompt-finality.js";
import { PASSPHRASE, eventually } from "./waiting.js";
import { untilCertified } from "./certified-port.js";
import { USUAL_LAG, expectNewestLists } from "./newest-lists.js";
import { ValidatorProcess } from "./validator-process.js";

/** A chain that mines each transaction at once, and saves its megabytes of state only when it is stopped. */
export const CHAIN = { kind: "anvil", eager: true, saveSeconds: 86_400 } as const;
const ETHER = 10n ** 18n;
/**
 * Deadlines that busy cores can meet. They cost no time: a phase ends when all members have acted, and a head is
 * replaced long before it expires.
 */
const LENIENT = { phaseSeconds: 60, headLifetimeSeconds: 300 } as const;
/**
 * Parameters of a scenario that waits for no scheduled head, each of which takes several joint signatures. Changes of the
 * revocation list or of the committee get a head at the next tick anyway.
 */
export const RARE_HEADS = { headSeconds: 30 } as const;
/** Scopes that the registrar of every mesh may use. */
export const SCOPES = ["grp:city", "geo:u33"];

export interface MeshOptions {
  readonly validators: number;
  readonly parameters?: Partial<MeshParameters>;
  /** Options of `swarmkeep mesh init`, which then chooses the other parameters. */
  readonly init?: readonly string[];
  /** Lifetime of the registrar's grant; by default a day. */
  readonly grantSeconds?: number;
  /** Speed of the chain. By default, a block each second and for each transaction, final with the next one. */
  readonly pace?: Pick<LocalNodeOptions, "blockSeconds" | "finalityLag" | "eager">;
  /** Validator i runs on host i + 1; by default all run on this host. */
  readonly network?: SlowNetwork;
  /** Further settings of a validator, by its number. */
  readonly settings?: (number: number) => Partial<ValidatorSettings>;
  /** Whether `skipPast` may set its clocks ahead, which programs other than Node do not follow. Not for a shared mesh. */
  readonly skipsWaits?: boolean;
  /** Path of a release's program, which then creates all folders, deploys its contracts and runs in `startAll`. */
  readonly release?: string;
  /** Starts the processes. By default, all start without a failpoint. */
  readonly start?: (mesh: ScenarioMesh) => Promise<void>;
  /** Waits for the processes that `start` goes on restarting. */
  readonly untilStarted?: () => Promise<unknown>;
}

export class ScenarioMesh {
  readonly folder: string;
  readonly registrar = Wallet.createRandom();
  node!: LocalNode;
  mesh!: MeshFile;
  ledger!: MeshLedger;
  validators: ValidatorProcess[] = [];
  clock: MeshClock | undefined;
  /** Environment in which `command` and `daemon` run the program of `release`. */
  released: Record<string, string> | undefined;
  #clients: Validators | undefined;
  #stopFinalising: (() => void) | undefined;
  #pace: MeshOptions["pace"];
  #network: SlowNetwork | undefined;
  #settings: MeshOptions["settings"];

  private constructor(folder: string) {
    this.folder = folder;
  }

  /** Founds a mesh, and returns once all validators that run are ready. */
  static async found(options: MeshOptions): Promise<ScenarioMesh> {
    // Removed by the mesh itself: scratch folders are removed after the test file that created them, and others share
    // this mesh.
    const local = new ScenarioMesh(await mkdtemp(join(tmpdir(), "swarmkeep-test-")));
    open.add(local);
    try {
      if (options.skipsWaits === true) local.clock = new MeshClock(local.folder);
      if (options.release !== undefined) {
        local.released = { TEST_PROGRAM: options.release, NODE_COMPILE_CACHE: join(local.folder, "compiled") };
      }
      await local.#deploy(options);
      await (options.start?.(local) ?? local.startAll());
      await local.untilOffice();
      await local.#certifyFirstKeys();
      await options.untilStarted?.();
      await local.#untilReady();
      return local;
    } catch (error) {
      const logs = await local.logs();
      await local.close();
      throw new Error(`the mesh was not founded: ${String(error)}\n${logs}`, { cause: error });
    }
  }

  get size(): number {
    return this.validators.length;
  }

  get meshFile(): string {
    return join(this.folder, "operator", "mesh.json");
  }

  /** Validator `number`, from 1. */
  validator(number: number): ValidatorProcess {
    return this.validators[number - 1] as ValidatorProcess;
  }

  /** Returns the validator in a seat of the committee. */
  async inSeat(seat: number): Promise<ValidatorProcess> {
    const { members } = await this.clients();
    const account = members.find((member) => member.seat === seat)?.account ?? new Uint8Array();
    const name = `0x${Buffer.from(account).toString("hex")}`;
    return this.validators.find(({ place }) => place.account.toLowerCase() === name) as ValidatorProcess;
  }

  /** Returns a validator as an entry of the committee's list. */
  async memberOf({ place }: ValidatorProcess): Promise<Validators["members"][number]> {
    const { members } = await this.clients();
    const member = members.find(({ endpoint }) => endpoint.endsWith(`:${place.port}`));
    if (member === undefined) throw new Error("the validator is not listed");
    return member;
  }

  async #deploy(options: MeshOptions): Promise<void> {
    const { validators: count, parameters, init, grantSeconds = 86_400, pace, network, settings } = options;
    this.#settings = settings;
    this.#pace = pace;
    this.#network = network;
    const [chainPort = 0, ...ports] = await freePorts(1 + 3 * count);
    await this.startNode(chainPort);
    const rpc = network === undefined ? this.node.url : `http://${await network.publish(chainPort)}`;
    if (pace !== undefined) await this.#untilFinality();
    const operatorFolder = join(this.folder, "operator");
    const operator = await this.#makeOperator({ ...(init ? {} : LENIENT), committeeSize: count, ...parameters }, init);
    for (let number = 1; number <= count; number++) this.validators.push(await this.makeValidator(number, ports));
    const accounts = this.validators.map(({ place }) => place.account);
    await this.fund([operator, this.registrar.address, ...accounts]);
    const grant = join(this.folder, "registrar.json");
    const expiry = Math.floor(Date.now() / 1000) + grantSeconds;
    await writeFile(
      grant,
      JSON.stringify({ account: this.registrar.address, scopes: SCOPES, indexes: 1_000_000, candidates: 4, expiry }),
    );
    await succeed(
      [
        "mesh",
        "deploy",
        `--data=${operatorFolder}`,
        `--rpc=${rpc}`,
        `--chain-id=${LOCAL_CHAIN_ID}`,
        "--own-node",
        "--confirmations=1",
        `--initial-grant=${grant}`,
        "--member",
        ...this.validators.map(({ place }) => join(place.folder, "member.json")),
      ],
      this.released,
    );
    this.mesh = await readMeshFile(this.meshFile);
    this.ledger = await openMeshLedger(this.mesh);
  }

  /** Creates the root CA and the parameters, like `swarmkeep mesh init`. @returns the operator's account */
  async #makeOperator(parameters: Partial<MeshParameters>, init: MeshOptions["init"]): Promise<string> {
    const folder = join(this.folder, "operator");
    if (this.released !== undefined || init !== undefined) {
      await succeed(["mesh", "init", ...(init ?? ["--local"]), "--fast-keystore", "--data", folder], this.released);
      const file = join(folder, "mesh-parameters.json");
      await writeFile(file, JSON.stringify({ ...(JSON.parse(await readFile(file, "utf8")) as object), ...parameters }));
      return (await readAccountKeystore(join(folder, "account.json"), PASSPHRASE)).address;
    }
    const operator = await createOperatorFolder(folder, PASSPHRASE, {
      rootName: "Test root CA",
      parameters: { ...LOCAL_PARAMETERS, ...parameters },
      now: Math.floor(Date.now() / 1000),
      cost: LIGHT_KDF,
    });
    await operator.close();
    return operator.address;
  }

  /** Creates keys and settings of a validator, like `swarmkeep validator init`. Uses three of the ports. */
  async makeValidator(number: number, ports: number[]): Promise<ValidatorProcess> {
    const folder = join(this.folder, `validator-${number}`);
    const [port = 0, sidePort = 0, estPort = 0] = ports.splice(0, 3);
    const host = this.#network?.host(number + 1);
    const address = host?.address ?? "127.0.0.1";
    const listen = `${address}:${port}`;
    const addresses = { listen, endpoint: listen, sidePort, estListen: `${address}:${estPort}` };
    const settings = { ...addresses, scope: "grp:city", ...this.#settings?.(number) };
    const account = await this.#initialise(folder, settings, `operator ${number}`);
    const place = { number, account, folder, meshFile: this.meshFile, port, sidePort, estPort };
    return new ValidatorProcess({ ...place, ...(host && { host }) });
  }

  /** A release gets only the addresses and the scope of the settings. @returns the validator's account */
  async #initialise(folder: string, settings: ValidatorSettings, operator: string): Promise<string> {
    if (this.released !== undefined) {
      const { listen, estListen, sidePort, scope } = settings;
      const given = { data: folder, operator, listen, scope, "est-listen": estListen, "side-port": sidePort };
      const options = Object.entries(given).map(([name, value]) => `--${name}=${value}`);
      await succeed(["validator", "init", "--fast-keystore", ...options], this.released);
      return (await readAccountKeystore(join(folder, "account.json"), PASSPHRASE)).address;
    }
    const opened = await openDataFolder(folder, "validator");
    const account = await initialiseValidator(opened, PASSPHRASE, { settings, cost: LIGHT_KDF });
    await writeMemberFile(opened, account, operator);
    await opened.close();
    return account;
  }

  /** Does the work of `swarmkeep mesh certify` in this process. */
  async #certifyFirstKeys(): Promise<void> {
    if (this.released !== undefined) return void (await this.certify());
    const operator = await openOperatorFolder(join(this.folder, "operator"), PASSPHRASE);
    await withSender(this.ledger.endpoint, operator.wallet, (sender) =>
      certifyGroupKeys(this.ledger, operator.root, sender),
    ).finally(() => operator.close());
    await this.clients();
  }

  /**
   * Certifies the current group keys with the root, and accepts the current committee. @returns the command's output
   */
  async certify(): Promise<string> {
    const said = await succeed(["mesh", "certify", "--data", join(this.folder, "operator")], this.released);
    await this.reopenClients();
    return said;
  }

  /** Lets `clients` return the committee that is in office now. */
  async reopenClients(): Promise<void> {
    this.#clients?.close();
    this.#clients = undefined;
    await this.clients();
  }

  async startAll(): Promise<void> {
    await Promise.all(this.validators.map((validator) => validator.start({ environment: { ...this.released } })));
  }

  /** Waits until the group keys are on the ledger. */
  async untilOffice(seconds = 500): Promise<void> {
    const { groupKeys } = this.ledger.contracts;
    const inOffice = async (): Promise<true | undefined> => ((await groupKeys.generation()) > 0n ? true : undefined);
    await eventually("a committee is in office", inOffice, seconds);
  }

  /**
   * Waits until each running validator has read the founding, and each member serves a head and EST. A quorum is enough
   * for the founding itself, but a test may ask any one validator, or stop the others.
   */
  async #untilReady(): Promise<void> {
    const [block, { members }] = [await this.ledger.endpoint.newestBlock(), await this.clients()];
    for (const validator of this.validators.filter(({ isUp }) => isUp)) {
      const { number, account, host, estPort } = validator.place;
      const isMember = members.some((member) => toHex0x(member.account) === account.toLowerCase());
      await eventually(`validator ${number} is ready`, async () => {
        const { ok, finalisedBlock, headSignedByBoth } = await validator.health();
        return ((finalisedBlock ?? 0) >= block && (!isMember || (ok && headSignedByBoth))) || undefined;
      });
      if (isMember && host === undefined) await untilCertified(estPort);
    }
  }

  /** Waits for a head that was not due at the time of the call, with the signatures of both keys. */
  async untilNewHead(validator: ValidatorProcess): Promise<void> {
    const { tickSeconds, headSeconds } = await this.ledger.contracts.anchor.parameters();
    const due = ((await validator.health()).head ?? 0) + Number(headSeconds / tickSeconds);
    await eventually(`head ${due} is signed by both keys`, async () => {
      const { head, headSignedByBoth } = await validator.health();
      return (head ?? 0) >= due && headSignedByBoth ? true : undefined;
    });
  }

  /** Checks the running validators. */
  async expectNewestLists(lag = 0): Promise<void> {
    const running = this.validators.filter(({ isUp, place }) => isUp && place.host === undefined);
    await expectNewestLists(
      running.map((one) => ({ port: one.place.port, isWorking: async () => (await one.health()).ok })),
      [1],
      lag,
    );
  }

  /** Sets all clocks to the second after a time of the ledger, unless that has passed. Requires `skipsWaits`. */
  async skipPast(time: number): Promise<void> {
    if (this.clock === undefined) throw new Error("the mesh was founded without skipsWaits");
    const { endpoint } = this.ledger;
    await this.clock.advance(endpoint, Math.ceil(time + 1 - (await blockTime(endpoint))));
  }

  /** Returns the committee for clients outside the mesh, once it has signed its list with the keys in office. */
  async clients(): Promise<Validators> {
    return (this.#clients ??= await eventually("the committee signed its list", () => this.#openClients(), 180));
  }

  async #openClients(): Promise<Validators | undefined> {
    const clients = await openValidators(this.ledger);
    if (BigInt(clients.trust.generation) === (await this.ledger.contracts.groupKeys.generation())) return clients;
    clients.close();
    return undefined;
  }

  /** Starts the chain, or continues with its state after `stopNode`. */
  async startNode(port: number): Promise<void> {
    const stateFile = join(this.folder, "chain.json");
    this.node = await startLocalNode({ ...CHAIN, port, stateFile, ...this.#pace });
    watchPid(this.node.pid);
    if (this.#pace?.eager !== false) this.#stopFinalising = await finalisePromptly(this.node);
  }

  async stopNode(): Promise<number> {
    const { pid, url } = this.node;
    this.#stopFinalising?.();
    await this.node.stop();
    forgetPid(pid);
    return Number(new URL(url).port);
  }

  /** Waits until the final block is not the genesis block, whose state nodes cannot prove. */
  async #untilFinality(): Promise<void> {
    const endpoint = new Endpoint({ url: this.node.url, chainId: LOCAL_CHAIN_ID });
    const isFinal = async (): Promise<true | undefined> =>
      (await timedBlock(endpoint, "finalized")).number > 0 ? true : undefined;
    await eventually("a block is final", isFinal).finally(() => endpoint.close());
  }

  async fund(accounts: readonly string[], wei = 100n * ETHER): Promise<void> {
    const endpoint = new Endpoint({ url: this.node.url, chainId: LOCAL_CHAIN_ID });
    try {
      await fundFromNode(endpoint, accounts, wei);
    } finally {
      endpoint.close();
    }
  }

  /** A mesh file with other endpoints of the ledger. */
  async meshFileWith(rpc: readonly string[]): Promise<string> {
    const path = join(this.folder, `mesh-${rpc.length}-${Date.now()}.json`);
    await writeMeshFile(path, { ...this.mesh, rpc, ownNode: rpc.length === 1 });
    return path;
  }

  /** Returns the last log lines of the validators. */
  async logs(): Promise<string> {
    const texts = this.validators.map(async (one) => `validator ${one.place.number}:\n${await one.lastLines()}`);
    return (await Promise.all(texts)).join("\n");
  }

  /** Stores the logs of a failed test in the folder `SWARMKEEP_E2E_LOGS`. */
  async keepLogs(name: string): Promise<void> {
    const target = process.env["SWARMKEEP_E2E_LOGS"];
    if (target === undefined) return;
    await mkdir(join(target, name), { recursive: true });
    for (const { logFile, place } of this.validators) {
      await copyFile(logFile, join(target, name, `validator-${place.number}.log`)).catch(() => undefined);
    }
  }

  async close(): Promise<void> {
    open.delete(this);
    this.#clients?.close();
    this.ledger?.close();
    await Promise.all(this.validators.map((validator) => validator.kill()));
    if (this.node !== undefined) await this.stopNode();
    this.clock?.close();
    await rm(this.folder, { recursive: true, force: true });
  }
}

const open = new Set<ScenarioMesh>();

/** Meshes that scenarios share. Seven validators tolerate two faults, and found their mesh while they are killed. */
const SHARED = {
  // All may have to start again within one phase.
  seven: { validators: 7, parameters: { phaseSeconds: 180 }, start: startWithCrashes, untilStarted: allDied },
  four: { validators: 4 },
} satisfies Record<string, MeshOptions>;
const shared = new Map<keyof typeof SHARED, Promise<ScenarioMesh>>();

/**
 * Returns a mesh that is founded once in a process. The gate gives all files of the class `mesh4`, or `mesh7`, the same
 * process. A test that changes the mesh restores it, or founds its own.
 */
export function sharedMesh(name: keyof typeof SHARED = "seven"): Promise<ScenarioMesh> {
  const mesh = shared.get(name) ?? ScenarioMesh.found(SHARED[name]);
  shared.set(name, mesh);
  return mesh;
}

/** Adds the validators' last log lines to the message of a failed test. After a passed one, checks their lists. */
export function tellLogsOnFailure(mesh: () => ScenarioMesh | undefined): void {
  afterEach(async function () {
    const { currentTest: test } = this;
    const local = mesh();
    this.timeout(600_000);
    if (test?.state === "passed") await local?.expectNewestLists(USUAL_LAG);
    if (test?.state !== "failed" || local === undefined) return;
    await local.keepLogs(test.title.replace(/[^a-z0-9]+/gi, "-").slice(0, 80));
    if (test.err !== undefined) test.err.message += `\n${await local.logs()}`;
  });
}

// A root hook, so that shared meshes and those that a scenario did not close end after the last test.
after(async () => {
  await Promise.all([...open].map((mesh) => mesh.close()));
});
