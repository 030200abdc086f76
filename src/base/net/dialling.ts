/** Opens TCP connections: directly, or through a proxy. */
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { type Socket, connect, isIP } from "node:net";
import { connect as connectTls } from "node:tls";

import { pause, untilAborted } from "../runtime/clock.js";
import { systemCode } from "../runtime/errors.js";
import { SwarmkeepError } from "../statements/errors.js";
import { type Endpoint, formatEndpoint } from "./endpoint.js";
import { RemoteError } from "./error-body.js";
import type { ForwardProxy } from "./proxy-settings.js";
import { openProxyTunnel } from "./tunnel.js";

/**
 * The silence after which TCP probes a connection to a mirror, or one whose request waits for news. The probes keep the
 * entries of NAT routers. Node gives up after ten unanswered ones, a second apart.
 */
export const PROBE_MILLISECONDS = 25_000;

/** Time after which the next address of a name is tried as well. */
const ATTEMPT_DELAY_MILLISECONDS = 250;
const ADDRESSES_PER_FAMILY = 4;

/** Returns a stream to `target`. @throws SwarmkeepError `proxy-unreachable`, `proxy-refused`; errors of sockets */
export async function dial(target: Endpoint, proxy: ForwardProxy | undefined, signal: AbortSignal): Promise<Socket> {
  if (proxy === undefined) return dialDirectly(target, signal);
  const socket = await dialProxy(proxy, signal);
  try {
    return await openProxyTunnel(socket, proxy, target, signal);
  } catch (error) {
    socket.destroy();
    signal.throwIfAborted();
    throw error instanceof RemoteError ? proxyRefused(proxy, target, error.status) : proxyUnreachable(proxy, error);
  }
}

/** Returns a connection to the proxy itself. @throws SwarmkeepError `proxy-unreachable`; the signal's reason */
export async function dialProxy(proxy: ForwardProxy, signal: AbortSignal): Promise<Socket> {
  try {
    const [socket, { host }] = [await dialDirectly(proxy, signal), proxy];
    if (!proxy.isSecure) return socket;
    return await whenOpen(
      connectTls({ socket, host, ...(isIP(host) === 0 && { servername: host }) }),
      "secureConnect",
      signal,
    );
  } catch (error) {
    signal.throwIfAborted();
    throw proxyUnreachable(proxy, error);
  }
}

/**
 * Tries a host's addresses concurrently. Node's own fallback abandons each address but the last after 250 ms, so a slow
 * single-stack link might never reach a dual-stack host.
 */
async function dialDirectly({ host, port }: Endpoint, signal: AbortSignal): Promise<Socket> {
  const found = await untilAborted(lookup(host, { all: true }), signal);
  const addresses = found
    .map(({ address, family }, i) => ({
      address,
      turn: found.slice(0, i).filter((one) => one.family === family).length,
    }))
    .filter(({ turn }) => turn < ADDRESSES_PER_FAMILY)
    .sort((a, b) => a.turn - b.turn);
  const done = new AbortController();
  const attempts: Promise<Socket>[] = [];
  const abort = (): void => done.abort();
  signal.addEventListener("abort", abort);
  try {
    for (const { address } of addresses) {
      if (done.signal.aborted || signal.aborted) break;
      const attempt = whenOpen(connect({ host: address, port, noDelay: true }), "connect", done.signal);
      attempts.push(attempt);
      await Promise.race([attempt.then(abort, () => undefined), pause(ATTEMPT_DELAY_MILLISECONDS, done.signal)]);
    }
    return await Promise.any(attempts);
  } catch (error) {
    signal.throwIfAborted();
    const { errors = [error] } = error as Partial<AggregateError>;
    // Prefer ECONNREFUSED, which is more informative than the error for an IP family that this network does not
    // support.
    throw errors.find((one) => systemCode(one) === "ECONNREFUSED") ?? errors[0];
  } finally {
    signal.removeEventListener("abort", abort);
    abort();
  }
}

async function whenOpen(socket: Socket, event: string, signal: AbortSignal): Promise<Socket> {
  socket.on("error", () => undefined);
  try {
    await once(socket, event, { signal });
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

function proxyUnreachable(proxy: ForwardProxy, cause: unknown): SwarmkeepError {
  const reason = systemCode(cause) ?? "no answer";
  return new SwarmkeepError(`the proxy ${formatEndpoint(proxy)} of ${proxy.variable} cannot be used (${reason})`, {
    kind: "network",
    code: "proxy-unreachable",
    advice: "Check the proxy's address, or list the destination in NO_PROXY.",
    cause,
  });
}

export function proxyRefused(proxy: ForwardProxy, target: Endpoint, status: number): SwarmkeepError {
  // Some proxies answer a wrong password with 401.
  const needsPassword = status === 407 || status === 401;
  const problem = needsPassword
    ? "requires a valid user and password"
    : `does not connect to ${formatEndpoint(target)}`;
  return new SwarmkeepError(`the proxy ${formatEndpoint(proxy)} of ${proxy.variable} ${problem} (status ${status})`, {
    kind: "network",
    code: "proxy-refused",
    advice:
      "Write the proxy as http://user:password@host:port, and check that it allows CONNECT to the destination's port.",
    details: { status },
  });
}
