/** A mesh whose validators run in this process, on a chain of anvil. Commands found and govern it. */
import { appendFileSync } from "node:fs";
import { copyFile, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setFlagsFromString } from "node:v8";

import { type RegistrarSession, openRegistrar } from "../../src/api/registrar.js";
import { freePorts } from "../../src/base/net/free-ports.js";
import { openDataFolder } from "../../src/base/runtime/data-folder.js";
import { createLogger } from "../../src/base/runtime/log.js";
import { readMeshFile } from "../../src/base/runtime/mesh-file.js";
import type { IssuerStatus } from "../../src/issuer/node/signing.js";
import { quorumOf } from "../../src/base/statements/quorum.js";
import { hexOf } from "../../src/ca/record/entries.js";
import { fundFromNode } from "../../src/committee/client/dev-account.js";
import { type MeshLedger, blockTime, withLedger } from "../../src/committee/client/ledger.js";
import { startValidator } from "../../src/daemon/daemon.js";
import { openKeys, readSettings } from "../../src/daemon/settings.js";
import { Endpoint } from "../../src/ledger/endpoint.js";
import { LOCAL_CHAIN_ID, startLocalNode } from "../../src/ledger/local-node.js";
import { readRoots } from "../../src/operator/mesh/root-state.js";
import { untilCertified } from "../e2e/certified-port.js";
import { ON_DEMAND } from "../e2e/epochs.js";
import { type NameServer, startNameServer } from "../e2e/name-server.js";
import { expectNewestLists } from "../e2e/newest-lists.js";
import { finalisePromptly } from "../e2e/prompt-finality.js";
import { PASSPHRASE, eventually } from "../e2e/waiting.js";
import type { OpensslCa } from "../operator/company/openssl-ca.js";
import type { Case } from "./choices.js";
import { swarmkeep } from "./commands.js";
import { KEEPER } from "../custody/client/keeper.js";

export const SCOPE = "grp:plant";
export const GRANT = `--scope ${SCOPE} --indexes 100000 --lifetime 800d`;
const SEATS = 4;
/** Short ticks, deadlines that busy cores meet, and the default period of certificates. */
const PARAMETERS = {
  ...ON_DEMAND,
  tickSeconds: 1,
  headSeconds: 40,
  headLifetimeSeconds: 900,
  phaseSeconds: 120,
  certificatePeriodSeconds: 86_400,
};

interface Validator {
  readonly name: string;
  /** As `keys create --custodian` takes it. */
  readonly custodian: string;
  readonly ports: Readonly<Record<"main" | "side" | Case["issuer"], number>>;
}

interface Health {
  readonly ok: boolean;
  readonly finalisedBlock: number;
  readonly seat: number | null;
  readonly issuer?: IssuerStatus;
  readonly head: number;
  readonly headSignedByBoth: boolean;
}

export class Mesh {
  readonly #folder: string;
  readonly #reserves: Validator[] = [];
  readonly #sessions = new Map<string, Promise<RegistrarSession>>();
  #spares = 0;
  readonly validators: Validator[] = [];
  chain!: Endpoint;
  names!: NameServer;
  /** The company's root and intermediate CA, once the mesh is under them. */
  company: readonly [OpensslCa, OpensslCa] | undefined;

  constructor(folder: string) {
    this.#folder = folder;
  }

