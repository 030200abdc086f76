/** One organisation's machine: a network namespace, a home folder with the usual data folders, and its own passphrase. */
import { copyFile, mkdir, readFile } from "node:fs/promises";
import { basename, join } from "node:path";

import { Service, signalAll } from "../campaign/service.js";
import type { Host } from "../network/host.js";
import { command, daemon } from "../processes.js";
import { eventually } from "../waiting.js";

export class Organisation {
  readonly name: string;
  readonly host: Host;
  readonly home: string;
  readonly passphrase: string;
  readonly node: Service;
  readonly validator: Service;
  readonly #logOf: (group: string) => string;

  /** @param folders `homes` for its home folder, and `logs` for those of its daemons */
  constructor(name: string, host: Host, folders: { readonly homes: string; readonly logs: string }) {
    this.name = name;
    this.host = host;
    this.home = join(folders.homes, name);
    this.passphrase = `the passphrase of ${name}`;
    this.#logOf = (group) => join(folders.logs, `${group}-${name}.log`);
    const service = (group: string, ...words: string[]): Service => {
      const log = this.#logOf(group);
      return new Service(
        () => daemon([group, "run", ...words], log, this.#environment(), host),
        (code) => console.log(`${group} of ${name} has exited with ${code}`),
      );
    };
    this.node = service("chain", "--chain-file", this.file("chain.json"));
    this.validator = service("validator", "--mesh", this.file("mesh.json"));
  }

  /** Returns how often its validator has got its share from the other members. */
  async countRepairs(): Promise<number> {
    return (await readFile(this.#logOf("validator"), "utf8")).split("the share was repaired").length - 1;
  }

  /** Returns the path of a file in its home folder. */
  file(name: string): string {
    return join(this.home, name);
  }

  /** Returns the path of a file in the usual data folder of a role. */
  data(role: string, ...names: string[]): string {
    return join(this.home, ".swarmkeep", role, ...names);
  }

  /** Copies a file of another organisation to its home folder, and returns the copy's path. */
  async receive(path: string, name = basename(path)): Promise<string> {
    await mkdir(this.home, { recursive: true });
    if (path !== this.file(name)) await copyFile(path, this.file(name));
    return this.file(name);
  }

  /**
   * Runs `swarmkeep` with the words of `line`, and returns its output. `~/` stands for the home folder.
   * @throws Error with the command's errors, unless it succeeds and uses all its options
   */
  async run(line: string, passphrase = this.passphrase): Promise<string> {
    const words = line.split(" ").map((word) => word.replace(/^~\//, `${this.home}/`));
    const environment = { ...this.#environment(), SWARMKEEP_PASSPHRASE: passphrase };
    const { code, stdout, stderr } = await command(words, environment, this.host).ended;
    if (code === 0 && !stderr.includes("option-unread")) return stdout;
    throw new Error(`${this.name}: swarmkeep ${line} ended with ${code}: ${stderr}`);
  }

  async json<T>(line: string): Promise<T> {
    return JSON.parse(await this.run(`${line} --json`)) as T;
  }

  /** Stops both daemons as a service manager does. */
  async stop(): Promise<void> {
    for (const service of [this.validator, this.node]) {
      signalAll(service.pids().slice(0, 1), "SIGTERM");
      await eventually(`a daemon of ${this.name} has ended`, async () => service.pids().length === 0 || undefined);
      await service.kill();
    }
  }

  #environment(): Record<string, string> {
    return { HOME: this.home, SWARMKEEP_PASSPHRASE: this.passphrase };
  }
}
