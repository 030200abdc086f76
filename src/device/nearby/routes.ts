/**
 * Connections to a validator that the device cannot reach directly: at its address on the local network, or through a
 * neighbour. TLS ends at the validator on every route, so that a false route can only delay a request.
 */
import { BoundedMap } from "../../base/collections/bounded-map.js";
import { createClient } from "../../base/net/client.js";
import { type Connection, openConnection } from "../../base/net/connection.js";
import { formatEndpoint, parseEndpoint } from "../../base/net/endpoint.js";
import { RemoteError } from "../../base/net/error-body.js";
import type { Found } from "../../base/net/mdns/browser.js";
import { openTunnel } from "../../base/net/tunnel.js";
import type { Transport } from "../mesh/transport.js";
import type { Lookups } from "./lookups.js";
import { firstOf } from "./nearby.js";

/** Milliseconds after which the next route is tried as well. */
const PATIENCE_MILLISECONDS = 1_000;
/** Routes with the lowest penalty are tried first. One that stalls after the handshake has cost the most time. */
const PENALTY = { tried: 1, connected: -2, stalled: 20, minimum: -4 } as const;
const REMEMBERED = 256;

/**
 * Creates a transport that falls back to routes through the local network.
 * @param own endpoints that are not routes
 * @param connect opens one connection
 */
export function routedTransport(lookups: Lookups, own: ReadonlySet<string>, connect = openConnection): Transport {
  const penalties = new BoundedMap<string, number>(REMEMBERED);
  const penaltyOf = ({ local }: Found): number => penalties.get(local) ?? 0;
  const charge = (route: Found, penalty: number): void => {
    const sum = Math.max(PENALTY.minimum, penaltyOf(route) + penalty);
    penalties.set(route.local, sum);
  };

  return (registered, initialTrust, credentials) => {
    /** The route of the newest connection; undefined if the connection is direct. */
    let used: Found | undefined;

    const open: typeof openConnection = async (endpoint, trust, signal, shown) => {
      used = undefined;
      // Without a key to expect, any neighbour could answer in the validator's place.
      if (trust.kind === "unverified") return connect(endpoint, trust, signal, shown);
      const opened = new Map<Connection, Found | undefined>();
      const by = async (route: Found | undefined, stop: AbortSignal): Promise<Connection> => {
        if (route !== undefined) charge(route, PENALTY.tried);
        const next = route === undefined ? endpoint : parseEndpoint(route.local);
        const connection = await (route?.role === "neighbour"
          ? connect(endpoint, trust, stop, shown, await openTunnel(next, endpoint, stop))
          : connect(next, trust, stop, shown, route && "direct"));
        opened.set(connection, route);
        return connection;
      };
      const indirectly = async (stop: AbortSignal): Promise<Connection> => {
        const routes = (await lookups.get(stop)).found
          .filter(({ local }) => !own.has(local) && local !== formatEndpoint(endpoint))
          .filter((route) => route.role === "neighbour" || route.endpoint === registered)
          .toSorted((a, b) => penaltyOf(a) - penaltyOf(b));
        const ways = routes.map((route) => (next: AbortSignal) => by(route, next));
        return firstOf(ways, PATIENCE_MILLISECONDS, stop);
      };
      let chosen: Connection | undefined;
      try {
        chosen = await firstOf([(stop) => by(undefined, stop), indirectly], PATIENCE_MILLISECONDS, signal);
        used = opened.get(chosen);
        if (used !== undefined) charge(used, PENALTY.connected);
        return chosen;
      } finally {
        if (chosen === undefined) lookups.doubt();
        for (const connection of opened.keys()) if (connection !== chosen) connection.close();
      }
    };

    const endpoint = parseEndpoint(registered);
    const client = createClient({ endpoint, trust: initialTrust, open, ...(credentials && { credentials }) });
    return {
      ...client,
      request: (request) =>
        client.request(request).catch((error: unknown) => {
          const isLost = !(error instanceof RemoteError) && request.signal?.aborted !== true;
          if (isLost && used !== undefined) charge(used, PENALTY.stalled);
          throw error;
        }),
    };
  };
}
