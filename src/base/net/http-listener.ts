/** Creates every HTTP server on bare Node with its limits, and opens and closes its port. */
import { randomBytes } from "node:crypto";
import { type RequestListener, type Server, createServer as createHttpServer } from "node:http";
import { type Server as TlsServer, type ServerOptions, createServer as createHttpsServer } from "node:https";
import type { AddressInfo } from "node:net";

import { type ConnectionLimits, ConnectionTable } from "./connection-table.js";
import { listenError } from "./server-errors.js";

export interface HttpLimits extends ConnectionLimits {
  readonly headerBytes: number;
  readonly headerMilliseconds: number;
  /** From the first byte of a request to the last byte of its body. */
  readonly requestMilliseconds: number;
  /** Time without any traffic after which a connection is closed, also during a request. No limit if not given. */
  readonly silenceMilliseconds?: number;
}

export interface BoundedServer<Kind extends Server = Server> {
  readonly server: Kind;
  readonly connections: ConnectionTable;
  /** @param port 0 for any free one. @throws SwarmkeepError `port-in-use`, `port-forbidden`, `address-unknown` */
  listen(host: string, port: number): Promise<HttpListener>;
}

export interface HttpListener {
  readonly host: string;
  readonly port: number;
  /** Closes the port and all connections. */
  close(): Promise<void>;
}

export function plainServer(limits: HttpLimits, handle: RequestListener): BoundedServer {
  return bounded(createHttpServer(optionsOf(limits), handle), limits);
}

/** @param refused called for each connection that exceeds a limit */
export function tlsServer(limits: HttpLimits, tls: ServerOptions, refused?: () => void): BoundedServer<TlsServer> {
  const options = { handshakeTimeout: limits.headerMilliseconds, ...optionsOf(limits), ...tls };
  const server = createHttpsServer(options).prependListener("secureConnection", emptyErrorQueue);
  return bounded(server, limits, refused);
}

/**
 * Clears OpenSSL's error queue. A client certificate with an invalid signature leaves an error there, which Node
 * mistakes for a failed read, closing the connection before the client gets its error response. Node has no API to
 * clear the queue, but `randomBytes` does so as a side effect.
 */
function emptyErrorQueue(): void {
  randomBytes(1);
}

function optionsOf({ headerBytes, headerMilliseconds, requestMilliseconds }: HttpLimits): ServerOptions {
  return {
    maxHeaderSize: headerBytes,
    headersTimeout: Math.min(headerMilliseconds, requestMilliseconds),
    requestTimeout: requestMilliseconds,
    // By default Node checks these two timeouts only every 30 s.
    connectionsCheckingInterval: Math.max(50, Math.min(1_000, headerMilliseconds / 2)),
  };
}

function bounded<Kind extends Server>(
  server: Kind,
  limits: HttpLimits,
  refused = (): void => undefined,
): BoundedServer<Kind> {
  server.setTimeout(limits.silenceMilliseconds ?? 0);
  const connections = new ConnectionTable(server, limits, refused);
  return { server, connections, listen: (host, port) => listen(server, host, port, connections) };
}

async function listen(server: Server, host: string, port: number, connections: ConnectionTable): Promise<HttpListener> {
  await new Promise<void>((resolve, reject) => {
    server.once("error", (error) => reject(listenError(host, port, error)));
    server.listen(port, host, resolve);
  });
  const bound = server.address() as AddressInfo;
  return {
    host: bound.address,
    port: bound.port,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        // Also closes pending handshakes and tunnels, which the HTTP server does not track.
        connections.destroyAll();
      }),
  };
}
