/**
 * Connections to the other members of a committee, at their endpoint in the registry, verified by their registered TLS
 * key and the committee's certificate for it. This validator presents its own credentials, by which they
 * identify it (`caller.ts`).
 */
import { fromHex0x } from "../../../base/encoding/hex.js";
import type { Projection } from "../../../ledger/projection.js";
import { type Client, type ClientCredentials, createClient } from "../../../base/net/client.js";
import { parseEndpoint } from "../../../base/net/endpoint.js";
import { IdleConnections } from "../../../base/net/idle-connections.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";

interface Limits {
  readonly maximumAnswerBytes?: number;
  readonly timeoutMilliseconds?: number;
}

interface GetOptions extends Limits {
  readonly signal?: AbortSignal;
  readonly onHeaders?: (headers: Readonly<Record<string, unknown>> | undefined) => void;
}

export interface Peers {
  /** The other members' seats. */
  readonly seats: readonly number[];
  /** Posts a CBOR body to a member. @throws SwarmkeepError of kind `network` or `refused` */
  post(seat: number, path: string, body: Uint8Array, signal?: AbortSignal, limits?: Limits): Promise<Uint8Array>;
  /** Gets `path` from a member. @throws SwarmkeepError of kind `network` or `refused` */
  get(seat: number, path: string, options?: GetOptions): Promise<Uint8Array>;
  close(): void;
}

/** Credentials between members. */
export interface MemberChannel {
  /** Credentials that this validator presents. */
  readonly credentials: () => ClientCredentials;
  /** Connections that all parts and terms of this validator share; without them, each `Peers` has its own. */
  readonly connections?: IdleConnections;
  readonly servers: {
    /**
     * Returns a function that checks the TLS certificate (DER) presented by the validator `account`. That function
     * throws if the certificate is not acceptable.
     */
    judgeOf(account: Uint8Array): (certificate: Uint8Array) => void;
  };
}

const TIMEOUT_MILLISECONDS = 5_000;

/**
 * Creates the connection pool for requests to members. Idle connections close before the server's 30 s timeout. The
 * size allows for three concurrent requests to a member after a tick, six when a term begins, and eight certificates in
 * progress.
 */
export function memberConnections(): IdleConnections {
  return new IdleConnections({ milliseconds: 25_000, perServer: 10, inTurn: 3 });
}

/**
 * Creates the clients for a committee's other members.
 * @param accounts by seat, including this member's own
 * @param own the seat that is not a peer
 */
export function registeredPeers(
  projection: Projection,
  accounts: ReadonlyMap<number, string>,
  own: number | undefined,
  { credentials, servers, connections }: MemberChannel,
): Peers {
  const shared = connections ?? memberConnections();
  const clients = new Map<number, { readonly name: string; readonly client: Client }>();

  function clientOf(seat: number): Client {
    const account = accounts.get(seat);
    const member = account === undefined ? undefined : projection.member(account);
    // A member that has announced its exit is still contacted, since handovers need its data. Once it has withdrawn its
    // stake it has nothing to lose by lying, and is no longer contacted.
    const contact = member?.state === "exited" ? undefined : member?.contact;
    if (account === undefined || contact === undefined) {
      throw new SwarmkeepError(`seat ${seat} has no registered validator`, {
        kind: "network",
        code: "peer-unknown",
        advice: "Wait until its holder registers; up to f members may be unavailable.",
      });
    }
    // The registry's entry changes when a member moves or replaces its key.
    const name = `${contact.endpoint} ${contact.tlsPin}`;
    const known = clients.get(seat);
    if (known?.name === name) return known.client;
    const client = createClient({
      isDirect: true,
      endpoint: parseEndpoint(contact.endpoint),
      trust: { kind: "pin", pin: fromHex0x(contact.tlsPin), judge: servers.judgeOf(fromHex0x(account)) },
      credentials,
      timeoutMilliseconds: TIMEOUT_MILLISECONDS,
      shared,
    });
    clients.set(seat, { name, client });
    return client;
  }

  return {
    seats: [...accounts.keys()].filter((seat) => seat !== own),
    async post(seat, path, body, signal, limits) {
      const answer = await clientOf(seat).request({
        method: "POST",
        path,
        body,
        ...(signal === undefined ? {} : { signal }),
        ...limits,
      });
      return answer.body;
    },
    async get(seat, path, { onHeaders, ...options } = {}) {
      const { body, headers } = await clientOf(seat).request({ method: "GET", path, ...options });
      onHeaders?.(headers);
      return body;
    },
    close() {
      if (shared !== connections) shared.close();
      clients.clear();
    },
  };
}
