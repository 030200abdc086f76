/** Scripted clients that wait for lists at one validator, each like a lane of the agent's `ListWatch`. */
import { setTimeout as sleep } from "node:timers/promises";

import type { Endpoint } from "../../src/base/net/endpoint.js";
import { backoff } from "../../src/base/runtime/retry.js";
import { listQuestion } from "../../src/ca/client/list-question.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { BRIEF, WAIT, splitList } from "../../src/ca/core/x509/list-changes.js";
import { PUT_OFF, REST, SHORT_WAIT } from "../../src/device/revocation/list-watch.js";
import { WAIT_SECONDS } from "../../src/device/revocation/wait-servers.js";
import { BareConnection } from "./bare-connection.js";

export class WaitingCrowd {
  readonly counts = { started: 0, answers: 0, putOff: 0, failures: 0 };
  /** The clients whose list has an entry. They verify no signature. */
  readonly informed = new Set<Endpoint>();
  readonly #open = new Set<BareConnection>();
  #isStopped = false;

  /** Runs one client until `stop`. @param endpoint with the client's own local address */
  async run(endpoint: Endpoint, list: Uint8Array): Promise<void> {
    const client = { endpoint, list };
    this.counts.started++;
    for (let failures = 0; !this.#isStopped;) {
      let rest: number;
      try {
        rest = 1000 * (await this.#waitUntilPutOff(client)) * (1 + PUT_OFF.jitter * Math.random());
        this.counts.putOff++;
        failures = 0;
      } catch (error) {
        if (!this.#isStopped && this.counts.failures++ % 500 === 0) console.error(`a client failed: ${String(error)}`);
        rest = backoff(failures++, REST, Math.random());
      }
      await sleep(rest, undefined, { ref: false });
    }
  }

  stop(): void {
    this.#isStopped = true;
    for (const connection of this.#open) connection.close();
  }

  /** Repeats the wait on one connection. @returns the Retry-After that ends it */
  async #waitUntilPutOff(client: { readonly endpoint: Endpoint; list: Uint8Array }): Promise<number> {
    const connection = new BareConnection(client.endpoint);
    this.#open.add(connection);
    let [seconds, retryAfter]: [number, number] = [SHORT_WAIT.seconds, 0];
    const get = async (asked: string): Promise<Uint8Array> => {
      const path = asked === CA_PATH.crl ? asked : `${asked}&${WAIT}=${seconds}&${BRIEF}`;
      const answer = await connection.get(path, seconds + 30);
      [seconds, retryAfter] = [WAIT_SECONDS, answer.retryAfter];
      return answer.body;
    };
    try {
      for (;;) {
        client.list = await listQuestion(CA_PATH.crl, client.list, () => undefined)(get);
        this.counts.answers++;
        if (splitList(client.list).entries.length > 0) this.informed.add(client.endpoint);
        if (retryAfter > 0) return retryAfter;
      }
    } finally {
      this.#open.delete(connection);
      connection.close();
    }
  }
}
