/**
 * The persistent local chain's server on loopback: JSON-RPC over HTTP and WebSocket, with subscriptions to new block
 * headers and logs.
 */
import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";

import { type WebSocket, WebSocketServer } from "ws";

import * as v from "../../base/encoding/schema.js";
import { type BoundedServer, type HttpLimits, plainServer } from "../../base/net/http-listener.js";
import { type KeptBlock, quantity } from "./blocks.js";
import type { Outcome } from "./engine.js";
import { type LogFilter, RPC_ERROR, RpcError, logFilter, matchingLogs } from "./methods.js";

const LIMITS: HttpLimits = {
  connections: 2_048,
  connectionsPerAddress: 2_048,
  headerBytes: 16_384,
  headerMilliseconds: 120_000,
  requestMilliseconds: 120_000,
};
const MAXIMUM = { requestBytes: 4 << 20, batch: 10_000, subscriptions: 256, unsentBytes: 64 << 20 } as const;
/**
 * How long an idle connection stays open. It exceeds the clients' own limit, so the server never closes a connection
 * just as a client reuses it.
 */
const KEEP_ALIVE_MILLISECONDS = 600_000;
/**
 * The allowed web origins: pages on loopback, and browser extensions. Without this limit, any website could read the
 * chain, and fill it with transactions of the development accounts.
 */
const OWN_ORIGIN = /^(https?:\/\/(localhost|127(\.\d{1,3}){3}|\[::1\])(:\d{1,5})?|[a-z-]+-extension:\/\/[\w-]+)$/;
/** The response headers. CORS is allowed so that explorers and wallets can connect from a browser. */
const HEADERS = {
  "content-type": "application/json",
  "access-control-allow-origin": "*",
  "access-control-allow-headers": "content-type",
} as const;

type Handler = (method: string, params: readonly unknown[]) => Promise<Outcome>;
/** Log filters by subscription id; undefined for a subscription to new block headers. */
type Subscriptions = Map<string, LogFilter | undefined>;

export interface RpcServer {
  readonly port: number;
  announce(block: KeptBlock): void;
  close(): Promise<void>;
}

/** Creates an HTTP server with the limits of a chain's port. */
export function chainServer(listener: RequestListener): BoundedServer {
  const http = plainServer(LIMITS, listener);
  http.server.keepAliveTimeout = KEEP_ALIVE_MILLISECONDS;
  return http;
}

/**
 * Starts the JSON-RPC server on loopback.
 * @throws SwarmkeepError `port-in-use`
 */
export async function startRpcServer(port: number, handle: Handler): Promise<RpcServer> {
  const http = chainServer((request, response) => serve(request, response, handle));
  const sockets = new Map<WebSocket, Subscriptions>();
  const upgrades = new WebSocketServer({ noServer: true, maxPayload: MAXIMUM.requestBytes });
  http.server.on("upgrade", (request, connection, head) => {
    if (isForeign(request)) return void connection.destroy();
    upgrades.handleUpgrade(request, connection, head, (socket) => {
      const subscriptions: Subscriptions = new Map();
      const handleHere = withSubscriptions(subscriptions, handle);
      sockets.set(socket, subscriptions);
      socket.addEventListener("close", () => sockets.delete(socket));
      socket.addEventListener("error", () => socket.terminate());
      socket.addEventListener("message", ({ data }) => {
        void respond(String(data), handleHere).then((text) => send(socket, text));
      });
    });
  });
  const listener = await http.listen("127.0.0.1", port);
  return {
    port: listener.port,
    announce(kept) {
      const header = { ...kept.block, transactions: undefined };
      for (const [socket, subscriptions] of sockets) {
        for (const [subscription, filter] of subscriptions) {
          for (const result of filter === undefined ? [header] : matchingLogs(kept, filter)) {
            send(
              socket,
              JSON.stringify({ jsonrpc: "2.0", method: "eth_subscription", params: { subscription, result } }),
            );
          }
        }
      }
    },
    close() {
      for (const socket of sockets.keys()) socket.terminate();
      return listener.close();
    },
  };
}

