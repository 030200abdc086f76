/** Agents that wait for the revocation list, as `device run` does for a server. */
import { pause } from "../../../src/base/runtime/clock.js";
import type { Agent } from "../../../src/device/agent.js";
import { CHECK_SECONDS } from "../../../src/device/schedule.js";
import { note } from "../progress.js";
import type { Device } from "./agents.js";

export class Gateways {
  readonly #lists = new Map<Agent, Uint8Array | undefined>();
  readonly #stop = new AbortController();
  readonly #loops: Promise<void>[] = [];

  /** Starts one gateway after the other, each with its first list. */
  async start(devices: readonly Device[]): Promise<void> {
    for (const device of devices) {
      const agent = await device.open();
      this.#lists.set(agent, await agent.crl());
      this.#loops.push(this.#follow(agent));
    }
  }

  /** Returns whether the newest list of every gateway passes a test. */
  allHave(isWanted: (list?: Uint8Array) => boolean): boolean {
    return [...this.#lists.values()].every((list) => isWanted(list));
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#loops);
  }

  async #follow(agent: Agent): Promise<void> {
    const { signal } = this.#stop;
    const fail = (error: unknown): void => void (signal.aborted || note(`a gateway: ${String(error)}`));
    let news = new AbortController();
    const watching = agent.watchCrl(signal, () => news.abort()).catch(fail);
    while (!signal.aborted) {
      news = new AbortController();
      await agent.crl(signal).then((list) => this.#lists.set(agent, list), fail);
      await pause(1000 * CHECK_SECONDS.list, AbortSignal.any([signal, news.signal]));
    }
    await watching;
    await agent.close();
  }
}
