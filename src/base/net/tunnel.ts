/** Asks a neighbour to relay a connection to a validator (docs/protocol.md, section 24.3). */
import { request } from "node:https";
import type { Duplex } from "node:stream";

import { connectionError } from "./client-errors.js";
import { type Endpoint, formatEndpoint } from "./endpoint.js";
import { decodeError } from "./error-body.js";
import { TLS_PROFILE } from "./tls-profile.js";

/**
 * Returns a stream to `target`. The relay is not authenticated: the caller makes a TLS connection through it.
 * @throws RemoteError with the relay's status; SwarmkeepError of connections; the signal's reason
 */
export function openTunnel(relay: Endpoint, target: Endpoint, signal: AbortSignal): Promise<Duplex> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const path = formatEndpoint(target);
    const tls = { ...TLS_PROFILE, rejectUnauthorized: false, servername: "" };
    const asking = request({ ...relay, ...tls, agent: false, method: "CONNECT", path, headers: { host: path } });
    const abort = (): void => void asking.destroy(signal.reason as Error);
    signal.addEventListener("abort", abort, { once: true });
    asking.on("error", (error) => {
      signal.removeEventListener("abort", abort);
      reject(signal.aborted ? signal.reason : connectionError(relay, error, false));
    });
    asking.once("connect", ({ statusCode = 0 }, socket, head) => {
      signal.removeEventListener("abort", abort);
      socket.on("error", () => undefined);
      // In TLS the client speaks first.
      if (statusCode === 200 && head.length === 0) return resolve(socket);
      socket.destroy();
      reject(decodeError(statusCode, undefined, head));
    });
    asking.end();
  });
}
