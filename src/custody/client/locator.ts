/**
 * Finds custodians that have left the address in a key's record (docs/protocol/custody.md, section 18). Every
 * connection is authenticated by the pin, and the record's address always remains a fallback, so a false address can
 * neither impersonate a custodian nor hide one.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { createClient } from "../../base/net/client.js";
import { type ClientCredentials, type Connection, openConnection } from "../../base/net/connection.js";
import { formatEndpoint, parseEndpoint } from "../../base/net/endpoint.js";
import type { TlsIdentity } from "../../base/net/tls-identity.js";
import { pause, untilAborted } from "../../base/runtime/clock.js";
import { inParallel } from "../../base/runtime/in-parallel.js";
import { type AddressMessage, decodeAddressMessage, encodeAddressMessage, peersOf } from "../core/address.js";
import type { Target } from "../core/mandate.js";
import { CUSTODY_PATH } from "../core/paths.js";
import type { AddressBook } from "./address-book.js";

export interface Addresses {
  readonly book: AddressBook;
  /** Returns the custodians of each known key, which are asked for a missing peer. By default nobody is asked. */
  readonly keys?: () => Promise<readonly (readonly Target[])[]>;
}

/** How long a connection may take before the next address is tried beside it. */
const HEAD_START_MILLISECONDS = 1_000;
const ASKING_MILLISECONDS = 3_000;
/** How long the result of a search is reused, so that requests to a stopped custodian do not each start one. */
const SEARCH_MILLISECONDS = 5_000;
/** Limit on the peers that one search asks, and on concurrent announcements. */
const PEERS_AT_ONCE = 64;

export class Locator {
  readonly #credentials: ClientCredentials;
  readonly #book: AddressBook;
  readonly #keys: NonNullable<Addresses["keys"]>;
  readonly #searches = new BoundedMap<string, { readonly found: Promise<string | undefined>; until: number }>(256);
  #end = new AbortController();

  constructor({ key, certificate }: TlsIdentity, { book, keys = async () => [] }: Addresses) {
    this.#credentials = { key, chain: [certificate] };
    this.#book = book;
    this.#keys = keys;
  }

  /** Aborts the searches and announcements in progress. */
  close(): void {
    this.#end.abort(new Error("the search for a custodian has ended"));
    this.#end = new AbortController();
  }

