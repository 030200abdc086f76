/**
 * A JSON-RPC endpoint in front of another one that returns false data, stalls, or is unavailable, as a test sets it.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";

import { lastingPort } from "../../ports.js";

/** Hardhat's server closes idle connections after seconds, on a busy machine possibly during the next request. */
export const ONE_REQUEST = { connection: "close" } as const;

export interface Call {
  readonly method: string;
  readonly params: readonly unknown[];
}

type Asked = Call & { readonly id: number };

/** Refusal of a request: a JSON-RPC error, another response, or "hang up", which ends the connection. */
export type Refusal =
  string | { readonly code: number; readonly message: string } | { readonly status: number; readonly body: string };

/** Returns the false response for a request and its correct result. A promise delays the response. */
export type Lie = (call: Call, result: unknown) => unknown;

export class Proxy {
  lie: Lie = (_call, result) => result;
  /** Status and body of every response, if set. */
  plain: { status: number; body: string } | undefined;
  /**
   * Returns the refusal of a request, if any; a string is the message of a JSON-RPC error. Statuses and "hang up" are
   * not for batches.
   */
  refuse: (call: Call) => Refusal | undefined = () => undefined;
  /** Sends no responses. */
  silent = false;
  /** Whether it accepts batches. */
  batches = true;
  /** All calls, including those in batches. */
  readonly calls: Call[] = [];
  /** Number of HTTP requests. */
  requests = 0;
  /** Number of HTTP requests for blocks and receipts. */
  historyRequests = 0;
  #target: string;
  #server: Server | undefined;
  #port = 0;

  constructor(target: string) {
    this.#target = target;
  }

  get url(): string {
    return `http://127.0.0.1:${this.#port}`;
  }

  /** Forwards requests to another chain from now on. */
  retarget(target: string): void {
    this.#target = target;
  }

  /** Listens, on the same port as before if there was one. */
  async start(): Promise<this> {
    const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
      // If the chain behind it does not respond, this one is unavailable too: an unhandled rejection would end all
      // tests.
      this.#respond(request, response).catch(() => request.socket.destroy());
    });
    this.#port ||= await lastingPort();
    await new Promise<void>((resolve) => server.listen(this.#port, "127.0.0.1", resolve));
    this.#server = server;
    return this;
  }

  async stop(): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    if (server === undefined) return;
    await new Promise<void>((resolve) => {
      server.close(() => resolve());
      server.closeAllConnections();
    });
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    // A node that ends during a request closes the connection.
    const answer = await this.#answer(request).catch(() => "hang up" as const);
    if (answer === "hang up") request.socket.destroy();
    if (answer === undefined || answer === "hang up") return;
    const length = Buffer.byteLength(answer.body);
    response.writeHead(answer.status, { "content-type": "application/json", "content-length": length });
    response.end(answer.body);
  }

  async #answer(request: IncomingMessage): Promise<{ status: number; body: string } | "hang up" | undefined> {
    // There is no WebSocket.
    if (request.method !== "POST") return { status: 404, body: "{}" };
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk as Buffer);
    const asked = JSON.parse(Buffer.concat(chunks).toString()) as Asked | Asked[];
    const list = Array.isArray(asked) ? asked : [asked];
    this.requests++;
    if (list.some(({ method }) => /^eth_get(BlockBy|TransactionReceipt)/.test(method))) this.historyRequests++;
    this.calls.push(...list.map(({ method, params }) => ({ method, params })));
    if (this.silent) return undefined;
    if (this.plain !== undefined) return this.plain;
    if (!Array.isArray(asked)) {
      const refusal = this.refuse(asked);
      if (refusal === "hang up" || (typeof refusal === "object" && "status" in refusal)) return refusal;
      return { status: 200, body: JSON.stringify(await this.#answerTo(asked)) };
    }
    if (!this.batches) return { status: 200, body: JSON.stringify(errorOf(null, "no batches here")) };
    const answers = await Promise.all(asked.map((one) => this.#answerTo(one)));
    // Responses may be in any order (JSON-RPC 2.0, section 6), and are reversed here.
    return { status: 200, body: JSON.stringify(answers.reverse()) };
  }

  async #answerTo({ id, method, params }: Asked): Promise<unknown> {
    const refusal = this.refuse({ method, params });
    if (typeof refusal === "string") return errorOf(id, refusal);
    if (refusal !== undefined && "code" in refusal) return errorOf(id, refusal.message, refusal.code);
    const response = await fetch(this.#target, {
      method: "POST",
      headers: { "content-type": "application/json", ...ONE_REQUEST },
      body: JSON.stringify({ jsonrpc: "2.0", id, method, params }),
    });
    const answer = (await response.json()) as { result?: unknown };
    if ("result" in answer) answer.result = await this.lie({ method, params }, answer.result);
    return answer;
  }
}

function errorOf(id: number | null, message: string, code = -32000): unknown {
  return { jsonrpc: "2.0", id, error: { code, message } };
}
