/** Posts JSON to one URL over keep-alive connections. */
import { setMaxListeners } from "node:events";
import type { Agent as HttpAgent } from "node:http";

import { type HttpAnswer, httpRequest } from "./http-request.js";
import { outgoingAgent } from "./outgoing-agent.js";

/** Milliseconds for which an idle connection is kept. Servers keep it for at least five seconds. */
const IDLE_MILLISECONDS = 4_000;

export class JsonPoster {
  readonly #url: URL;
  readonly #headers: Readonly<Record<string, string>>;
  readonly #maximumBytes: number;
  readonly #agent: HttpAgent;
  readonly #closing = new AbortController();

  /** @param url `http:` or `https:`, without credentials */
  constructor(url: string, headers: Readonly<Record<string, string>>, maximumBytes: number) {
    this.#url = new URL(url);
    this.#headers = { ...headers, "content-type": "application/json" };
    this.#maximumBytes = maximumBytes;
    this.#agent = outgoingAgent(this.#url.protocol, { keepAlive: true, timeout: IDLE_MILLISECONDS });
    setMaxListeners(0, this.#closing.signal);
  }

  /** @throws as `httpRequest` */
  post(value: unknown, milliseconds: number): Promise<HttpAnswer> {
    const body = Buffer.from(JSON.stringify(value));
    const headers = { ...this.#headers, "content-length": body.length };
    const limits = { maximumBytes: this.#maximumBytes, milliseconds, signal: this.#closing.signal };
    return httpRequest(this.#url, { agent: this.#agent, method: "POST", headers, body, ...limits });
  }

  /** Ends all requests and connections, also those that are still being opened, and refuses further ones. */
  close(): void {
    this.#closing.abort();
    this.#agent.destroy();
  }
}
