/** Devices that enrol or renew repeatedly, with statistics of their requests. */
import type { Agent } from "../../src/device/agent.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { makeFleet, openFrom } from "./devices.js";
import type { ScenarioMesh } from "./harness.js";

/** Milliseconds between two requests of a device. */
const PAUSE = 2_500;

export interface Requests {
  readonly asked: number;
  readonly issued: number;
  /** Number of valid requests without a response in time. */
  readonly lost: number;
  readonly milliseconds: { readonly p50: number; readonly p99: number; readonly maximum: number };
}

export class AskingDevices {
  readonly #agents: Agent[];
  readonly #lostSeconds: number;
  readonly #stop = new AbortController();
  readonly #latencies: number[] = [];
  #work: Promise<void>[] = [];
  #issued = 0;
  #lost = 0;
  asked = 0;

  private constructor(agents: Agent[], lostSeconds: number) {
    this.#agents = agents;
    this.#lostSeconds = lostSeconds;
  }

  /** @param lostSeconds time after which a request counts as lost */
  static async open(mesh: ScenarioMesh, count: number, lostSeconds: number): Promise<AskingDevices> {
    const fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count }], {
      quota: 60_000,
    });
    const agents = Array.from({ length: count }, async (_, i) => (await openFrom(fleet, i)).agent);
    return new AskingDevices(await Promise.all(agents), lostSeconds);
  }

  /** Removes one device from the loops and returns it. The caller closes it. */
  takeOne(): Agent {
    return this.#agents.pop() as Agent;
  }

  begin(): void {
    this.#work = this.#agents.map((agent, i) => this.#askOn(agent, i % 2 === 0));
  }

  /** Ends the devices' loops after their current requests. */
  stop(): void {
    this.#stop.abort();
  }

  /** Waits for the current requests and closes the devices. */
  async close(): Promise<void> {
    this.stop();
    await Promise.all(this.#work);
    await Promise.all(this.#agents.map((agent) => agent.close()));
  }

  report(): Requests {
    const sorted = this.#latencies.toSorted((a, b) => a - b);
    const percentile = (p: number): number => Math.round(sorted[Math.floor((sorted.length - 1) * p)] ?? 0);
    return {
      asked: this.asked,
      issued: this.#issued,
      lost: this.#lost,
      milliseconds: { p50: percentile(0.5), p99: percentile(0.99), maximum: percentile(1) },
    };
  }

  async #askOn(agent: Agent, enrols: boolean): Promise<void> {
    let hasOne = false;
    while (!this.#stop.signal.aborted) {
      const begun = performance.now();
      this.asked += 1;
      // A fleet with so many certificates is not eligible for X.509, since a revoked device would fill the revocation
      // list.
      const how = { attempts: 60, x509: false };
      const ask: Promise<unknown> = hasOne && !enrols ? agent.renew(how) : agent.enrol(how);
      const isIssued: boolean = await ask.then(
        () => true,
        () => false,
      );
      const took = performance.now() - begun;
      this.#latencies.push(took);
      if (isIssued) this.#issued += 1;
      if (!isIssued || took > 1000 * this.#lostSeconds) this.#lost += 1;
      hasOne ||= isIssued;
      await new Promise((resolve) => setTimeout(resolve, PAUSE));
    }
  }
}
