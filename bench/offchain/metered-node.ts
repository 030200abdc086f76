/**
 * An RPC provider for the made-up chain, which counts calls, and the bytes of its TCP streams in both directions. Like
 * geth, it compresses answers over HTTP on request, and none over a WebSocket.
 */
import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { type Server, createServer } from "node:https";
import type { AddressInfo, Socket } from "node:net";
import { text } from "node:stream/consumers";
import { gzipSync } from "node:zlib";

import { type WebSocket, WebSocketServer } from "ws";

import { BoundedMap } from "../../src/base/collections/bounded-map.js";
import type { Clock } from "../../src/base/runtime/clock.js";
import { type MadeUpEthereum, noise } from "./made-up-ethereum.js";

/** The time after which a validator closes an idle connection. Its own timer for that does not follow `clock`. */
const IDLE_MILLISECONDS = 4_000;

/** Most answers are repeated. */
const packed = new BoundedMap<string, Buffer>(8);

interface Call {
  readonly id: number;
  readonly method: string;
  readonly params: readonly unknown[];
}

export interface NodeOptions {
  readonly chain: MadeUpEthereum;
  readonly clock: Clock;
  readonly tls: { readonly key: Buffer; readonly cert: Buffer };
  readonly hasWebSocket: boolean;
}

export class MeteredNode {
  /** JSON-RPC calls, including each one in a batch. */
  calls = 0;
  readonly #options: NodeOptions;
  readonly #server: Server;
  readonly #streams: Socket[] = [];
  readonly #lastUse = new Map<Socket, number>();
  readonly #subscriptions = new Map<string, WebSocket>();

  constructor(options: NodeOptions) {
    this.#options = options;
    this.#server = createServer(
      { ...options.tls, keepAliveTimeout: 0 },
      (request, response) => void this.#respond(request, response),
    );
    this.#server.on("connection", (stream: Socket) => this.#streams.push(stream));
    if (!options.hasWebSocket) return;
    const sockets = new WebSocketServer({ noServer: true });
    this.#server.on("upgrade", (request: IncomingMessage, stream: Socket, head: Buffer) =>
      sockets.handleUpgrade(request, stream, head, (socket) =>
        socket.addEventListener("message", ({ data }) =>
          socket.send(JSON.stringify(this.#answer(JSON.parse(String(data)) as Call, socket))),
        ),
      ),
    );
  }

  get bytes(): number {
    return this.#streams.reduce((sum, { bytesRead, bytesWritten }) => sum + bytesRead + bytesWritten, 0);
  }

  /** Returns the URL. */
  async listen(): Promise<string> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return `https://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Announces a block. @returns the number of subscriptions */
  announce(result: unknown): number {
    for (const [subscription, socket] of this.#subscriptions) {
      socket.send(JSON.stringify({ jsonrpc: "2.0", method: "eth_subscription", params: { subscription, result } }));
    }
    return this.#subscriptions.size;
  }

  /** Closes idle connections, so that the handshakes of their successors are counted. */
  async closeIdle(): Promise<void> {
    for (const [socket, used] of this.#lastUse) {
      if (this.#options.clock.now() - used < IDLE_MILLISECONDS) continue;
      this.#lastUse.delete(socket);
      if (!socket.closed) await once(socket.end(), "close");
    }
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (request.method !== "POST") return void response.writeHead(404).end();
    this.#lastUse.set(request.socket, this.#options.clock.now());
    const asked = JSON.parse(await text(request)) as Call | Call[];
    const body = JSON.stringify(Array.isArray(asked) ? asked.map((one) => this.#answer(one)) : this.#answer(asked));
    const packs = request.headers["accept-encoding"]?.includes("gzip") === true;
    response.writeHead(200, { "content-type": "application/json", ...(packs && { "content-encoding": "gzip" }) });
    response.end(packs ? packed.remember(body, () => gzipSync(body)) : body);
  }

  #answer({ id, method, params }: Call, socket?: WebSocket): unknown {
    this.calls++;
    if (method !== "eth_subscribe" || socket === undefined) {
      return { jsonrpc: "2.0", id, result: this.#options.chain.result(method, params) };
    }
    const subscription = noise(`subscription ${this.calls}`, 16);
    this.#subscriptions.set(subscription, socket);
    return { jsonrpc: "2.0", id, result: subscription };
  }
}
