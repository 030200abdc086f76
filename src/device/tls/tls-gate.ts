/** Adds a check of the peer to TLS servers and clients, at the point where Node reports OpenSSL's verdict. */
import type { Server, TLSSocket } from "node:tls";

import { peerCertificate } from "../../base/net/peer-certificate.js";
import type { PeerRefusal } from "./tls-list.js";

/**
 * Node lets every handshake finish, and then destroys the socket of an unverified client instead of emitting
 * `secureConnection`. This does the same in the same call, before any data is read. It replaces `emit`, since a listener could
 * be preceded or removed, and cannot keep the socket from the other ones.
 */
export function gateClients(server: Server, refusalOf: (certificate: Uint8Array) => PeerRefusal | undefined): void {
  Object.assign(server, { requestCert: true, rejectUnauthorized: true });
  const emit = server.emit.bind(server) as (event: string | symbol, ...values: unknown[]) => boolean;
  server.emit = (event: string | symbol, ...values: unknown[]): boolean => {
    if (event !== "secureConnection") return emit(event, ...values);
    const socket = values[0] as TLSSocket;
    const certificate = socket.authorized ? peerCertificate(socket) : undefined;
    const refusal = certificate === undefined ? unverified(socket) : refusalOf(certificate);
    if (refusal === undefined) return emit(event, socket);
    Object.assign(socket, { authorized: false, authorizationError: refusal.code });
    // Ignore socket errors: the application never receives this socket, so it cannot handle them.
    socket.on("error", () => undefined).destroy();
    emit("tlsClientError", refusal, socket);
    return false;
  };
}

/**
 * Returns a `pskCallback` that makes a client's connection check its server. A program or library that merges options may
 * replace `checkServerIdentity` or `rejectUnauthorized`, or add a `session`, for which Node checks nothing. This callback
 * is the only option that Node calls on the socket before the handshake. It offers no pre-shared key.
 */
export function serverGate(refusalOf: (certificate: Uint8Array) => PeerRefusal | undefined): () => null {
  return function (this: TLSSocket): null {
    const emit = this.emit.bind(this) as (event: string | symbol, ...values: unknown[]) => boolean;
    this.emit = (event: string | symbol, ...values: unknown[]): boolean => {
      // Withhold sessions, so that a library with a cache makes a complete handshake each time.
      if (event === "session") return false;
      if (event !== "secureConnect") return emit(event, ...values);
      const certificate = this.authorized && !this.isSessionReused() ? peerCertificate(this) : undefined;
      const refusal = certificate === undefined ? unverified(this) : refusalOf(certificate);
      if (refusal === undefined) return emit(event);
      Object.assign(this, { authorized: false, authorizationError: refusal.code }).destroy(refusal);
      return false;
    };
    return null;
  };
}

/**
 * Returns the error for an unverified peer, which gets this far only if the application disabled verification again.
 */
function unverified({ authorizationError }: TLSSocket): PeerRefusal {
  const code = String(authorizationError ?? "UNABLE_TO_GET_ISSUER_CERT");
  return Object.assign(new Error("the peer has shown no valid certificate in this handshake"), { code });
}