  path(...names: string[]): string {
    return join(this.#folder, ...names);
  }

  get file(): string {
    return this.path("founder", "mesh.json");
  }

  /** The validator that stock clients contact. It is the newest, which has only inherited the records about them. */
  get contact(): Validator {
    return this.validators.at(-1) as Validator;
  }

  /** Runs a command in the data folder of a party. */
  as<T = unknown>(party: string, words: string, ...more: string[]): Promise<T> {
    return swarmkeep<T>(this.path(party), words, ...more);
  }

  /** Returns a backend's session on a registrar's folder. It stays open through all events, beside the commands. */
  sessionOf(party: string): Promise<RegistrarSession> {
    const session = this.#sessions.get(party) ?? openRegistrar(this.path(party), PASSPHRASE);
    this.#sessions.set(party, session);
    return session;
  }

  /** The chain and the validators end with the process. */
  async found(): Promise<void> {
    const node = await startLocalNode({ kind: "anvil", eager: true, blockSeconds: 3 });
    await finalisePromptly(node);
    this.chain = new Endpoint({ url: node.url, chainId: LOCAL_CHAIN_ID });
    this.names = await startNameServer();
    await this.as("founder", `mesh init --local --survive-outage 1m --seats ${SEATS} --fast-keystore`);
    await this.writeParameters("mesh-parameters.json", PARAMETERS);
    await this.as("registrar", `fleet init --fast-keystore ${GRANT}`);
    const { pin } = await this.as<{ pin: string }>(
      "customer",
      `keys init --fast-keystore --recovery-recipient ${KEEPER}`,
    );
    const ports = await freePorts(4 * (SEATS + 1));
    for (let i = 0; i <= SEATS; i++) await this.#initialise(`validator-${i}`, ports.splice(0, 4), pin);
    await this.fund("founder", "registrar", ...this.#reserves.map(({ name }) => name));
    await this.as(
      "founder",
      `mesh deploy --rpc ${node.url} --chain-id ${LOCAL_CHAIN_ID} --own-node --confirmations 1 --member`,
      ...this.#reserves.map(({ name }) => this.path(name, "member.json")),
      `--initial-grant=${this.path("registrar", "initial-grant.json")}`,
    );
    for (let i = 0; i < SEATS; i++) await this.startValidator();
    await this.certify(1n);
    await this.as("founder", "mesh issuer add --yes");
    await this.as("founder", "mesh issuer show --out", this.path("roots"));
    await copyFile(this.file, this.path("registrar", "mesh.json"));
    await this.as("registrar", "shards init");
    for (const { ports } of this.validators) await untilCertified(ports.ed25519);
  }

  /** Writes the first parameters with some changes into the founder's folder, and returns the path. */
  async writeParameters(name: string, changes: object): Promise<string> {
    const first = JSON.parse(await readFile(this.path("founder", "mesh-parameters.json"), "utf8"));
    await writeFile(this.path("founder", name), JSON.stringify({ ...first, ...changes }));
    return this.path("founder", name);
  }

  async #initialise(name: string, [main = 0, side = 0, ed25519 = 0, p256 = 0]: number[], customer: string) {
    const { pin } = await this.as<{ pin: string }>(
      name,
      `validator init --fast-keystore --operator ${name} --scope ${SCOPE} --customer ${customer} --side-port ${side}`,
      `--listen=127.0.0.1:${main}`,
      `--est-listen=127.0.0.1:${ed25519}`,
      `--p256-listen=127.0.0.1:${p256}`,
      `--acme-resolver=${this.names.endpoint}`,
    );
    this.#reserves.push({ name, custodian: `${pin}@127.0.0.1:${main}`, ports: { main, side, ed25519, p256 } });
  }

  /** Does the work of `validator run` for the next validator. */
  async startValidator(): Promise<void> {
    const validator = this.#reserves.shift() as Validator;
    const { name } = validator;
    const folder = await openDataFolder(this.path(name), "validator");
    await startValidator({
      folder,
      keys: await openKeys(folder, PASSPHRASE),
      settings: await readSettings(folder.path),
      mesh: await readMeshFile(this.file),
      // All clients have one address, and share the validators' event loop.
      limits: { costlyFactor: 1_000, requestsPerAddress: 100_000, eventLoopDelayMilliseconds: 60_000 },
      log: createLogger({ name, destination: { write: (line) => appendFileSync(this.path("validators.log"), line) } }),
    });
    // A validator trades time for memory in a large process.
    setFlagsFromString("--heap-growing-percent=200");
    this.validators.push(validator);
  }

  async accountOf(party: string): Promise<string> {
    return `0x${JSON.parse(await readFile(this.path(party, "account.json"), "utf8")).address}`;
  }

  async fund(...parties: string[]): Promise<void> {
    await fundFromNode(this.chain, await Promise.all(parties.map((one) => this.accountOf(one))), 10n ** 20n);
  }

  async onLedger<T>(work: (ledger: MeshLedger) => Promise<T>): Promise<T> {
    return withLedger(await readMeshFile(this.file), work);
  }

  async until(what: string, isSo: () => Promise<boolean>): Promise<void> {
    await eventually(what, async () => (await isSo()) || undefined, 300);
  }

  async #healthOf({ ports }: Validator): Promise<Health> {
    return (await (await fetch(`http://127.0.0.1:${ports.side}/health`)).json()) as Health;
  }