function send(socket: WebSocket, text: string): void {
  if (socket.bufferedAmount > MAXIMUM.unsentBytes) socket.terminate();
  else socket.send(text);
}

function isForeign({ headers: { origin } }: IncomingMessage): boolean {
  return origin !== undefined && !OWN_ORIGIN.test(origin);
}

function serve(request: IncomingMessage, response: ServerResponse, handle: Handler): void {
  if (isForeign(request)) {
    const refusal = failure(null, RPC_ERROR.request, "a kept chain answers only pages on loopback");
    return void response.writeHead(403, { "content-type": HEADERS["content-type"] }).end(JSON.stringify(refusal));
  }
  if (request.method !== "POST")
    return void response.writeHead(request.method === "OPTIONS" ? 204 : 405, HEADERS).end();
  const chunks: Buffer[] = [];
  let bytes = 0;
  request.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
    if (bytes <= MAXIMUM.requestBytes) chunks.push(chunk);
  });
  request.on("end", () => {
    if (bytes > MAXIMUM.requestBytes) {
      const refusal = failure(null, RPC_ERROR.limit, `a request may have ${MAXIMUM.requestBytes} bytes, not ${bytes}`);
      return void response.writeHead(413, HEADERS).end(JSON.stringify(refusal));
    }
    void respond(Buffer.concat(chunks).toString(), handle).then((text) =>
      response.writeHead(200, { ...HEADERS, "content-length": Buffer.byteLength(text) }).end(text),
    );
  });
}

function withSubscriptions(subscriptions: Subscriptions, handle: Handler): Handler {
  let last = 0;
  return async (method, params) => {
    const [first, second] = params;
    if (method === "eth_unsubscribe") return { result: subscriptions.delete(String(first)) };
    if (method !== "eth_subscribe") return handle(method, params);
    if (first !== "newHeads" && first !== "logs") throw new RpcError(RPC_ERROR.params, "expected newHeads or logs");
    if (subscriptions.size >= MAXIMUM.subscriptions) {
      throw new RpcError(RPC_ERROR.limit, `a connection may have ${MAXIMUM.subscriptions} subscriptions`);
    }
    subscriptions.set(quantity(++last), first === "logs" ? logFilter(second ?? {}) : undefined);
    return { result: quantity(last) };
  };
}

/** Answers a request or a batch; never rejects. */
async function respond(text: string, handle: Handler): Promise<string> {
  const message = v.tryJson(v.unknown(), text);
  if (message === undefined) {
    return JSON.stringify(failure(null, RPC_ERROR.parse, "the request is not JSON"));
  }
  try {
    if (!Array.isArray(message)) return JSON.stringify(await respondTo(message, handle));
    if (message.length > MAXIMUM.batch) throw new RangeError(`a batch may have ${MAXIMUM.batch} requests`);
    return JSON.stringify(await Promise.all(message.map((one: unknown) => respondTo(one, handle))));
  } catch (error) {
    // This also catches a response that exceeds the maximum string length.
    return JSON.stringify(failure(null, RPC_ERROR.limit, (error as Error).message));
  }
}

async function respondTo(request: unknown, handle: Handler): Promise<unknown> {
  const { id = null, method, params } = v.fieldsOf(request);
  const list = params ?? [];
  if (typeof method !== "string" || !Array.isArray(list)) {
    return failure(id, RPC_ERROR.request, "a request needs a method and a list of parameters");
  }
  try {
    return { jsonrpc: "2.0", id, ...(await handle(method, list)) };
  } catch (error) {
    return failure(id, error instanceof RpcError ? error.code : RPC_ERROR.internal, (error as Error).message);
  }
}

function failure(id: unknown, code: number, message: string): unknown {
  return { jsonrpc: "2.0", id, error: { code, message } };
}
