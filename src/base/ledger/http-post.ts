/** JSON by HTTP POST. Uses `node:http` instead of `fetch`, which takes three times as long and 8 MB of memory. */
import {
  type AgentOptions,
  type RequestOptions,
  Agent as HttpAgent,
  type IncomingMessage,
  globalAgent as httpGlobal,
  request as httpRequest,
} from "node:http";
import { Agent as HttpsAgent, globalAgent as httpsGlobal, request as httpsRequest } from "node:https";

import { readStream } from "../runtime/limited-stream.js";

export interface HttpAnswer {
  readonly status: number;
  /** The header `retry-after`. */
  readonly retryAfter: string | undefined;
  readonly text: string;
}

export class PostTimeout extends Error {}
export class AnswerTooLarge extends Error {}

/** Milliseconds for which an idle connection is kept. Servers keep it for at least five seconds. */
const IDLE_MILLISECONDS = 4_000;

export class JsonPoster {
  readonly #url: URL;
  readonly #headers: Readonly<Record<string, string>>;
  readonly #maximumBytes: number;
  readonly #agent: HttpAgent;
  readonly #request: (url: URL, options: RequestOptions) => ReturnType<typeof httpRequest>;

  /** @param url `http:` or `https:`, without credentials */
  constructor(url: string, headers: Readonly<Record<string, string>>, maximumBytes: number) {
    this.#url = new URL(url);
    this.#headers = { ...headers, "content-type": "application/json" };
    this.#maximumBytes = maximumBytes;
    const isSecure = this.#url.protocol === "https:";
    // Those of the global agents include the proxies that Node is configured to use (NODE_USE_ENV_PROXY).
    const own = { keepAlive: true, timeout: IDLE_MILLISECONDS };
    this.#agent = isSecure
      ? new HttpsAgent({ ...httpsGlobal.options, ...own })
      : new HttpAgent({ ...(httpGlobal as { readonly options?: AgentOptions }).options, ...own });
    this.#request = isSecure ? httpsRequest : httpRequest;
  }

  /** Redirects are not followed. @throws PostTimeout, AnswerTooLarge, and errors of connections */
  post(body: unknown, timeoutMilliseconds: number): Promise<HttpAnswer> {
    const bytes = Buffer.from(JSON.stringify(body));
    return new Promise((resolve, reject) => {
      const headers = { ...this.#headers, "content-length": bytes.length };
      const outgoing = this.#request(this.#url, { agent: this.#agent, method: "POST", headers });
      const fail = (error: unknown): void => {
        clearTimeout(timer);
        reject(error);
      };
      const timer = setTimeout(() => {
        const error = new PostTimeout();
        outgoing.destroy(error);
        // The request emits no error if the server has switched protocols.
        fail(error);
      }, timeoutMilliseconds);
      outgoing.once("error", fail);
      outgoing.once("response", (incoming: IncomingMessage) => {
        this.#read(incoming).then((text) => {
          clearTimeout(timer);
          resolve({ status: incoming.statusCode ?? 0, retryAfter: incoming.headers["retry-after"], text });
        }, fail);
      });
      outgoing.end(bytes);
    });
  }

  /** Closes idle connections. */
  close(): void {
    this.#agent.destroy();
  }

  async #read(incoming: IncomingMessage): Promise<string> {
    return (await readStream(incoming, this.#maximumBytes, () => new AnswerTooLarge())).toString("utf8");
  }
}
