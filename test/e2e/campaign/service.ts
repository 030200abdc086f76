/** Runs a daemon by the rules of its unit in deploy/systemd, but with a shorter pause before a restart. */
import { readFileSync } from "node:fs";

import type { daemon } from "../processes.js";

const RESTART_MILLISECONDS = 2_000;
/** `Restart=on-failure` and `RestartPreventExitStatus`. */
const FINAL_CODES: readonly unknown[] = [0, 2, 4];

type Daemon = ReturnType<typeof daemon>;

export class Service {
  readonly #spawn: (words: readonly string[]) => Daemon;
  readonly #onExit: (code: number | string) => void;
  #running: Daemon | undefined;
  #restart: NodeJS.Timeout | undefined;

  constructor(spawn: (words: readonly string[]) => Daemon, onExit: (code: number | string) => void) {
    this.#spawn = spawn;
    this.#onExit = onExit;
  }

  /** Returns the ids of the daemon and its children, or only of those that run the given program. */
  pids(program?: string): number[] {
    const pid = this.#running?.child.pid;
    if (pid === undefined) return [];
    const all = [pid, ...readProc(`${pid}/task/${pid}/children`).split(" ").filter(Boolean).map(Number)];
    return all.filter((one) => program === undefined || readProc(`${one}/comm`) === program);
  }

  /** @param words further options for this run */
  start(words: readonly string[] = []): void {
    const running = (this.#running = this.#spawn(words));
    void running.ended.then((code) => {
      if (this.#running !== running) return;
      this.#running = undefined;
      this.#onExit(code);
      if (!FINAL_CODES.includes(code)) this.#restart = setTimeout(() => this.start(words), RESTART_MILLISECONDS);
    });
  }

  /** Kills the daemon, by default with its children. It stays down until `start`. */
  async kill(pids = this.pids(), signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    const running = this.#running;
    this.#running = undefined;
    clearTimeout(this.#restart);
    signalAll(pids, signal);
    await running?.ended;
  }

  /** Ends the daemon as `systemctl stop` does. */
  stop(): Promise<void> {
    return this.kill(this.pids().slice(0, 1), "SIGTERM");
  }
}

export function signalAll(pids: readonly number[], signal: NodeJS.Signals): void {
  for (const pid of pids) {
    try {
      process.kill(pid, signal);
    } catch {
      // The process has already ended.
    }
  }
}

/** Returns an empty text for a process that has ended. */
function readProc(path: string): string {
  try {
    return readFileSync(`/proc/${path}`, "utf8").trim();
  } catch {
    return "";
  }
}
