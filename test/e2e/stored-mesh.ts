/**
 * The data folder of a released version, which separate processes use. Their clocks and the chain's are set to a fixed
 * age of the folder, since its certificates, grants and roots expire.
 */
import { cp, readFile } from "node:fs/promises";
import { existsSync } from "node:fs";
import { join } from "node:path";

import { canShiftClock, shiftedClock } from "../../scripts/tooling/test-clock.mjs";
import { LOCAL_CHAIN_ID, type LocalNode } from "../../src/ledger/local-node.js";
import { reservePorts } from "../../src/base/net/free-ports.js";
import { fundFromNode } from "../../src/committee/client/dev-account.js";
import { openMeshLedger } from "../../src/committee/client/ledger.js";
import { type Clock, systemClock } from "../../src/base/runtime/clock.js";
import { readMeshFile } from "../../src/base/runtime/mesh-file.js";
import { startKeptChain } from "../../src/local/chain/kept-chain.js";
import { scratchFolder } from "../base/runtime/scratch.js";
import { STORED_AT, type Version, unpacked } from "../releases/archives.js";
import { type Ran, run } from "../tools.js";
import { type Ended, command, daemon, succeed } from "./processes.js";
import { eventually } from "./waiting.js";

const DAY_MILLISECONDS = 86_400_000;
/** Age at which a mesh continues. After ten days, its devices' certificates and its committee's epoch have ended. */
const AGE_DAYS = process.env["SWARMKEEP_STORED_DAYS"] ?? "10";
/** The gate, which was revoked before the mesh was stored. */
const REVOKED = 2;

interface Ports {
  readonly chainPort: number;
  readonly gatewayPort: number;
  readonly validatorPorts: readonly number[];
}

export class StoredMesh {
  readonly folder: string;
  readonly #passphrase: string;
  readonly #ports: Ports;
  /** Milliseconds by which the mesh's clock is ahead of this process's. */
  #ahead: number;
  #node: LocalNode | undefined;
  #daemons: ReturnType<typeof daemon>[] = [];

  private constructor(folder: string, passphrase: string, ports: Ports, now: number) {
    this.folder = folder;
    this.#passphrase = passphrase;
    this.#ports = ports;
    this.#ahead = 1_000 * Math.round((now - Date.now()) / 1_000);
  }

  /** Skips the tests of `context` without libfaketime. @param name the mesh's folder in the archive */
  static async unpack(version: Version, name: string, context: Mocha.Context): Promise<StoredMesh> {
    if (!/^[1-9]\d{0,4}$/.test(AGE_DAYS))
      throw new Error(`set SWARMKEEP_STORED_DAYS to days from 1 to 99999, not ${AGE_DAYS}`);
    if (!canShiftClock()) {
      console.log("      skipped: install libfaketime to run these");
      context.skip();
    }
    const folder = join(await unpacked(version), name);
    const passphrase = (await readFile(join(folder, "passphrase"), "utf8")).trim();
    const mesh = new StoredMesh(
      folder,
      passphrase,
      JSON.parse(await readFile(join(folder, "start.json"), "utf8")) as Ports,
      Date.parse(STORED_AT[version]) + Number(AGE_DAYS) * DAY_MILLISECONDS,
    );
    await mesh.untilPortsAreFree();
    return mesh;
  }

  file(...names: readonly string[]): string {
    return join(this.folder, ...names);
  }

  /** Returns the mesh's time, in milliseconds since 1970. */
  now(): number {
    return Date.now() + this.#ahead;
  }

  /** Stops the mesh, and sets its clock ahead. */
  async rest(days: number): Promise<void> {
    await this.stop();
    await this.untilPortsAreFree();
    this.#ahead += days * DAY_MILLISECONDS;
  }

  /** Runs a system program at the mesh's time. */
  tool(...words: readonly string[]): Promise<Ran> {
    return run("env", [...Object.entries(this.clockVariables).map((entry) => entry.join("=")), ...words]);
  }

