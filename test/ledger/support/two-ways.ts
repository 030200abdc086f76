/**
 * A node whose newest block is 1 over HTTP and 2 over a WebSocket at the same port, so that a test can distinguish
 * them.
 */
import { once } from "node:events";
import { type IncomingMessage, createServer } from "node:http";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";

interface WebSocket {
  on(event: "message", listener: (data: Buffer) => void): void;
  send(data: string): void;
}

const { WebSocketServer } = createRequire(import.meta.url)("ws");

interface Call {
  readonly id: number;
  readonly method: string;
}

export class TwoWays {
  /** Chain id over the WebSocket; undefined if it sends none. */
  socketChain: string | undefined = "0x7a69";
  /** Whether the WebSocket sends no responses. */
  isSilent = false;
  /** Called after a response over the WebSocket. */
  onAnswered = (): void => undefined;
  readonly #server = createServer(async (request: IncomingMessage, response) => {
    response.end(answer(JSON.parse(await text(request)) as Call, "0x7a69", "0x1"));
  });

  async start(): Promise<this> {
    new WebSocketServer({ server: this.#server }).on("connection", (socket: WebSocket) =>
      socket.on("message", (data: Buffer) => {
        if (this.isSilent) return;
        socket.send(answer(JSON.parse(data.toString()) as Call, this.socketChain, "0x2"));
        this.onAnswered();
      }),
    );
    this.#server.listen(0, "127.0.0.1");
    await once(this.#server, "listening");
    return this;
  }

  get host(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async stop(): Promise<void> {
    await new Promise((resolve) => this.#server.close(resolve).closeAllConnections());
  }
}

function answer({ id, method }: Call, chainId: string | undefined, other: string): string {
  return JSON.stringify({ jsonrpc: "2.0", id, result: method === "eth_chainId" ? chainId : other });
}
