/**
 * Validators and neighbours on the local networks, as the agent uses them (docs/protocol/local-network.md).
 */
import type { ClientRequest } from "../../base/net/client.js";
import type { AnnouncingEvent } from "../../base/net/mdns/announcing.js";
import { GatherError, gather } from "../../committee/core/gather.js";
import type { Transport } from "../mesh/transport.js";

export type FetchLimits = Pick<ClientRequest, "maximumAnswerBytes" | "timeoutMilliseconds">;

export interface Nearby {
  /** TLS to a validator: directly, or else by way of the local network. */
  readonly transport: Transport;
  /** Local endpoints of this device's own server, which are not asked. */
  readonly own: Set<string>;
  /**
   * Asks the servers nearby for public data, and offers the answers to `accept`, the newest first, until it returns true.
   * @param accept verifies an answer; it may throw to refuse it
   * @param attempts number of lookups on the network while nothing is accepted
   * @returns the reasons if nothing was accepted, otherwise undefined
   * @throws the signal's reason
   */
  fetch(
    path: string,
    accept: (body: Uint8Array) => boolean | Promise<boolean>,
    options: FetchLimits & { readonly signal?: AbortSignal | undefined; readonly attempts?: number },
  ): Promise<readonly unknown[] | undefined>;
  close(): void;
}

export interface NeighbourOptions {
  /** Names or addresses of the interfaces to serve on; `all` selects every interface except loopback. */
  readonly interfaces: readonly string[];
  /** The TCP port to listen on. Defaults to any free port. */
  readonly port?: number | undefined;
  readonly onEvent?: (event: AnnouncingEvent) => void;
}

/** Milliseconds for which only members are asked: they have the newest data, and a relay takes some seconds to find. */
const MEMBERS_FIRST_MILLISECONDS = 3_000;

/**
 * Returns what members answer, or else the newest answer nearby that `read` accepts.
 * @throws the error of `fromMembers`, or the signal's reason
 */
export async function orFromNearby<T>(
  fromMembers: (signal: AbortSignal) => Promise<T>,
  nearby: Nearby,
  { path, read, limits }: { readonly path: string; read(body: Uint8Array): T; readonly limits: FetchLimits },
  signal: AbortSignal | undefined,
): Promise<T> {
  const fromNearby = async (stop: AbortSignal): Promise<T> => {
    const accepted: T[] = [];
    await nearby.fetch(path, (body) => accepted.push(read(body)) > 0, { ...limits, signal: stop });
    if (accepted.length === 0) throw new Error("no server nearby has a valid answer");
    return accepted[0] as T;
  };
  return firstOf([fromMembers, fromNearby], MEMBERS_FIRST_MILLISECONDS, signal);
}

/**
 * Tries alternative functions (`ways`) for one result. Starts each when the previous one has failed or taken
 * `patienceMilliseconds`, returns the first result, and aborts the others.
 * @param ways at least one
 * @throws the error of the way `reported`, or the signal's reason
 */
export async function firstOf<T>(
  ways: readonly ((signal: AbortSignal) => Promise<T>)[],
  patienceMilliseconds: number,
  signal: AbortSignal | undefined,
  reported = ways[0],
): Promise<T> {
  const options = { needed: 1, spare: 0, patienceMilliseconds, ...(signal && { signal }) };
  try {
    const { parts } = await gather({ members: ways, ask: (way, stop) => way(stop), ...options });
    return (parts[0] as { part: T }).part;
  } catch (error) {
    if (!(error instanceof GatherError)) throw error;
    throw (error as GatherError<unknown>).failures.find(({ member }) => member === reported)?.error ?? error;
  }
}
