/**
 * Channel bindings (RFC 9266, `tls-exporter`): 32 bytes that are unique to a TLS connection and known to both ends
 * only. A message that a device signs together with them is valid on that connection only, so it can be neither
 * replayed nor relayed.
 */
import type { TLSSocket } from "node:tls";

export const CHANNEL_BINDING_LENGTH = 32;
const LABEL = "EXPORTER-Channel-Binding";

const known = new WeakMap<TLSSocket, Uint8Array>();

/** The channel binding of a connection whose handshake is complete. */
export function channelBinding(socket: TLSSocket): Uint8Array {
  let binding = known.get(socket);
  if (binding === undefined) {
    binding = Uint8Array.from(socket.exportKeyingMaterial(CHANNEL_BINDING_LENGTH, LABEL, Buffer.alloc(0)));
    known.set(socket, binding);
  }
  return binding;
}