  /**
   * Returns a function that connects to a custodian at its stored address, else at the given one, else where its peers
   * know it. Only connecting is repeated, so no request arrives twice.
   */
  opener(pin: Uint8Array, maySearch = true): typeof openConnection {
    return async (endpoint, trust, signal, credentials) => {
      const end = this.#end.signal;
      const known = [...new Set([(await this.#book.find(pin)) ?? [], formatEndpoint(endpoint)].flat())];
      const open = (address: string, abort: AbortSignal): Promise<Connection> =>
        openConnection(parseEndpoint(address), trust, abort, credentials);
      const elsewhere = async (abort: AbortSignal): Promise<Connection> => {
        const found = maySearch ? await untilAborted(this.#searchOnce(pin, end), abort) : undefined;
        if (found === undefined || known.includes(found)) throw new Error("no other address is known");
        return open(found, abort);
      };
      return firstConnection([...known.map((one) => (abort: AbortSignal) => open(one, abort)), elsewhere], signal);
    };
  }

  /**
   * Stores the addresses that the user has given, if their pins answer there, and passes new ones on to their peers.
   * @returns why each of the other addresses was not stored
   * @throws SwarmkeepError for file system errors
   */
  async adopt(targets: readonly Target[]): Promise<ReadonlyMap<Target, Error>> {
    const failures = new Map<Target, Error>();
    const { signal } = this.#end;
    const reached = await inParallel(targets, PEERS_AT_ONCE, async (target) => {
      try {
        await this.#ask(target, { pin: target.pin, endpoint: null }, signal);
      } catch (error) {
        failures.set(target, error as Error);
        return [];
      }
      await this.#book.keep(target.pin, target.endpoint);
      return [target];
    });
    const keys = await this.#keys();
    for (const target of reached.flat()) await this.#tell(peersOf(keys, target.pin, target.endpoint), target, signal);
    return failures;
  }

  /** Sends a custodian's own address to its peers in the keys that name another one, and searches for those that have moved too. */
  async announce(own: Target, keys: readonly (readonly Target[])[]): Promise<void> {
    const { signal } = this.#end;
    const peers = peersOf(keys, own.pin, own.endpoint);
    const missing = new Set(await this.#tell(peers, own, signal));
    const reached = peers.filter((one) => !missing.has(one));
    for (const target of [...missing].slice(0, PEERS_AT_ONCE)) {
      if ((await this.#search(target.pin, reached, signal)) !== undefined) await this.#tell([target], own, signal);
    }
  }

  /**
   * Whether a custodian answers at an address, and calls it its own. The pin alone would also pass for a relay, whose
   * operator could then stall the traffic.
   */
  async isConfirmed(target: Target, signal: AbortSignal = this.#end.signal): Promise<boolean> {
    const own = await this.#ask(target, { pin: target.pin, endpoint: null }, signal).catch(() => null);
    return own === target.endpoint;
  }

  /** @returns the peers that did not answer */
  async #tell(peers: readonly Target[], news: Target, signal: AbortSignal): Promise<Target[]> {
    const missing = await inParallel(peers, PEERS_AT_ONCE, (peer) =>
      this.#ask(peer, news, signal, this.opener(peer.pin, false)).then(
        () => [],
        () => [peer],
      ),
    );
    return missing.flat();
  }

  #searchOnce(pin: Uint8Array, signal: AbortSignal): Promise<string | undefined> {
    const last = this.#searches.get(bytesToHex(pin));
    if (last !== undefined && performance.now() < last.until) return last.found;
    const found = this.#keys().then((keys) => this.#search(pin, peersOf(keys, pin), signal));
    const search = { found, until: Infinity };
    this.#searches.set(bytesToHex(pin), search);
    return found.finally(() => (search.until = performance.now() + SEARCH_MILLISECONDS));
  }

  /** Returns and stores the first confirmed address that a peer reports. */
  async #search(pin: Uint8Array, peers: readonly Target[], signal: AbortSignal): Promise<string | undefined> {
    const reports = peers.slice(0, PEERS_AT_ONCE).map(async (peer) => {
      const endpoint = await this.#ask(peer, { pin, endpoint: null }, signal, this.opener(peer.pin, false));
      if (endpoint !== null && (await this.isConfirmed({ pin, endpoint }, signal))) return endpoint;
      throw new Error("the peer knows no confirmed address");
    });
    const found = await Promise.any(reports).catch(() => undefined);
    // A client with a read-only folder searches again for later connections.
    if (found !== undefined) await this.#book.keep(pin, found).catch(() => undefined);
    return found;
  }

  async #ask(
    { pin, endpoint }: Target,
    message: AddressMessage,
    signal: AbortSignal,
    open = openConnection,
  ): Promise<string | null> {
    const client = createClient({
      endpoint: parseEndpoint(endpoint),
      trust: { kind: "pin", pin },
      credentials: () => this.#credentials,
      timeoutMilliseconds: ASKING_MILLISECONDS,
      open,
    });
    try {
      const body = encodeAddressMessage(message);
      const answer = await client.request({ method: "POST", path: CUSTODY_PATH.address, body, signal });
      return decodeAddressMessage(answer.body).endpoint;
    } finally {
      client.close();
    }
  }
}

/**
 * Starts each attempt once the previous one has failed or had its head start, and returns the first connection.
 * @throws the error of the first attempt
 */
async function firstConnection(
  attempts: readonly ((signal: AbortSignal) => Promise<Connection>)[],
  signal: AbortSignal,
): Promise<Connection> {
  const decided = new AbortController();
  const end = AbortSignal.any([signal, decided.signal]);
  let winner: Connection | undefined;
  const keepFirst = (connection: Connection): void => {
    winner ??= connection;
    if (winner === connection) decided.abort(new Error("another address has answered"));
    else connection.close();
  };
  const failures: Promise<unknown>[] = [];
  for (const attempt of attempts) {
    const failure = attempt(end).then(keepFirst, (error: unknown) => error);
    failures.push(failure);
    await Promise.race([failure, pause(HEAD_START_MILLISECONDS, end)]);
    if (end.aborted) break;
  }
  // Aborted attempts are not awaited: a name lookup may not end at once.
  const errors = await untilAborted(Promise.all(failures), decided.signal).catch(() => []);
  decided.abort();
  if (winner !== undefined) return winner;
  throw signal.aborted ? signal.reason : errors[0];
}
