/** The simulated mesh, as a proxy and as every validator, behind a server whose answers a test writes byte for byte. */
import { once } from "node:events";
import { type IncomingMessage, createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";

import { meshWithoutDriver } from "./simulated-proxy.js";

/** Writes an answer, in Latin-1, for a status and a body. */
export type Framing = (status: number, body: string, path: string) => string;

export const withLength: Framing = (status, body) =>
  `HTTP/1.1 ${status} X\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
export const untilClose: Framing = (status, body) => `HTTP/1.1 ${status} X\r\n\r\n${body}`;
export const inChunks: Framing = (status, body) =>
  `HTTP/1.1 ${status} X\r\nTransfer-Encoding: chunked\r\n\r\n${chunks(body, 171)}0\r\n\r\n`;

export function chunks(body: string, size: number, extension = "", end = "\r\n"): string {
  const parts = body.match(new RegExp(`[^]{1,${size}}`, "g")) ?? [];
  return parts.map((part) => part.length.toString(16) + extension + end + part + end).join("");
}

export class FramingServer {
  mesh = meshWithoutDriver();
  framing = withLength;
  requests: IncomingMessage[] = [];

  private readonly server = createServer((request) => {
    this.requests.push(request);
    void buffer(request).then((sent) => {
      const { hostname, pathname, search } = new URL(request.url ?? "", `http://${request.headers.host}`);
      const seat = Number(/^validator-(\d)/.exec(hostname)?.[1] ?? 0);
      const { status, body } = this.mesh.answer({ seat, path: pathname + search, body: Uint8Array.from(sent) });
      request.socket.end(this.framing(status, Buffer.from(body).toString("latin1"), pathname), "latin1");
    });
  });

  /** Returns the port. */
  async start(): Promise<number> {
    await once(this.server.listen(0, "127.0.0.1"), "listening");
    return (this.server.address() as AddressInfo).port;
  }

  reset(): void {
    [this.mesh, this.framing, this.requests] = [meshWithoutDriver(), withLength, []];
  }

  close(): void {
    this.server.close().closeAllConnections();
  }
}
