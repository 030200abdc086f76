/** Checks the peers of open TLS connections again: TLS verifies a certificate in the handshake only. */
import type { TLSSocket } from "node:tls";

import { equalBytes } from "../../base/crypto/bytes.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { type Clock, seconds } from "../../base/runtime/clock.js";
import { type MeshAuthority, meshAuthority } from "../../ca/core/x509/x509-authority.js";
import { isInTransition } from "../../committee/core/succession.js";
import type { Agent } from "../agent.js";
import type { TlsList } from "./tls-list.js";

/**
 * `revoked` includes holds, and certificates of group keys that are no longer accepted. `expired` refers to the
 * certificate of the handshake, also if the peer has a newer one.
 */
export type PeerLapse = "revoked" | "expired";

/** Reported once for each connection and reason. */
export interface DeviceTlsEvent {
  readonly event: `peer-${PeerLapse}`;
  /** The peer's device; undefined for a validator. */
  readonly index: number | undefined;
  readonly socket: TLSSocket;
  /** Whether the connection was closed for this reason. */
  readonly closed: boolean;
}

/** Fields of the certificate that a peer has shown. */
export interface ShownCertificate {
  readonly serial: Uint8Array;
  readonly expires: number;
  readonly authority: MeshAuthority;
  readonly index?: number;
}

interface Connection {
  readonly peer: ShownCertificate;
  readonly reported: Set<PeerLapse>;
  /** The value of the CRL update counter when a revocation proof last showed that the peer is not revoked. */
  provenAt: number;
}

export interface ConnectionsOptions {
  readonly agent: Pick<Agent, "drlProof" | "trust" | "now">;
  readonly clock: Clock;
  readonly closeWhen: readonly PeerLapse[];
  readonly onEvent: (event: DeviceTlsEvent) => void;
  readonly onError: (error: unknown) => void;
}

/**
 * Proofs that one check requests, so that many connections neither delay the next CRL update nor exceed a validator's
 * limit.
 */
const PROOFS_AT_ONCE = 64;

export class TlsConnections {
  readonly #options: ConnectionsOptions;
  readonly #open = new Map<TLSSocket, Connection>();
  #list: { readonly number: number; readonly serials: TlsList };

  constructor(options: ConnectionsOptions, serials: TlsList) {
    this.#options = options;
    this.#list = { number: 1, serials };
  }

  /**
   * Replaces the CRL against which peers are checked.
   * @param serials a newer list
   */
  setList(serials: TlsList): void {
    this.#list = { number: this.#list.number + 1, serials };
  }

  /**
   * Tracks a connection until it closes. The peer is checked immediately, because the handshake may have used an older
   * CRL.
   */
  add(socket: TLSSocket, peer: ShownCertificate): void {
    if (socket.destroyed || this.#open.has(socket)) return;
    const connection = { peer, reported: new Set<PeerLapse>(), provenAt: 0 };
    this.#open.set(socket, connection);
    socket.once("close", () => this.#open.delete(socket));
    this.#check(socket, connection);
  }

  /** Checks all connections against the clock, the list and the group keys. */
  check(): void {
    for (const [socket, connection] of this.#open) this.#check(socket, connection);
  }

  /**
   * Requests revocation proofs for peers whose certificate has expired, since CRLs omit expired certificates. Each peer
   * is checked once for each new CRL.
   */
  async checkExpired(signal?: AbortSignal): Promise<void> {
    const { number } = this.#list;
    const due = [...this.#open]
      .filter(([, { reported, provenAt }]) => reported.has("expired") && !reported.has("revoked") && provenAt < number)
      .sort(([, a], [, b]) => a.provenAt - b.provenAt);
    const indexes = [...new Set(due.flatMap(([, { peer }]) => peer.index ?? []))].slice(0, PROOFS_AT_ONCE);
    try {
      for (const index of indexes) {
        const isRevoked = await this.#isRevoked(index, signal);
        for (const [socket, connection] of due.filter(([, { peer }]) => peer.index === index)) {
          if (isRevoked) this.#lapse(socket, connection, "revoked");
          else connection.provenAt = number;
        }
      }
    } catch (error) {
      if (signal?.aborted !== true) this.#options.onError(error);
    }
  }

  async #isRevoked(index: number, signal: AbortSignal | undefined): Promise<boolean> {
    try {
      await this.#options.agent.drlProof({ index, ...(signal && { signal }) });
      return false;
    } catch (error) {
      if (error instanceof Refusal && error.code === "revoked") return true;
      throw error;
    }
  }

  #check(socket: TLSSocket, connection: Connection): void {
    const { serial, expires, authority } = connection.peer;
    if (this.#list.serials.has(serial) || this.#isRetired(authority)) this.#lapse(socket, connection, "revoked");
    if (seconds(this.#options.clock) >= expires) this.#lapse(socket, connection, "expired");
  }

  /** Compares the key identifier, which TLS has matched with the issuer. A thief can claim any generation. */
  #isRetired({ keyId }: MeshAuthority): boolean {
    const { agent } = this.#options;
    const { trust } = agent;
    if (trust === undefined || equalBytes(keyId, meshAuthority(trust).keyId)) return false;
    const { former, committee } = trust;
    if (former === undefined || !isInTransition(former, Math.max(agent.now(), committee?.issued ?? 0))) return true;
    return !equalBytes(keyId, meshAuthority({ ...trust, keys: former.keys }).keyId);
  }

  #lapse(socket: TLSSocket, { peer, reported }: Connection, lapse: PeerLapse): void {
    if (socket.destroyed || reported.has(lapse)) return;
    reported.add(lapse);
    const { closeWhen, onEvent, onError } = this.#options;
    const closed = closeWhen.includes(lapse);
    // Use `destroy`, since the peer could still send after `end`. Pass no error: it would crash a program without a
    // listener.
    if (closed) socket.destroy();
    try {
      onEvent({ event: `peer-${lapse}`, index: peer.index, socket, closed });
    } catch (error) {
      // The other connections still have to be checked.
      onError(error);
    }
  }
}
