/** A TLS connection for GET requests. With `createClient`, a crowd would need more processor time than its validator. */
import { type TLSSocket, connect, createSecureContext } from "node:tls";

import type { Endpoint } from "../../src/base/net/endpoint.js";
import { TLS_PROFILE } from "../../src/base/net/tls-profile.js";

const secureContext = createSecureContext({ ...TLS_PROFILE, ca: [] });

interface BareAnswer {
  readonly body: Uint8Array;
  /** 0 without the header. */
  readonly retryAfter: number;
}

export class BareConnection {
  readonly #socket: TLSSocket;
  #received = Buffer.alloc(0);
  #pending: { resolve(answer: BareAnswer): void; reject(error: unknown): void } | undefined;

  constructor(endpoint: Endpoint) {
    this.#socket = connect({ ...endpoint, secureContext, rejectUnauthorized: false })
      .on("data", (data: Buffer) => this.#read(data))
      .on("timeout", () => this.#socket.destroy(new Error("timeout")))
      .on("error", (error) => this.#pending?.reject(error))
      .on("close", () => this.#pending?.reject(new Error("the connection was closed")));
  }

  /** Rejects unless the status is 200. */
  get(path: string, timeoutSeconds: number): Promise<BareAnswer> {
    return new Promise((resolve, reject) => {
      this.#pending = { resolve, reject };
      this.#socket.setTimeout(1000 * timeoutSeconds).write(`GET ${path} HTTP/1.1\r\nhost: validator\r\n\r\n`);
    });
  }

  close(): void {
    this.#socket.destroy();
  }

  #read(data: Buffer): void {
    this.#received = Buffer.concat([this.#received, data]);
    const end = this.#received.indexOf("\r\n\r\n");
    if (end < 0) return;
    const [head, body] = [this.#received.toString("latin1", 0, end), this.#received.subarray(end + 4)];
    if (body.length < Number(/^content-length: (\d+)/im.exec(head)?.[1])) return;
    const retryAfter = Number(/^retry-after: (\d+)/im.exec(head)?.[1] ?? 0);
    if (head.startsWith("HTTP/1.1 200")) this.#pending?.resolve({ body: new Uint8Array(body), retryAfter });
    else this.#pending?.reject(new Error(head.slice(0, 12)));
    [this.#received, this.#pending] = [Buffer.alloc(0), undefined];
  }
}
