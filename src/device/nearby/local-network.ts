/** Implements `Nearby` with multicast DNS and TLS. Loaded only by devices that are told to ask their local networks. */
import { type ClientOptions, createClient } from "../../base/net/client.js";
import { parseEndpoint } from "../../base/net/endpoint.js";
import { checkInterfaces } from "../../base/net/mdns/links.js";
import { systemClock } from "../../base/runtime/clock.js";
import { isHandedOver, precedenceOf } from "./dates.js";
import { Lookups, lookUp } from "./lookups.js";
import type { FetchLimits, Nearby } from "./nearby.js";
import { routedTransport } from "./routes.js";
import { CA_PATH, WHOLE_BUNDLE } from "../../ca/core/paths.js";

/** The timeout allows for a neighbour that has to ask validators first. */
const DEFAULT_LIMITS = { maximumAnswerBytes: 100_000, timeoutMilliseconds: 8_000 } as const;
/** Limit on the combined maximum sizes of concurrent responses. A larger response is fetched on its own. */
const BYTES_AT_ONCE = 4_000_000;
/** Groups of servers that are asked one after the other. */
const MAXIMUM_GROUPS = 8;

interface Offering {
  readonly accept: Parameters<Nearby["fetch"]>[1];
  /** Gets the errors of servers and of `accept`. */
  readonly reasons: unknown[];
  readonly collectingMilliseconds: number;
  readonly signal: AbortSignal | undefined;
}

/** Sets up the discovery of nearby servers on the given network interfaces. @throws SwarmkeepError `bad-interface` */
export function openLocalNetwork(interfaces: readonly string[], meshId: Uint8Array): Nearby {
  checkInterfaces(interfaces);
  return createNearby(new Lookups((signal) => lookUp(interfaces, meshId, signal)));
}

export interface NearbyOptions {
  /** Opens one connection to a validator. */
  readonly connect?: ClientOptions["open"];
  /** Time for which answers are collected before the newest is taken, so that a fast old one does not win. */
  readonly collectingMilliseconds?: number;
}

export function createNearby(
  lookups: Lookups,
  { connect, collectingMilliseconds = 1_500 }: NearbyOptions = {},
): Nearby {
  const own = new Set<string>();
  return {
    own,
    transport: routedTransport(lookups, own, connect),
    close: () => lookups.close(),

    async fetch(path, accept, { signal, attempts = 1, ...given }) {
      if (!isHandedOver(path)) return [];
      const limits = { ...DEFAULT_LIMITS, ...given };
      const size = Math.max(1, Math.floor(BYTES_AT_ONCE / limits.maximumAnswerBytes));
      let reasons: unknown[] = [];
      for (let attempt = 0; attempt < attempts; attempt++) {
        const { found, problems } = await lookups.get(signal, attempt > 0);
        const servers = [...new Set(found.map(({ local }) => local))].filter((local) => !own.has(local));
        const isSilent = servers.length === 0 && problems.length === 0;
        reasons = isSilent ? [new Error("nothing of this mesh answered on the local network")] : [...problems];
        for (let from = 0; from < Math.min(servers.length, size * MAXIMUM_GROUPS); from += size) {
          const group = servers.slice(from, from + size);
          if (await offerNewest(group, { path, ...limits }, { accept, reasons, collectingMilliseconds, signal }))
            return undefined;
        }
        lookups.doubt();
      }
      return reasons;
    },
  };
}

/** Asks servers at once. @returns whether an answer was accepted */
async function offerNewest(
  servers: readonly string[],
  request: FetchLimits & { readonly path: string },
  { accept, reasons, collectingMilliseconds, signal }: Offering,
): Promise<boolean> {
  signal?.throwIfAborted();
  const stop = new AbortController();
  const abort = (): void => stop.abort(signal?.reason);
  signal?.addEventListener("abort", abort, { once: true });
  const arrived: { readonly body: Uint8Array; readonly precedence: readonly [number, number] }[] = [];
  const seen: Uint8Array[] = [];
  const path = request.path === CA_PATH.bundle ? WHOLE_BUNDLE : request.path;
  const pending = new Set<Promise<unknown>>();
  for (const server of servers) {
    const client = createClient({ endpoint: parseEndpoint(server), trust: { kind: "unverified" }, isDirect: true });
    const asked: Promise<unknown> = client
      .request({ method: "GET", ...request, path, signal: stop.signal })
      .then(({ body }) => {
        // Most servers have the same bytes, which are verified once.
        if (seen.some((other) => Buffer.compare(other, body) === 0)) return;
        seen.push(body);
        arrived.push({ body, precedence: precedenceOf(request.path, body) });
      })
      .catch((error: unknown) => reasons.push(error))
      .finally(() => {
        client.close();
        pending.delete(asked);
      });
    pending.add(asked);
  }
  try {
    await Promise.race([Promise.all(pending), systemClock.sleep(collectingMilliseconds, stop.signal)]);
    while (arrived.length + pending.size > 0) {
      const newest = arrived
        .sort((a, b) => a.precedence[0] - b.precedence[0] || a.precedence[1] - b.precedence[1])
        .pop();
      try {
        if (newest === undefined) await Promise.race(pending);
        else if (await accept(newest.body)) return true;
      } catch (error) {
        reasons.push(error);
      }
      signal?.throwIfAborted();
    }
    return false;
  } finally {
    signal?.removeEventListener("abort", abort);
    stop.abort(new Error("the answer is no longer needed"));
  }
}