  async #untilAll(what: string, isSo: (health: Health) => boolean): Promise<void> {
    for (const one of this.validators)
      await this.until(`${one.name} ${what}`, async () => isSo(await this.#healthOf(one)));
  }

  /** Waits until all validators have read all transactions. */
  async settle(): Promise<void> {
    const block = await this.chain.newestBlock();
    await this.chain.send("evm_mine");
    await this.#untilAll(`has read block ${block}`, ({ finalisedBlock }) => finalisedBlock >= block);
  }

  /** Waits until all validators have a head that follows the last change of the revocation list. */
  async untilListed(): Promise<void> {
    const due = await this.onLedger(async ({ contracts: { anchor, revocations } }) => {
      const logs = await this.chain.provider.getLogs({ address: revocations, fromBlock: 0 });
      const change = logs.findLast((log) => !revocations.interface.parseLog(log)?.name.endsWith("Posted"));
      return (Number((await change?.getBlock())?.timestamp) - Number(await anchor.start())) / PARAMETERS.tickSeconds;
    });
    await this.#untilAll(`has head ${due}`, ({ head, headSignedByBoth }) => head >= due && headSignedByBoth);
  }

  async expectNewestLists(): Promise<void> {
    const ports = this.validators.map((one) => ({ port: one.ports.main, isWorking: async () => true }));
    const keys = (await this.#healthOf(this.contact)).issuer?.keys ?? [];
    await expectNewestLists(
      ports,
      keys.filter(({ state }) => state === "ready").map(({ number }) => number),
    );
  }

  /** Registers a further device, so that an urgent head saves the wait for the next scheduled one. */
  async untilNextHead(): Promise<void> {
    const batch = `spare-${++this.#spares}`;
    await this.as("registrar", `fleet provision ${batch} --scope ${SCOPE} --pre-shared-keys=1`);
    const { head: before } = await this.#healthOf(this.contact);
    await this.as("registrar", `fleet register ${batch} --allow-overlap`);
    await this.#untilAll("has another head", ({ head, headSignedByBoth }) => head > before && headSignedByBoth);
  }

  /** Awaits a change of the root, whose command waits for a head. */
  async withNewRoot<T>(change: () => Promise<T>): Promise<T> {
    const root = () => this.onLedger(async (ledger) => hexOf((await readRoots(ledger)).current.encoded));
    const [before, changed] = [await root(), change()];
    let isOver = false;
    void Promise.allSettled([changed]).then(() => (isOver = true));
    await this.until("the ledger has the new root", async () => isOver || (await root()) !== before);
    await this.untilNextHead();
    return changed;
  }

  /** Waits until this clock and the chain's have both passed the present time of either. */
  async untilNextSecond(): Promise<void> {
    const times = async (): Promise<number[]> => [Math.floor(Date.now() / 1000), await blockTime(this.chain)];
    const present = Math.max(...(await times()));
    await this.until("a second has passed", async () => Math.min(...(await times())) > present);
  }

  /** Waits until all validators are members that can sign. */
  async untilServing(): Promise<void> {
    await this.settle();
    await this.#untilAll(
      "serves",
      ({ ok, seat, issuer }) => ok && seat !== null && !issuer?.keys.some(({ state }) => state === "handing-over"),
    );
  }

  /** Waits for a generation of group keys, and certifies it. @returns the certificate, in hexadecimal */
  async certify(generation: bigint): Promise<string> {
    await this.onLedger(({ contracts }) =>
      this.until("the keys are made", async () => (await contracts.groupKeys.generation()) === generation),
    );
    const { certificate } = await this.as<{ certificate: string }>("founder", "mesh certify --yes");
    await this.untilServing();
    return certificate;
  }

  /** Has only a quorum approve, since `mesh migrate` goes on after that, and a further review would race with it. */
  async approve(statement: string): Promise<void> {
    for (const { name } of this.validators.slice(0, quorumOf(this.validators.length).t))
      await this.as(name, "validator approve --yes --statement", statement, "--mesh", this.file);
  }

  /** Proposes, approves and submits a decision. */
  async decide(command: string, terms = "", ...atSubmission: string[]): Promise<void> {
    const statement = this.path("proposal.json");
    await this.as("founder", `${command} ${terms}`.trim(), "--out", statement);
    await this.approve(statement);
    await this.as("founder", command, "--statement", statement, ...atSubmission);
    await this.settle();
  }
}
