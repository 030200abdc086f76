/** Scripted clients that wait for lists at one validator, each like a lane of the agent's `ListWatch`. */
import { announcing } from "../../src/base/compat/peer.js";
import { type ClientOptions, createClient } from "../../src/base/net/client.js";
import { pause } from "../../src/base/runtime/clock.js";
import { backoff } from "../../src/base/runtime/retry.js";
import { listQuestion } from "../../src/ca/client/list-question.js";
import { CA_PATH } from "../../src/ca/core/paths.js";
import { WAIT } from "../../src/ca/core/x509/list-changes.js";
import { PUT_OFF, REST, SHORT_WAIT } from "../../src/device/revocation/list-watch.js";
import { WAIT_SECONDS } from "../../src/device/revocation/wait-servers.js";

export class WaitingCrowd {
  /** The newest list of each client, unverified. */
  readonly lists: (Uint8Array | undefined)[] = [];
  readonly counts = { answers: 0, putOff: 0, failures: 0 };
  /** One for each client, since adding a listener to a shared signal takes linear time. */
  readonly #stops: AbortController[] = [];

  /** Starts a client, which first downloads the whole list. */
  add(options: ClientOptions): void {
    const stop = new AbortController();
    void this.#run(this.#stops.push(stop) - 1, options, stop.signal);
  }

  stop(): void {
    for (const stop of this.#stops) stop.abort();
  }

  async #run(position: number, options: ClientOptions, signal: AbortSignal): Promise<void> {
    const client = createClient(options);
    let [isLong, restMilliseconds, failures] = [false, 0, 0];
    const get = async (asked: string): Promise<Uint8Array> => {
      if (asked === CA_PATH.crl) return (await client.request({ method: "GET", path: asked, signal })).body;
      const seconds = isLong ? WAIT_SECONDS : SHORT_WAIT.seconds;
      const path = announcing("brief-waits", `${asked}&${WAIT}=${seconds}`);
      const timeoutMilliseconds = 1000 * (seconds + 30);
      const { body, headers } = await client.request({
        method: "GET",
        path,
        isHeld: true,
        timeoutMilliseconds,
        signal,
      });
      restMilliseconds = 1000 * Number(headers?.["retry-after"] ?? 0) * (1 + PUT_OFF.jitter * Math.random());
      if (restMilliseconds > 0) this.counts.putOff++;
      isLong = true;
      return body;
    };
    while (!signal.aborted) {
      try {
        this.lists[position] = await listQuestion(CA_PATH.crl, this.lists[position], () => undefined)(get);
        this.counts.answers++;
        failures = 0;
      } catch {
        this.counts.failures++;
        restMilliseconds = backoff(failures++, REST, Math.random());
      }
      if (restMilliseconds === 0) continue;
      await pause(restMilliseconds, signal);
      [isLong, restMilliseconds] = [false, 0];
    }
    client.close();
  }
}
