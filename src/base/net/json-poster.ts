/** JSON by HTTP POST to one address, on connections that are kept. */
import { type AgentOptions, Agent as HttpAgent, globalAgent as httpGlobal } from "node:http";
import { Agent as HttpsAgent, globalAgent as httpsGlobal } from "node:https";

import { type HttpAnswer, httpRequest } from "./http-request.js";

/** Milliseconds for which an idle connection is kept. Servers keep it for at least five seconds. */
const IDLE_MILLISECONDS = 4_000;

export class JsonPoster {
  readonly #url: URL;
  readonly #headers: Readonly<Record<string, string>>;
  readonly #maximumBytes: number;
  readonly #agent: HttpAgent;

  /** @param url `http:` or `https:`, without credentials */
  constructor(url: string, headers: Readonly<Record<string, string>>, maximumBytes: number) {
    this.#url = new URL(url);
    this.#headers = { ...headers, "content-type": "application/json" };
    this.#maximumBytes = maximumBytes;
    // Those of the global agents include the proxies that Node is configured to use (NODE_USE_ENV_PROXY).
    const own = { keepAlive: true, timeout: IDLE_MILLISECONDS };
    this.#agent =
      this.#url.protocol === "https:"
        ? new HttpsAgent({ ...httpsGlobal.options, ...own })
        : new HttpAgent({ ...(httpGlobal as { readonly options?: AgentOptions }).options, ...own });
  }

  /** @throws as `httpRequest` */
  post(value: unknown, milliseconds: number): Promise<HttpAnswer> {
    const body = Buffer.from(JSON.stringify(value));
    const headers = { ...this.#headers, "content-length": body.length };
    const limits = { maximumBytes: this.#maximumBytes, milliseconds };
    return httpRequest(this.#url, { agent: this.#agent, method: "POST", headers, body, ...limits });
  }

  /** Closes idle connections. */
  close(): void {
    this.#agent.destroy();
  }
}
