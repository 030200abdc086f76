/** Agents for Node's HTTP client that use the proxy of the environment, and measure how long a connection takes. */
import { type ClientRequestArgs, Agent as HttpAgent } from "node:http";
import { type AgentOptions, Agent as HttpsAgent } from "node:https";
import { isIP } from "node:net";
import type { Duplex } from "node:stream";

import { dial, dialProxy } from "./dialling.js";
import { proxyFor } from "./proxy-settings.js";

/**
 * A request or agent option that aborts a connection attempt. Node does not notify an agent when a request is
 * abandoned.
 */
export interface Dialling {
  readonly stopDialling?: AbortSignal;
}

const DIAL_MILLISECONDS = 60_000;
const connectTimes = new WeakMap<Duplex, number>();

/** Returns the milliseconds that TCP took to connect a socket of these agents; 0 for any other. */
export function connectTimeOf(socket: Duplex | null): number {
  return (socket && connectTimes.get(socket)) ?? 0;
}

/**
 * Creates an agent for URLs with the given protocol.
 * @param protocol with `https:`, `wss:` and `ws:`, the agent tunnels through the proxy. With `http:` it only connects
 *   to the proxy, and `httpRequest` sends the full URL there
 */
export function outgoingAgent(protocol: string, options: AgentOptions & Dialling = {}): HttpAgent {
  const isSecure = protocol === "https:" || protocol === "wss:";
  const agent = isSecure ? new HttpsAgent(options) : new HttpAgent(options);
  const create = agent.createConnection.bind(agent) as (options: object) => Duplex;
  const createConnection = (asked: ClientRequestArgs & Dialling, done: (error: unknown, socket?: Duplex) => void) => {
    const target = { host: asked.host ?? "localhost", port: Number(asked.port) };
    const [proxy, begun] = [proxyFor(target, isSecure ? "https" : "http"), performance.now()];
    const measured = (socket: Duplex): Duplex => {
      connectTimes.set(socket, performance.now() - begun);
      return socket;
    };
    if (proxy === undefined && isIP(target.host) !== 0) {
      const socket = create(asked);
      return socket.once("connect", () => measured(socket));
    }
    const signal = asked.stopDialling ?? AbortSignal.timeout(DIAL_MILLISECONDS);
    (proxy !== undefined && protocol === "http:" ? dialProxy(proxy, signal) : dial(target, proxy, signal))
      .then((socket) => measured(isSecure ? create({ ...asked, socket }) : socket))
      .then((socket) => done(null, socket), done);
    return undefined;
  };
  return Object.assign(agent, { createConnection });
}
