/**
 * JSON-RPC over a WebSocket: requests by id, and subscriptions (`eth_subscribe`). A socket is not reopened after it
 * closes; its owner opens a new one.
 */
import { WebSocket } from "ws";

import { LedgerError } from "./errors.js";

interface Pending {
  readonly resolve: (answer: unknown) => void;
  readonly reject: (error: LedgerError) => void;
}

/** Size limit of messages, well above the largest valid answer, a page of logs. */
const MAXIMUM_MESSAGE_BYTES = 64 * 1024 * 1024;

/** Time limit for the closing handshake: an unreachable peer must not delay the process. */
const CLOSING_MS = 1_000;

export class JsonRpcSocket {
  /** Name of the other side in messages; the address itself may contain credentials. */
  readonly label: string;
  /** Settles when the socket is closed, by either side. */
  readonly closed: Promise<void>;
  readonly #socket: WebSocket;
  readonly #pending = new Map<number, Pending>();
  readonly #listeners = new Map<string, (result: unknown) => void>();
  #settle = (): void => undefined;
  #nextId = 1;

  private constructor(label: string, socket: WebSocket) {
    this.label = label;
    this.#socket = socket;
    socket.addEventListener("message", (event) => this.#receive(event.data));
    this.closed = new Promise((resolve) => {
      this.#settle = resolve;
    });
    socket.addEventListener("close", () => this.#end());
  }

  /** @throws LedgerError `refused` or `timeout`. */
  static open(url: string, label: string, timeoutMs: number): Promise<JsonRpcSocket> {
    return new Promise((resolve, reject) => {
      const socket = new WebSocket(url, { maxPayload: MAXIMUM_MESSAGE_BYTES, perMessageDeflate: false });
      const timer = setTimeout(() => {
        reject(new LedgerError("timeout", `the ledger endpoint ${label} did not open in ${timeoutMs} ms`));
        socket.terminate();
      }, timeoutMs);
      socket.addEventListener("open", () => {
        clearTimeout(timer);
        resolve(new JsonRpcSocket(label, socket));
      });
      // Also called for errors of an open connection, which then closes.
      socket.addEventListener("error", () => {
        clearTimeout(timer);
        reject(new LedgerError("refused", `no WebSocket answers at ${label}`));
      });
    });
  }

  /** Sends a request and resolves with the complete JSON-RPC answer, error or result. */
  request(method: string, params: readonly unknown[], timeoutMs: number): Promise<unknown> {
    const id = this.#nextId++;
    return new Promise((resolve, reject) => {
      const expire = (): void => {
        this.#pending.delete(id);
        const message = `the ledger endpoint ${this.label} did not answer ${method} in ${timeoutMs} ms`;
        reject(new LedgerError("timeout", message, { method }));
      };
      // After a stall of this process, timers run before an answer that has arrived meanwhile is read.
      const timer = setTimeout(() => setImmediate(expire), timeoutMs);
      this.#pending.set(id, {
        resolve: (answer) => {
          clearTimeout(timer);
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
    this.#settle();
  }

  #receive(data: unknown): void {
    if (typeof data !== "string") return this.close();
    let message: unknown;
    try {
      message = JSON.parse(data);
    } catch {
      return this.close();
    }
    if (typeof message !== "object" || message === null) return this.close();
    const { id, method, params } = message as { id?: unknown; method?: unknown; params?: unknown };
    if (typeof id === "number") {
      const pending = this.#pending.get(id);
      this.#pending.delete(id);
      pending?.resolve(message);
    } else if (method === "eth_subscription" && typeof params === "object" && params !== null) {
      const { subscription, result } = params as { subscription?: unknown; result?: unknown };
      if (typeof subscription === "string") this.#listeners.get(subscription)?.(result);
    }
  }
}
