/** Authenticates a request for shards that carries the certificate and signature of its device. */
import { equalBytes } from "../../base/crypto/bytes.js";
import { verifyByDevice } from "../../base/encoding/cose-key.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { type DeviceCertificate, decodeDeviceCertificate } from "../../ca/core/x509/x509-leaf.js";
import { byDeviceCertificate } from "../../ca/node/published.js";
import type { Caller, CallerOptions } from "../../committee/node/published.js";
import { decodeSignedShardRequest, shardRequestToSign } from "../core/messages.js";

/** The last certificate of each connection, by its channel binding. A joint key takes two requests with the same one. */
const lastShown = new WeakMap<Uint8Array, { readonly encoded: Uint8Array; readonly shown: DeviceCertificate }>();

function decodedOnce(certificate: Uint8Array, channelBinding: Uint8Array): DeviceCertificate {
  const known = lastShown.get(channelBinding);
  if (known !== undefined && equalBytes(known.encoded, certificate)) return known.shown;
  // A view would keep the whole request in memory.
  const encoded = Uint8Array.from(certificate);
  const shown = decodeDeviceCertificate(encoded);
  lastShown.set(channelBinding, { encoded, shown });
  return shown;
}

/** Identifies a device by the signature of its request. @throws Refusal, and the errors of `byDeviceCertificate` */
export function signedBy(
  calling: CallerOptions,
  body: Uint8Array,
  channelBinding: Uint8Array,
): { readonly request: Uint8Array; readonly caller: Caller; readonly shown: DeviceCertificate } {
  const { request, certificate, signature } = decodeSignedShardRequest(body);
  const shown = decodedOnce(certificate, channelBinding);
  const message = shardRequestToSign(calling.context.meshId, channelBinding, request);
  if (!verifyByDevice(shown.key, message, signature, calling.signatures)) {
    throw new Refusal("bad-signature", "the request is not signed by the certified key for this connection");
  }
  return { request, shown, caller: byDeviceCertificate(calling, shown) };
}
