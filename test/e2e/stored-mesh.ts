/** The data folder of an earlier release, which separate processes use. */
import { cp, readFile } from "node:fs/promises";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { LOCAL_CHAIN_ID, type LocalNode } from "../../src/ledger/local-node.js";
import { areFree } from "../../src/base/net/free-ports.js";
import { fundFromNode } from "../../src/committee/client/dev-account.js";
import { openMeshLedger } from "../../src/committee/client/ledger.js";
import { readMeshFile } from "../../src/base/runtime/mesh-file.js";
import { startKeptChain } from "../../src/local/chain/kept-chain.js";
import { scratchFolder } from "../base/runtime/scratch.js";
import { run } from "../tools.js";
import { type Ended, command, daemon, succeed } from "./processes.js";
import { eventually } from "./waiting.js";

/** Archives beside the project (2 MB each) with data folders of the releases, and each folder's name in its archive. */
const STORED = {
  "start of 0.1.0": ["local-mesh-2da8fb2.tar.xz", "compat"],
  "start of 0.2.0": ["meshes-566d5392.tar.xz", "demo"],
  "up of 0.2.0": ["meshes-566d5392.tar.xz", "up"],
  "up of 0.3.0": ["meshes-fcb7ac41.tar.xz", "up"],
} as const;
/** The gate, which was revoked before the mesh was stored. */
const REVOKED = 2;
const ATTEMPTS = 3;

interface Ports {
  readonly chainPort: number;
  readonly gatewayPort: number;
  readonly validatorPorts: readonly number[];
}

export class StoredMesh {
  readonly folder: string;
  readonly #passphrase: string;
  readonly #ports: Ports;
  #node: LocalNode | undefined;
  #daemons: ReturnType<typeof daemon>[] = [];

  private constructor(folder: string, passphrase: string, ports: Ports) {
    this.folder = folder;
    this.#passphrase = passphrase;
    this.#ports = ports;
  }

  /** Skips the tests of `context` if the archive does not exist. */
  static async unpack(name: keyof typeof STORED, context: Mocha.Context): Promise<StoredMesh> {
    const [file, inner] = STORED[name];
    const archive = fileURLToPath(new URL(`../../../shared/compat/${file}`, import.meta.url));
    if (!existsSync(archive)) {
      console.log(`      skipped: there is no ${archive}`);
      context.skip();
    }
    const scratch = await scratchFolder();
    const { code, stderr } = await run("tar", ["-xJf", archive, "-C", scratch]);
    expect(code, stderr).to.equal(0);
    const folder = join(scratch, inner);
    const passphrase = (await readFile(join(folder, "passphrase"), "utf8")).trim();
    const mesh = new StoredMesh(
      folder,
      passphrase,
      JSON.parse(await readFile(join(folder, "start.json"), "utf8")) as Ports,
    );
    await mesh.untilPortsAreFree();
    return mesh;
  }

  file(...names: readonly string[]): string {
    return join(this.folder, ...names);
  }

  /** The registry contains its validators' endpoints, so it can only run at its own ports. */
  async untilPortsAreFree(): Promise<void> {
    const { chainPort, gatewayPort, validatorPorts } = this.#ports;
    const ports = [chainPort, gatewayPort, ...validatorPorts];
    await eventually("its ports are free", async () => (await areFree(ports)) || undefined, 900);
  }

  /** Runs a command of the program on the data of one role. */
  succeed(role: string, ...words: readonly string[]): Promise<string> {
    return succeed(this.#words(role, words), this.#environment);
  }

  command(role: string, ...words: readonly string[]): ReturnType<typeof command> {
    return command(this.#words(role, words), this.#environment);
  }

  /** Starts the mesh like a user, and repeats this if the machine was too busy for the demonstration. */
  async start(): Promise<Ended> {
    for (let attempt = 1; ; attempt++) {
      const ended = await command(["start", "--persist", "--once", "--data", this.folder]).ended;
      if (attempt === ATTEMPTS || !ended.stderr.includes("(too-slow)")) return ended;
    }
  }

  /** Starts a command that runs until it is stopped, and resolves with its first line. */
  async serve(role: string, ...words: readonly string[]): Promise<string> {
    const started = daemon(this.#words(role, words), this.file("..", `${words[0]}.log`), this.#environment);
    this.#daemons.push(started);
    return started.ready;
  }

  /** Runs only the chain and the validators, until `stop`. */
  async run(): Promise<void> {
    this.#node = await startKeptChain({ folder: this.folder, port: this.#ports.chainPort });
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
    const node = await startKeptChain({ folder, port: 0 });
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

  get #environment(): Record<string, string> {
    return { SWARMKEEP_PASSPHRASE: this.#passphrase };
  }

  #words(role: string, words: readonly string[]): string[] {
    return [...words, "--data", this.file(...role.split("/"))];
  }
}