  /**
   * The registry contains its validators' endpoints, so it can only run at its own ports. The runner starts no other
   * test beside it (the class `alone`), and the reservation keeps away those of another checkout.
   */
  async untilPortsAreFree(): Promise<void> {
    const { chainPort, gatewayPort, validatorPorts } = this.#ports;
    // The validators' settings have two further ports each, for EST and ACME.
    const further = Array.from({ length: 2 * validatorPorts.length }, (_, i) => Math.max(...validatorPorts) + 1 + i);
    const ports = [chainPort, gatewayPort, ...validatorPorts, ...further];
    await eventually("its ports are free", async () => (await reservePorts(ports)) || undefined, 900);
  }

  /** Runs a command of the program on the data of one role. */
  succeed(role: string, ...words: readonly string[]): Promise<string> {
    return succeed(this.#words(role, words), this.#environment);
  }

  command(role: string, ...words: readonly string[]): ReturnType<typeof command> {
    return command(this.#words(role, words), this.#environment);
  }

  /** Starts the mesh like a user. */
  start(): Promise<Ended> {
    return command(["start", "--persist", "--once", "--data", this.folder], this.clockVariables).ended;
  }

  /** Starts a command that runs until it is stopped, and resolves with its first line. */
  async serve(role: string, ...words: readonly string[]): Promise<string> {
    const started = daemon(this.#words(role, words), this.file("..", `${words[0]}.log`), this.#environment);
    this.#daemons.push(started);
    return started.ready;
  }

  /** Runs only the chain and the validators, until `stop`. */
  async run(): Promise<void> {
    this.#node = await startKeptChain({ folder: this.folder, port: this.#ports.chainPort, clock: this.#clock });
    this.#daemons = this.validators.map((name) =>
      daemon(
        this.#words(`validators/${name}`, ["validator", "run", "--mesh", this.file("operator", "mesh.json")]),
        this.file(`move-${name}.log`),
        this.#environment,
      ),
    );
    await Promise.all(this.#daemons.map(({ ready }) => ready));
  }

  /** Transfers to each validator its stake for the next contracts, and an amount for gas. */
  async fund(): Promise<void> {
    const mesh = await readMeshFile(this.file("operator", "mesh.json"));
    const ledger = await openMeshLedger(mesh);
    try {
      const accounts = await ledger.contracts.registry.candidates();
      await fundFromNode(ledger.endpoint, accounts, 2n * (await ledger.contracts.anchor.minimumStake()));
    } finally {
      ledger.close();
    }
  }

  get validators(): readonly string[] {
    return [...this.#ports.validatorPorts.map((_, i) => String(i + 1)), "gateway"];
  }

  async stop(): Promise<void> {
    for (const { child } of this.#daemons) child.kill("SIGTERM");
    await Promise.all(this.#daemons.splice(0).map(({ ended }) => ended));
    await this.#node?.stop();
    this.#node = undefined;
  }

  /** Returns the contracts' state, from a copy of the stored chain. */
  async state(): Promise<Record<string, unknown>> {
    const folder = await scratchFolder();
    for (const name of ["chain.json", "chain"].filter((one) => existsSync(this.file(one)))) {
      await cp(this.file(name), join(folder, name), { recursive: true });
    }
    const node = await startKeptChain({ folder, port: 0, clock: this.#clock });
    const mesh = await readMeshFile(this.file("operator", "mesh.json"));
    const ledger = await openMeshLedger({ ...mesh, chainId: LOCAL_CHAIN_ID, rpc: [node.url] });
    try {
      const { anchor, groupKeys, revocations, fleets } = ledger.contracts;
      const { generation, blsKey, edKey } = await groupKeys.office();
      return {
        meshId: await anchor.meshId(),
        generation,
        blsKey: [...blsKey],
        edKey,
        grantExpiry: (await fleets.grantOf(1)).expiry,
        isRevoked: await revocations.isRevoked(REVOKED),
      };
    } finally {
      ledger.close();
      await node.stop();
    }
  }

  get #clock(): Clock {
    return { ...systemClock, now: () => this.now() };
  }

  /** Variables that give a process the mesh's time. */
  get clockVariables(): Record<string, string> {
    return shiftedClock(this.#ahead / 1_000);
  }

  get #environment(): Record<string, string> {
    return { ...this.clockVariables, SWARMKEEP_PASSPHRASE: this.#passphrase };
  }

  #words(role: string, words: readonly string[]): string[] {
    return [...words, "--data", this.file(...role.split("/"))];
  }
}
