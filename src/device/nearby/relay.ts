/**
 * Relays connections of neighbours to members of the committee (docs/protocol/local-network.md, section 3). It sees
 * only TLS records, and connects to nothing but servers that have shown a member's key.
 */
import { lookup } from "node:dns/promises";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";

import type { CommitteeMember } from "../../ca/core/committee-list.js";
import { proxyFor } from "../../base/net/proxy-settings.js";
import { dial } from "../../base/net/dialling.js";
import { openConnection } from "../../base/net/connection.js";
import { type Endpoint, parseEndpoint } from "../../base/net/endpoint.js";
import { HttpError } from "../../base/net/error-body.js";
import { overloaded } from "../../base/net/server-errors.js";
import { untilAborted } from "../../base/runtime/clock.js";

const LIMITS = {
  /** A small part of the connections that a validator allows this device's address by default. */
  tunnelsToMember: 16,
  connectMilliseconds: 40_000,
  idleMilliseconds: 60_000,
  lifeMilliseconds: 120_000,
  bytesToMember: 1 << 20,
} as const;
/** How long the result of checking a member's address is cached, in milliseconds. */
const KEPT = { passed: 60_000, failed: 1_000 } as const;

interface Target {
  tunnels: number;
  check?: { readonly address: Promise<Endpoint>; readonly pin: Uint8Array; until: number };
}

export class Relay {
  readonly #members: () => readonly CommitteeMember[];
  readonly #stop: AbortSignal;
  /** Relay targets keyed by seat. */
  readonly #targets = new Map<number, Target & { readonly endpoint: string }>();

  /** @param stop ends attempts to connect; a tunnel ends with its client */
  constructor(members: () => readonly CommitteeMember[], stop: AbortSignal) {
    this.#members = members;
    this.#stop = stop;
  }

  /**
   * Connects a client to a member, and confirms it with status 200.
   * @param endpoint as in the committee list
   * @throws HttpError `not-relayed`, `overloaded`, `no-uplink`
   */
  async connect(client: Duplex, endpoint: string): Promise<void> {
    const member = this.#members().find((one) => one.endpoint === endpoint && endpoint !== "");
    if (member === undefined) throw notListed(endpoint);
    const known = this.#targets.get(member.seat);
    const target = known?.endpoint === endpoint ? known : { endpoint, tunnels: 0 };
    this.#targets.set(member.seat, target);
    if (target.tunnels >= LIMITS.tunnelsToMember) throw overloaded(1);
    target.tunnels++;
    let server: Socket;
    try {
      server = await dial(await this.#addressOf(member, target), proxyFor(parseEndpoint(endpoint)), this.#deadline());
    } catch (cause) {
      target.tunnels--;
      throw noUplink(endpoint, cause);
    }
    server.once("close", () => target.tunnels--);
    join(client, server);
  }

  /**
   * Returns the address at which the member's key was seen. A member chooses its endpoint, and could otherwise open
   * this device's loopback, or any host behind it, to the local network.
   */
  #addressOf({ endpoint, tlsPin: pin }: CommitteeMember, target: Target): Promise<Endpoint> {
    const { check: last } = target;
    if (last !== undefined && performance.now() < last.until && Buffer.compare(last.pin, pin) === 0)
      return last.address;
    const find = async (signal: AbortSignal): Promise<Endpoint> => {
      const { host, port } = parseEndpoint(endpoint);
      const addresses = await untilAborted(lookup(host, { all: true }), signal);
      return Promise.any(
        addresses.slice(0, 4).map(async ({ address }) => {
          const stream = await dial({ host: address, port }, proxyFor({ host, port }), signal);
          (await openConnection({ host: address, port }, { kind: "pin", pin }, signal, undefined, stream)).close();
          return { host: address, port };
        }),
      );
    };
    const check = { address: find(this.#deadline()), pin, until: Infinity };
    check.address.then(
      () => (check.until = performance.now() + KEPT.passed),
      () => (check.until = performance.now() + KEPT.failed),
    );
    target.check = check;
    return check.address;
  }

  /** Aborted after the time for a connection, or when the relay stops. */
  #deadline(): AbortSignal {
    const deadline = new AbortController();
    const abort = (): void => {
      clearTimeout(timer);
      this.#stop.removeEventListener("abort", abort);
      deadline.abort(new Error("the member does not answer"));
    };
    const timer = setTimeout(abort, this.#stop.aborted ? 0 : LIMITS.connectMilliseconds).unref();
    this.#stop.addEventListener("abort", abort);
    return deadline.signal;
  }
}

function join(client: Duplex, server: Socket): void {
  const end = (): void => {
    clearTimeout(life);
    client.destroy();
    server.destroy();
  };
  const life = setTimeout(end, LIMITS.lifeMilliseconds);
  if (client.destroyed) return end();
  client.once("close", end).write("HTTP/1.1 200 OK\r\n\r\n");
  server.setTimeout(LIMITS.idleMilliseconds, end).once("error", end);
  let bytes = 0;
  client.on("data", ({ length }: Buffer) => {
    if ((bytes += length) > LIMITS.bytesToMember) end();
  });
  client.pipe(server).pipe(client);
}

function notListed(endpoint: string): HttpError {
  return new HttpError(`${JSON.stringify(endpoint.slice(0, 100))} is not an endpoint of the committee list`, {
    status: 403,
    kind: "refused",
    code: "not-relayed",
    advice: "Fetch this neighbour's bundle, and ask for a member of its list.",
  });
}

export function noUplink(what: string, cause: unknown): HttpError {
  return new HttpError(`this neighbour cannot reach ${what}`, {
    status: 503,
    kind: "network",
    code: "no-uplink",
    advice: "Ask another neighbour, or try again later.",
    cause,
  });
}
