/** A host of the virtual network in slow-network.ts. */
import { type ChildProcess, spawn } from "node:child_process";
import { get } from "node:http";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { createInterface } from "node:readline";

import { HEALTH_MILLISECONDS } from "../waiting.js";

const RELAY = fileURLToPath(new URL("./relay.mjs", import.meta.url));
/** Reserved for network tests (RFC 2544). */
const NETWORK = "198.18.77";
/** No interface has this address: packets to it are lost without an error. */
export const NOWHERE = "02:00:00:00:ff:ff";

export interface HostOptions {
  /** Number from 1 to 100. */
  readonly number: number;
  /** Folder for Unix sockets. */
  readonly folder: string;
  /** A process in its namespace; undefined for the namespace of this process. */
  readonly pid: number | undefined;
}

export class Host {
  readonly #options: HostOptions;
  /** Addresses to which its packets are dropped. */
  readonly #dropped = new Set<string>();
  readonly #relays = new Map<number, Promise<ChildProcess>>();

  #hasMoved = false;

  constructor(options: HostOptions) {
    this.#options = options;
  }

  get address(): string {
    return `${NETWORK}.${this.#options.number + (this.#hasMoved ? 100 : 0)}`;
  }

  /** Gives the host its other address. Its peers get no notice, and their packets to the previous address are lost. */
  async move(): Promise<void> {
    const previous = this.address;
    this.#hasMoved = !this.#hasMoved;
    await this.batch([`address delete ${previous}/24 dev e0`, `address add ${this.address}/24 dev e0`]);
  }

  /** Command prefix that runs a program on this host. */
  get enter(): readonly string[] {
    const { pid } = this.#options;
    return pid === undefined ? [] : ["nsenter", `--net=/proc/${pid}/ns/net`];
  }

  /** @throws Error with the standard error of a program that fails */
  run(program: string, words: readonly string[], input = ""): Promise<void> {
    const [first = "", ...rest] = [...this.enter, program, ...words];
    const child = spawn(first, rest, { stdio: ["pipe", "ignore", "pipe"] });
    let said = "";
    child.stderr.setEncoding("utf8").on("data", (text: string) => (said += text));
    child.stdin.on("error", () => undefined).end(input);
    return new Promise((resolve, reject) => {
      child.once("error", reject);
      child.once("close", (code) => (code === 0 ? resolve() : reject(new Error(`${program}: ${said || code}`))));
    });
  }

  /** Runs commands of `ip`. */
  batch(lines: readonly string[]): Promise<void> {
    return this.run("ip", ["-batch", "-"], `${lines.join("\n")}\n`);
  }

  async dropTo(others: readonly Host[]): Promise<void> {
    const addresses = others.map(({ address }) => address);
    await this.batch(addresses.map((one) => `neighbour replace ${one} lladdr ${NOWHERE} nud permanent dev e0`));
    for (const address of addresses) this.#dropped.add(address);
  }

  async heal(): Promise<void> {
    if (this.#dropped.size === 0) return;
    await this.batch([...this.#dropped].map((one) => `neighbour delete ${one} dev e0`));
    this.#dropped.clear();
  }

  /** Sends an HTTP request to a port of this host's loopback. Does not use the virtual network. */
  async ask(port: number, path: string): Promise<string> {
    const relay = this.#relays.get(port) ?? this.#startRelay(port);
    this.#relays.set(port, relay);
    await relay;
    return new Promise((resolve, reject) => {
      const request = get({ socketPath: this.#socketOf(port), path, timeout: HEALTH_MILLISECONDS }, (response) => {
        let text = "";
        response.setEncoding("utf8").on("data", (part: string) => (text += part));
        response.once("end", () => resolve(text)).once("error", reject);
      });
      request.once("error", reject).once("timeout", () => request.destroy(new Error("no answer in time")));
    });
  }

  close(): void {
    for (const relay of this.#relays.values()) void relay.then(({ stdin }) => stdin?.end());
  }

  #socketOf(port: number): string {
    return join(this.#options.folder, `${this.#options.number}-${port}`);
  }

  async #startRelay(port: number): Promise<ChildProcess> {
    const [first = "", ...rest] = [...this.enter, process.execPath, RELAY, this.#socketOf(port), String(port)];
    const child = spawn(first, rest, { stdio: ["pipe", "pipe", "inherit"] });
    await new Promise((resolve, reject) => {
      createInterface({ input: child.stdout }).once("line", resolve);
      child.once("error", reject).once("exit", () => reject(new Error("the relay ended")));
    });
    return child;
  }
}
