/** HTTP caches in front of validators (docs/devices/traffic.md). A device verifies everything that they send. */
import type { ClientAnswer, ClientRequest } from "../../base/net/client.js";
import { PROBE_MILLISECONDS } from "../../base/net/dialling.js";
import { httpRequest } from "../../base/net/http-request.js";
import { outgoingAgent } from "../../base/net/outgoing-agent.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { FetchLimits } from "../nearby/nearby.js";
import type { Question } from "./transport.js";

/** Limits of a request to a mirror, and the seconds for which it may wait for a newer list. */
export type MirrorRequest = FetchLimits & Pick<ClientRequest, "onBegun"> & { readonly waitSeconds?: number };

export class Mirror {
  readonly #url: URL;
  readonly #connections: ReturnType<typeof outgoingAgent>;
  readonly #onWarning: ((warning: SwarmkeepError) => void) | undefined;
  #isFailing = false;

  /**
   * Validates the mirror's URL.
   * @throws SwarmkeepError `bad-mirror`
   */
  constructor(address: string, onWarning?: (warning: SwarmkeepError) => void) {
    if (!/^https?:\/\/[^?#@]+$/i.test(address) || !URL.canParse(address)) {
      const shown = address.replace(/[^/]*@/, "***@").slice(0, 100);
      throw new SwarmkeepError(`${JSON.stringify(shown)} is not a valid address of a mirror`, {
        kind: "usage",
        code: "bad-mirror",
        advice: "Give an HTTP or HTTPS address without a password or a query, such as http://mirror.example.com.",
      });
    }
    this.#url = new URL(address);
    // By default, the kernel would probe the connection each second between two requests.
    this.#connections = outgoingAgent(this.#url.protocol, { keepAlive: true, keepAliveMsecs: PROBE_MILLISECONDS });
    this.#onWarning = onWarning;
  }

  /**
   * Sends a query to the mirror. Of consecutive failures, only the first causes a warning.
   * @throws SwarmkeepError `mirror-failed`; the signal's reason
   */
  async ask<T>(
    question: Question<T>,
    limits: FetchLimits,
    signal: AbortSignal | undefined,
    onAnswer?: (answer: Pick<ClientAnswer, "headers">) => void,
  ): Promise<T> {
    try {
      const result = await question((path, onBegun) => this.get(path, { ...limits, onBegun }, signal, onAnswer));
      this.#isFailing = false;
      return result;
    } catch (cause) {
      signal?.throwIfAborted();
      const error = new SwarmkeepError(
        `the mirror ${this.#url.href} gave no valid answer: ${(cause as Error).message}`,
        {
          kind: "network",
          code: "mirror-failed",
          advice: "Check that the mirror reaches current validators. Until it does, the agent asks them directly.",
          cause,
        },
      );
      if (!this.#isFailing) this.#onWarning?.(error);
      this.#isFailing = true;
      throw error;
    }
  }

  /**
   * Returns the unverified body of one answer.
   * @param limits with `waitSeconds`, the mirror may hold the request until it has news. That is asked for in a header
   * (RFC 7240), which a cache that is not set up for it ignores
   */
  async get(
    path: string,
    { maximumAnswerBytes = 100_000, timeoutMilliseconds = 10_000, waitSeconds, onBegun }: MirrorRequest,
    signal: AbortSignal | undefined,
    onAnswer?: (answer: Pick<ClientAnswer, "headers">) => void,
  ): Promise<Uint8Array> {
    const answer = await httpRequest(this.#url.href.replace(/\/$/, "") + path, {
      agent: this.#connections,
      maximumBytes: maximumAnswerBytes,
      milliseconds: timeoutMilliseconds,
      readsBody: (status) => (onBegun?.(), status === 200),
      ...(waitSeconds !== undefined && { isHeld: true, headers: { prefer: `wait=${waitSeconds}` } }),
      signal,
    });
    if (answer.status === 401 || answer.status === 403)
      throw new Error(`it, or a firewall in front of it, refuses access to ${path} (HTTP ${answer.status})`);
    if (answer.status !== 200) throw new Error(`the status of ${path} is ${answer.status}`);
    onAnswer?.(answer);
    return new Uint8Array(answer.body);
  }

  close(): void {
    this.#connections.destroy();
  }
}
