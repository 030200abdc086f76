/** Asks a neighbour (docs/protocol/local-network.md, section 3) or a proxy to relay a connection. */
import { type ClientRequest, request as requestPlain } from "node:http";
import { request } from "node:https";
import type { Socket } from "node:net";

import { connectionError } from "./client-errors.js";
import { type Endpoint, formatEndpoint } from "./endpoint.js";
import { decodeError } from "./error-body.js";
import type { ForwardProxy } from "./proxy-settings.js";
import { TLS_PROFILE } from "./tls-profile.js";
import { USER_AGENT } from "./user-agent.js";

/**
 * Returns a stream to `target`. The relay is not authenticated: the caller makes a TLS connection through it.
 * @throws RemoteError with the relay's status; SwarmkeepError of connections; the signal's reason
 */
export async function openTunnel(relay: Endpoint, target: Endpoint, signal: AbortSignal): Promise<Socket> {
  signal.throwIfAborted();
  const path = formatEndpoint(target);
  const tls = { ...TLS_PROFILE, rejectUnauthorized: false, servername: "" };
  return tunnelOf(
    request({ ...relay, ...tls, agent: false, method: "CONNECT", path, headers: { host: path } }),
    relay,
    signal,
  );
}

/** Returns a stream to `target` on an open connection to a proxy. @throws as `openTunnel` */
export function openProxyTunnel(
  socket: Socket,
  proxy: ForwardProxy,
  target: Endpoint,
  signal: AbortSignal,
): Promise<Socket> {
  const path = formatEndpoint(target);
  const headers = { host: path, connection: "keep-alive", ...USER_AGENT, ...proxy.headers };
  return tunnelOf(requestPlain({ createConnection: () => socket, method: "CONNECT", path, headers }), proxy, signal);
}

/** Sends a request with the method CONNECT, and returns its stream. @throws as `openTunnel` */
function tunnelOf(asking: ClientRequest, relay: Endpoint, signal: AbortSignal): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const abort = (): void => void asking.destroy(signal.reason as Error);
    signal.addEventListener("abort", abort, { once: true });
    asking.on("error", (error) => {
      signal.removeEventListener("abort", abort);
      reject(signal.aborted ? signal.reason : connectionError(relay, error, false));
    });
    asking.once("connect", ({ statusCode = 0 }, socket, head) => {
      signal.removeEventListener("abort", abort);
      socket.on("error", () => undefined);
      // In TLS the client sends first, so no data may follow the CONNECT response yet.
      if (statusCode === 200 && head.length === 0) return resolve(socket);
      socket.destroy();
      reject(decodeError(statusCode, undefined, head));
    });
    asking.end();
  });
}
