/** One validator as a process, which is killed, frozen and restarted by its pid. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";

import type { Host } from "./network/host.js";
import { daemon } from "./processes.js";
import { HEALTH_MILLISECONDS, eventually } from "./waiting.js";

/** The response of `/health`. */
export interface Health {
  readonly spendingWarning: string | null;
  readonly ok: boolean;
  readonly reason: string | null;
  readonly silence: string | null;
  readonly finalisedBlock: number | null;
  readonly generation: number | null;
  readonly seat: number | null;
  readonly groupKey: string | null;
  readonly head: number | null;
  readonly headSignedByBoth: boolean;
  readonly reachable: boolean | null;
}

export interface ValidatorPlace {
  /** Number of the validator, from 1. */
  readonly number: number;
  readonly account: string;
  readonly folder: string;
  readonly meshFile: string;
  readonly port: number;
  readonly sidePort: number;
  readonly estPort: number;
  /** Its host, if it is not this one. */
  readonly host?: Host;
}

export interface StartOptions {
  /** Failpoint that kills it (src/base/runtime/failpoint.ts). */
  readonly failpoint?: string;
  /** Replaces the mesh file of the mesh. */
  readonly meshFile?: string;
  readonly environment?: Record<string, string>;
}

type Process = ReturnType<typeof daemon>;

export class ValidatorProcess {
  readonly place: ValidatorPlace;
  readonly logFile: string;
  #process: Process | undefined;

  constructor(place: ValidatorPlace) {
    this.place = place;
    this.logFile = join(place.folder, "..", `validator-${place.number}.log`);
  }

  get isUp(): boolean {
    return this.#process !== undefined;
  }

  get pid(): number {
    const pid = this.#process?.child.pid;
    if (pid === undefined) throw new Error(`validator ${this.place.number} does not run`);
    return pid;
  }

  /** Resolves at the end of the current process, with its signal or exit code. */
  get ended(): Promise<NodeJS.Signals | number> {
    if (this.#process === undefined) throw new Error(`validator ${this.place.number} does not run`);
    return this.#process.ended;
  }

  /** Starts the process; it listens when this resolves. If it may be killed before that, see `spawn`. */
  async start(options: StartOptions = {}): Promise<void> {
    await this.spawn(options).ready;
  }

  spawn({ failpoint, meshFile, environment }: StartOptions = {}): Process {
    if (this.#process !== undefined) throw new Error(`validator ${this.place.number} runs already`);
    const { folder, meshFile: own, host } = this.place;
    const args = ["validator", "run", "--json", "--data", folder, "--mesh", meshFile ?? own];
    const armed = failpoint === undefined ? {} : { SWARMKEEP_FAILPOINT: failpoint };
    const started = daemon(args, this.logFile, { ...environment, ...armed }, host);
    this.#process = started;
    void started.ended.then(() => {
      if (this.#process === started) this.#process = undefined;
    });
    return started;
  }

  /** Sends a signal. Waits for the end of the process if the signal ends it. */
  async signal(signal: NodeJS.Signals): Promise<void> {
    const running = this.#process;
    if (running === undefined) return;
    running.child.kill(signal);
    if (signal !== "SIGSTOP" && signal !== "SIGCONT") await running.ended;
  }

  async kill(): Promise<void> {
    await this.signal("SIGKILL");
  }

  async restart(options: StartOptions = {}): Promise<void> {
    await this.kill();
    await this.start(options);
    await this.inOffice();
  }

  async health(): Promise<Health> {
    const { host, sidePort } = this.place;
    if (host !== undefined) return JSON.parse(await host.ask(sidePort, "/health")) as Health;
    const response = await fetch(`http://127.0.0.1:${sidePort}/health`, {
      signal: AbortSignal.timeout(HEALTH_MILLISECONDS),
    });
    return (await response.json()) as Health;
  }

  /** Waits until it holds its share and may sign. */
  inOffice(seconds = 120): Promise<Health> {
    return eventually(
      `validator ${this.place.number} is in office`,
      async () => {
        const health = await this.health();
        return health.ok && health.seat !== null ? health : undefined;
      },
      seconds,
    );
  }

  /** The last lines of its log, for the message of a failed test. */
  async lastLines(count = 15): Promise<string> {
    const text = await readFile(this.logFile, "utf8").catch(() => "");
    return text.trimEnd().split("\n").slice(-count).join("\n");
  }
}
