/** The clock of a mesh that skips waits: its chain, its processes and this one are set ahead together. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";

import { shiftedClock } from "../../scripts/tooling/test-clock.mjs";
import type { Endpoint } from "../../src/ledger/endpoint.js";
import { SCRYPT_CACHE_OPTION } from "../program-caches.js";

const SKEWED_CLOCK = new URL("./skewed-clock.mjs", import.meta.url).href;

/** Returns the environment for a process whose clock is ahead, or behind for negative seconds. Its children inherit it. */
export const clockAhead = (seconds: number): Record<string, string> => ({
  NODE_OPTIONS: `${SCRYPT_CACHE_OPTION} --import ${SKEWED_CLOCK}`,
  SKEW: String(seconds),
});

export class MeshClock {
  readonly #file: string;
  readonly #before = { now: Date.now, variables: { ...process.env } };
  #skew = 0;
  #rested = 0;
  #advancedAt = -Infinity;

  /** Applies to this process, and to those that it starts, until `close`. No other mesh may be in use meanwhile. */
  constructor(folder: string) {
    const { now, variables } = this.#before;
    this.#file = join(folder, "skew");
    writeFileSync(this.#file, "0");
    process.env["SKEW_FILE"] = this.#file;
    process.env["NODE_OPTIONS"] = `${variables["NODE_OPTIONS"] ?? ""} --import ${SKEWED_CLOCK}`;
    Date.now = () => now() + 1000 * (this.#rested + this.#skew);
  }

  /** Real seconds since the last call of `advance`. */
  get steadySeconds(): number {
    return (performance.now() - this.#advancedAt) / 1000;
  }

  /** Timers keep their times: members in office whose lease of a minute ends by this sign again within 10 s. */
  async advance(chain: Endpoint, seconds: number): Promise<void> {
    if (seconds <= 0) return;
    this.#skew += seconds;
    this.#advancedAt = performance.now();
    // Validators first: they stop signing if the chain is ahead of their clocks.
    writeFileSync(this.#file, String(this.#skew));
    await chain.send("evm_increaseTime", [seconds]);
    await chain.send("evm_mine");
  }

  /**
   * Lets time pass while no process of the mesh runs. Every program that starts afterwards has the new time, also in TLS.
   * Requires libfaketime.
   */
  rest(seconds: number): void {
    Object.assign(process.env, shiftedClock(this.#skew + seconds));
    this.#rested += this.#skew + seconds;
    this.#skew = 0;
    writeFileSync(this.#file, "0");
  }

  close(): void {
    const { now, variables } = this.#before;
    Date.now = now;
    for (const name of ["SKEW_FILE", "NODE_OPTIONS", ...Object.keys(shiftedClock(0))]) {
      if (variables[name] === undefined) delete process.env[name];
      else process.env[name] = variables[name];
    }
  }
}
