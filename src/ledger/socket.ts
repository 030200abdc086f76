/**
 * JSON-RPC over a WebSocket: requests by id, and subscriptions (`eth_subscribe`). A socket is not reopened after it
 * closes; its owner opens a new one.
 */
import { WebSocket } from "ws";

import * as v from "../base/encoding/schema.js";
import { isJsonObject } from "../base/statements/json.js";
import { LedgerError, accessDenied } from "./errors.js";
import { outgoingAgent } from "../base/net/outgoing-agent.js";
import { USER_AGENT } from "../base/net/user-agent.js";

interface Pending {
  readonly resolve: (answer: unknown, size: number) => void;
  readonly reject: (error: LedgerError) => void;
}

/** Size limit of messages, well above the largest valid answer, a page of logs. */
const MAXIMUM_MESSAGE_BYTES = 64 * 1024 * 1024;

/** Time limit for the closing handshake: an unreachable peer must not delay the process. */
const CLOSING_MS = 1_000;

function noWebSocket(label: string, details = {}): LedgerError {
  return new LedgerError("refused", `no WebSocket answers at ${label}`, details);
}

export class JsonRpcSocket {
  /** Name of the other side in messages; the address itself may contain credentials. */
  readonly label: string;
  /** Settles when the socket is closed, by either side. */
  readonly closed: Promise<void>;
  readonly #socket: WebSocket;
  readonly #pending = new Map<number, Pending>();
  readonly #listeners = new Map<string, (result: unknown) => void>();
  #resolveClosed = (): void => undefined;
  #nextId = 1;

  private constructor(label: string, socket: WebSocket) {
    this.label = label;
    this.#socket = socket;
    socket.addEventListener("message", (event) => this.#receive(event.data));
    this.closed = new Promise((resolve) => {
      this.#resolveClosed = resolve;
    });
    socket.addEventListener("close", () => this.#end());
  }

  /** @throws LedgerError `refused`, `access-denied` or `timeout`; with the detail `status` if HTTP has answered */
  static open(url: string, label: string, timeoutMs: number): Promise<JsonRpcSocket> {
    return new Promise((resolve, reject) => {
      const agent = outgoingAgent(new URL(url).protocol, { stopDialling: AbortSignal.timeout(timeoutMs + 1) });
      const socket = new WebSocket(url, {
        agent,
        headers: USER_AGENT,
        maxPayload: MAXIMUM_MESSAGE_BYTES,
        perMessageDeflate: false,
      });
      const timer = setTimeout(() => {
        reject(new LedgerError("timeout", `the ledger endpoint ${label} did not open in ${timeoutMs} ms`));
        socket.terminate();
      }, timeoutMs);
      socket.addEventListener("open", () => {
        clearTimeout(timer);
        resolve(new JsonRpcSocket(label, socket));
      });
      socket.once("unexpected-response", (_, { statusCode: status }) => {
        const isDenied = status === 401 || status === 403;
        reject(isDenied ? accessDenied(label, status) : noWebSocket(label, { status }));
        socket.terminate();
      });
      // This listener also fires for errors after the connection has opened; the socket then closes.
      socket.addEventListener("error", () => {
        clearTimeout(timer);
        reject(noWebSocket(label));
      });
    });
  }

  /**
   * Sends a request and resolves with the complete JSON-RPC answer, error or result.
   * @param onSize receives the length of the answer's text
   */
  request(
    method: string,
    params: readonly unknown[],
    timeoutMs: number,
    onSize?: (size: number) => void,
  ): Promise<unknown> {
    const id = this.#nextId++;
    return new Promise((resolve, reject) => {
      const expire = (): void => {
        this.#pending.delete(id);
        const message = `the ledger endpoint ${this.label} did not answer ${method} in ${timeoutMs} ms`;
        reject(new LedgerError("timeout", message, { method }));
      };
      // Defer the timeout by one turn. After this process stalls, timers fire before a response that has already
      // arrived is read.
      const timer = setTimeout(() => setImmediate(expire), timeoutMs);
      this.#pending.set(id, {
        resolve: (answer, size) => {
          clearTimeout(timer);
          onSize?.(size);
          resolve(answer);
        },
        reject: (error) => {
          clearTimeout(timer);
          reject(error);
        },
      });
      if (this.#socket.readyState === WebSocket.OPEN) {
        this.#socket.send(JSON.stringify({ jsonrpc: "2.0", id, method, params }));
      } else {
        this.#pending.get(id)?.reject(new LedgerError("refused", `the connection to ${this.label} is closed`));
        this.#pending.delete(id);
      }
    });
  }

  /** Passes each notification of a subscription to `listener`. */
  listen(subscription: string, listener: (result: unknown) => void): void {
    this.#listeners.set(subscription, listener);
  }

  close(): void {
    this.#socket.close();
    setTimeout(() => this.#socket.terminate(), CLOSING_MS).unref();
  }

  /** Closes a connection that does not answer, and rejects its pending requests immediately. */
  abandon(): void {
    this.#socket.terminate();
    this.#end();
  }

  #end(): void {
    const error = new LedgerError("refused", `the connection to the ledger endpoint ${this.label} was closed`);
    for (const { reject } of this.#pending.values()) reject(error);
    this.#pending.clear();
    this.#resolveClosed();
  }

  #receive(data: unknown): void {
    if (typeof data !== "string") return this.close();
    const message = v.tryJson(v.anyObject, data);
    if (message === undefined) return this.close();
    const { id, method, params } = message;
    if (typeof id === "number") {
      const pending = this.#pending.get(id);
      this.#pending.delete(id);
      pending?.resolve(message, data.length);
    } else if (method === "eth_subscription" && isJsonObject(params)) {
      const { subscription, result } = params;
      if (typeof subscription === "string") this.#listeners.get(subscription)?.(result);
    }
  }
}
