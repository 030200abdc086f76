/**
 * Virtual Ethernet segments without routers between them. Each host is a network namespace with an interface `lanN` in
 * each of its segments; this process is host 1. Links are those of slow-network.ts.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";

import { guarded } from "../processes.js";
import { eventually } from "../waiting.js";
import { Host, NOWHERE } from "./host.js";

/** In the range for network tests (RFC 2544). */
export const addressOf = (segment: number, host: number): string => `198.18.${segment}.${host}`;

export interface Running {
  readonly child: ChildProcess;
  /** Lines of its standard output and standard error so far. */
  readonly lines: readonly string[];
  /** Waits for a line. */
  says(pattern: RegExp): Promise<string>;
}

export class Segments {
  readonly folder: string;
  readonly #switches = new Set<number>();
  readonly #children: ChildProcess[] = [];

  private constructor(folder: string) {
    this.folder = folder;
  }

  /** This process must have its own network namespace. */
  static async open(): Promise<Segments> {
    return new Segments(await mkdtemp(join(tmpdir(), "swarmkeep-net-")));
  }

  /**
   * Adds a host.
   * @param lossPercent of the packets on its links, in each direction
   */
  async add(number: number, segments: readonly number[], lossPercent = 0): Promise<Host> {
    const holder =
      number === 1 ? undefined : this.start(undefined, ["unshare", "--net", "sh", "-c", "echo up; exec cat"]);
    await holder?.says(/up/);
    const host = new Host({ number, folder: this.folder, pid: holder?.child.pid });
    await host.batch(["link set lo up"]);
    for (const segment of segments) {
      const name = `lan${segment}`;
      const plugs = `${await this.#switchOf(segment)}:tap://${name}`;
      this.start(host, ["wirefilter", "-v", plugs, "-l", String(lossPercent)]);
      await eventually(`${name} exists`, async () => (await host.run("ip", ["link", "show", name]), true), 20);
      await host.batch([`address add ${addressOf(segment, number)}/24 dev ${name}`, `link set ${name} up`]);
    }
    return host;
  }

  /** Lets a host's packets to another one vanish without an error. @returns a function that ends this */
  async drop(from: Host, segment: number, to: number): Promise<() => Promise<void>> {
    const entry = `${addressOf(segment, to)} dev lan${segment}`;
    await from.batch([`neighbour replace ${entry} lladdr ${NOWHERE} nud permanent`]);
    return () => from.batch([`neighbour delete ${entry}`]);
  }

  /** Starts a program that runs until the network is closed. */
  start(host: Host | undefined, command: readonly string[], environment: Record<string, string> = {}): Running {
    const [program = "", ...words] = [...(host?.enter ?? []), ...command];
    const child = spawn(program, words, { env: { ...process.env, ...environment } });
    guarded(child);
    this.#children.push(child);
    const lines: string[] = [];
    child.on("error", (error) => lines.push(String(error)));
    for (const input of [child.stdout, child.stderr]) createInterface({ input }).on("line", (line) => lines.push(line));
    const look = async (pattern: RegExp): Promise<string> => {
      const line = lines.find((one) => pattern.test(one));
      if (line === undefined) throw new Error(`it has said: ${lines.join("\n")}`);
      return line;
    };
    return { child, lines, says: (pattern) => eventually(`${command[0]} says ${pattern}`, () => look(pattern)) };
  }

  async close(): Promise<void> {
    const running = this.#children.filter(({ pid, exitCode, signalCode }) => pid && exitCode === null && !signalCode);
    const ended = running.map((child) => once(child, "exit"));
    for (const child of running) child.kill("SIGKILL");
    await Promise.all(ended);
    for (const { stdin, stdout, stderr } of this.#children) for (const pipe of [stdin, stdout, stderr]) pipe?.destroy();
    await rm(this.folder, { recursive: true, force: true });
  }

  async #switchOf(segment: number): Promise<string> {
    const path = join(this.folder, `switch-${segment}`);
    if (!this.#switches.has(segment)) this.start(undefined, ["vde_switch", "--sock", path]);
    this.#switches.add(segment);
    await eventually("the switch runs", async () => existsSync(join(path, "ctl")) || undefined, 20);
    return path;
  }
}
