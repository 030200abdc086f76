/**
 * A virtual Ethernet with delay, packet loss and partitions. Each host is a network namespace; this process is one of them.
 * Links are VDE's switch and packet filters, because many kernels lack netem. The network has no route to others, and ends
 * with this process.
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { type Server, type Socket, connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";

import { eventually } from "../waiting.js";
import { Host } from "./host.js";

const run = promisify(execFile);
/** Required programs. */
export const PROGRAMS = ["ip", "unshare", "nsenter", "vde_switch", "wirefilter"];
/** Number of links that a packet passes, and a packet with its response. */
const PASSAGES = { oneWay: 2, bothWays: 4 } as const;

export interface Links {
  /** Round-trip time between any two hosts. */
  readonly roundTripMilliseconds: number;
  /** Percentage of lost packets in each direction. */
  readonly lossPercent: number;
}

export class SlowNetwork {
  readonly #folder: string;
  readonly #links: Links;
  readonly #hosts: Host[] = [];
  readonly #children: ChildProcess[] = [];
  readonly #filters = new Map<Host, ChildProcess>();
  readonly #servers: Server[] = [];
  /** Connections of other hosts to published ports. */
  readonly #forwarded = new Set<Socket>();

  private constructor(folder: string, links: Links) {
    this.#folder = folder;
    this.#links = links;
  }

  /** @param count number of hosts. The first one is this process, which must have its own network namespace. */
  static async open(count: number, links: Links): Promise<SlowNetwork> {
    const network = new SlowNetwork(await mkdtemp(join(tmpdir(), "swarmkeep-net-")), links);
    try {
      network.#spawn("vde_switch", ["--sock", network.#switch]);
      await eventually("the switch runs", async () => existsSync(join(network.#switch, "ctl")) || undefined);
      for (let number = 1; number <= count; number++) await network.#addHost(number);
      return network;
    } catch (error) {
      await network.close();
      throw error;
    }
  }

  get #switch(): string {
    return join(this.#folder, "switch");
  }

  /** Returns a host by its number, from 1, which is this process. */
  host(number: number): Host {
    const host = this.#hosts[number - 1];
    if (host === undefined) throw new RangeError(`there are ${this.#hosts.length} hosts, and no host ${number}`);
    return host;
  }

  async #addHost(number: number): Promise<void> {
    const { roundTripMilliseconds, lossPercent } = this.#links;
    const plugs = ["-v", `${this.#switch}:tap://e0`];
    const delay = ["-d", String(roundTripMilliseconds / PASSAGES.bothWays)];
    const loss = ["-l", String(lossPercent / PASSAGES.oneWay)];
    const unshared = number === 1 ? [] : ["unshare", "--net"];
    const [program = "", ...words] = [...unshared, "wirefilter", ...plugs, ...delay, ...loss];
    // The namespace exists as long as the filter.
    const filter = this.#spawn(program, words);
    const host = new Host({ number, folder: this.#folder, pid: number === 1 ? undefined : filter.pid });
    this.#filters.set(host, filter);
    this.#hosts.push(host);
    const hasInterface = async (): Promise<true> => (await host.run("ip", ["link", "show", "e0"]), true);
    await eventually(`host ${number} has its interface`, hasInterface);
    await host.batch(["link set lo up", `address add ${host.address}/24 dev e0`, "link set e0 up"]);
  }

  /** Forwards a port of the first host to the same port of its loopback. @returns the address for other hosts */
  async publish(port: number): Promise<string> {
    const { address } = this.host(1);
    const server = createServer((far) => {
      const near = connect(port, "127.0.0.1");
      this.#forwarded.add(far);
      far.once("close", () => this.#forwarded.delete(far));
      for (const [from, to] of [
        [far, near],
        [near, far],
      ] as const) {
        from.pipe(to);
        from.on("error", () => to.destroy()).on("close", () => to.destroy());
      }
    });
    this.#servers.push(server);
    await new Promise<void>((resolve, reject) => server.once("error", reject).listen(port, address, resolve));
    return `${address}:${port}`;
  }

  /** Sets the further delay of a host's packets, in each direction. */
  delay(host: Host, milliseconds: number): void {
    const usual = this.#links.roundTripMilliseconds / PASSAGES.bothWays;
    this.#filters.get(host)?.stdin?.write(`delay ${usual + milliseconds}\n`);
  }

  /** Drops all packets between two groups of hosts, until `heal`. */
  async partition(side: readonly Host[], other: readonly Host[]): Promise<void> {
    await Promise.all([...side.map((host) => host.dropTo(other)), ...other.map((host) => host.dropTo(side))]);
  }

  async heal(): Promise<void> {
    await Promise.all(this.#hosts.map((host) => host.heal()));
  }

  async close(): Promise<void> {
    for (const server of this.#servers) server.close();
    // With unsent data for a host that is gone, a connection would last for a quarter of an hour.
    for (const socket of this.#forwarded) socket.destroy();
    for (const host of this.#hosts) host.close();
    const running = this.#children.filter(({ exitCode, signalCode }) => exitCode === null && signalCode === null);
    const ended = running.map((child) => new Promise((resolve) => child.once("close", resolve)));
    for (const { stdin } of running) stdin?.end();
    await Promise.all(ended);
    await rm(this.#folder, { recursive: true, force: true });
  }

  /** VDE's programs end when their standard input closes, so at the latest with this process. */
  #spawn(program: string, words: readonly string[]): ChildProcess {
    const child = spawn(program, words, { stdio: ["pipe", "ignore", "ignore"] });
    child.on("error", () => undefined);
    this.#children.push(child);
    return child;
  }
}

/** The reason why this machine cannot run such a network, if any. */
export async function noSlowNetwork(): Promise<string | undefined> {
  for (const program of PROGRAMS) {
    if (
      await run("sh", ["-c", `command -v ${program}`]).then(
        () => false,
        () => true,
      )
    )
      return `${program} is not installed`;
  }
  if (!existsSync("/dev/net/tun")) return "the kernel has no TAP devices";
  return run("unshare", ["--net", "true"]).then(
    () => undefined,
    () => "this user may make no network namespaces",
  );
}
