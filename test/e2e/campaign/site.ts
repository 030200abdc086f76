/** One organisation's machine: a network namespace with its own disk and clock, a ledger node and a validator. */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { TYPESCRIPT } from "../../tools.js";
import type { Host } from "../network/host.js";
import { daemon, succeed } from "../processes.js";
import type { Behaviour } from "./endpoint-proxy.js";
import type { Recorder } from "./history.js";
import { Service } from "./service.js";

const PORT = { validator: 7401, side: 7402, chain: 7410, node: 8545, endpoint: 8600 } as const;
const PROXY = fileURLToPath(new URL("./endpoint-proxy.ts", import.meta.url));
const PRUNE = fileURLToPath(new URL("./prune.ts", import.meta.url));
const SKEWED_CLOCK = new URL("../skewed-clock.mjs", import.meta.url).href;
const DISK_BYTES = 2 ** 31;

export class Site {
  readonly number: number;
  readonly host: Host;
  readonly node: Service;
  readonly validator: Service;
  /** The mount point of its disk, and the data folder on it. */
  readonly disk: string;
  readonly data: string;
  /** These files are not on its disk. */
  readonly meshFile: string;
  readonly backup: string;
  readonly #clockFile: string;
  readonly #isNamed: boolean;
  #proxy: ChildProcess | undefined;

  /** @param isNamed whether others reach it by a host name, so that its address can change */
  constructor(number: number, host: Host, folder: string, chainFile: string, recorder: Recorder, isNamed: boolean) {
    this.#isNamed = isNamed;
    this.number = number;
    this.host = host;
    this.disk = join(folder, `site-${number}`);
    this.data = join(this.disk, "validator");
    this.meshFile = `${this.disk}.json`;
    this.backup = `${this.disk}.backup`;
    this.#clockFile = `${this.disk}.clock`;
    const environment = { NODE_OPTIONS: `--import=${SKEWED_CLOCK}`, SKEW_FILE: this.#clockFile };
    const service = (name: string, ...words: string[]): Service => {
      const log = join(recorder.folder, `${name}-${number}.log`);
      return new Service(
        (more) => daemon([name, "run", "--data", this.data, ...words, ...more], log, environment, host),
        (code) => recorder.add("exit", { site: number, daemon: name, code }),
      );
    };
    this.node = service("chain", "--chain-file", chainFile);
    this.validator = service("validator", "--mesh", this.meshFile, "--side-port", String(PORT.side));
  }

  get hostName(): string {
    return this.#isNamed ? `site-${this.number}.test` : this.host.address;
  }

  get #listenHost(): string {
    return this.#isNamed ? "0.0.0.0" : this.host.address;
  }

  get rpc(): string {
    return `http://${this.hostName}:${PORT.endpoint}`;
  }

  get endpoint(): string {
    return `${this.hostName}:${PORT.validator}`;
  }

  async create(): Promise<void> {
    const { host } = this;
    await mkdir(this.disk);
    await host.run("mount", ["-t", "tmpfs", "-o", `size=${DISK_BYTES},mode=700`, "tmpfs", this.disk]);
    await this.setClock(0);
    const [program = "", ...words] = [...host.enter, process.execPath, ...TYPESCRIPT, PROXY, this.#listenHost];
    this.#proxy = spawn(program, [...words, `${PORT.endpoint}`, `${PORT.node}`], {
      stdio: ["pipe", "ignore", "inherit"],
    });
    await this.initialise();
  }

  /** Creates the keys that its folder lacks, and its member file. */
  async initialise(): Promise<void> {
    const identity = [`--operator=site-${this.number}`, "--scope=geo:u33", "--fast-keystore"];
    const ports = [
      `--listen=${this.#listenHost}:${PORT.validator}`,
      `--endpoint=${this.endpoint}`,
      `--chain-listen=${this.#listenHost}:${PORT.chain}`,
    ];
    await succeed(["validator", "init", "--data", this.data, ...identity, ...ports]);
  }

  /** Runs its stopped node until CometBFT has only the newest blocks. */
  prune(): Promise<void> {
    return this.host.run(process.execPath, [...TYPESCRIPT, PRUNE, this.data]);
  }

  /** Sets the clock of the validator and the bridge. The engines read the kernel's clock, which all sites share. */
  setClock(secondsAhead: number): Promise<void> {
    return writeFile(this.#clockFile, String(secondsAhead));
  }

  setEndpoint(behaviour: Behaviour): void {
    this.#proxy?.stdin?.write(`${behaviour}\n`);
  }

  resizeDisk(bytes = DISK_BYTES): Promise<void> {
    return this.host.run("mount", ["-o", `remount,size=${bytes}`, this.disk]);
  }

  async health(): Promise<{ state: string; cause: string | null; reason: string | null }> {
    return JSON.parse(await this.host.ask(PORT.side, "/health"));
  }

  /** Returns the height of its node's last vote, or 0. */
  async votedHeight(): Promise<number> {
    const text = await readFile(join(this.data, "chain/data/signed.json"), "utf8").catch(() => "{}");
    const { height, step = 0 } = JSON.parse(text) as { height?: string; step?: number };
    return step > 0 ? Number(height) : 0;
  }
}
