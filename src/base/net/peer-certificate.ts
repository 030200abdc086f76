/** The peer's certificate of a TLS connection. */
import type { TLSSocket } from "node:tls";

/**
 * Cached by connection: it cannot change, since this program requests no authentication after the handshake (TLS 1.3).
 */
const shown = new WeakMap<TLSSocket, Uint8Array>();

/**
 * The certificate (DER) that the peer has shown and whose key it used in the handshake; the same object for each call,
 * and undefined if there is none.
 */
export function peerCertificate(socket: TLSSocket): Uint8Array | undefined {
  const known = shown.get(socket);
  if (known !== undefined) return known;
  // Null after the connection has closed.
  const { raw } = (socket.getPeerCertificate() ?? {}) as { readonly raw?: Uint8Array };
  return raw === undefined ? undefined : rememberPeer(socket, raw);
}

/**
 * Caches a certificate that `checkServerIdentity` received, so that `peerCertificate` need not fetch it from Node
 * again.
 */
export function rememberPeer(socket: TLSSocket, raw: Uint8Array): Uint8Array {
  const certificate = Uint8Array.from(raw);
  shown.set(socket, certificate);
  return certificate;
}
