/** Authenticates a request for shards that carries the certificate and signature of its device. */
import { verifyByDevice } from "../../base/encoding/cose-key.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { type DeviceCertificate, decodeDeviceCertificate } from "../../ca/core/x509/x509-leaf.js";
import { callerOf } from "../../ca/node/published.js";
import type { Caller, CallerOptions } from "../../committee/node/published.js";
import { decodeSignedShardRequest, shardRequestToSign } from "../core/messages.js";

/** Identifies a device by the signature of its request. @throws Refusal, and the errors of `callerOf` */
export function signedBy(
  calling: CallerOptions,
  body: Uint8Array,
  channelBinding: Uint8Array,
): { readonly request: Uint8Array; readonly caller: Caller; readonly shown: DeviceCertificate } {
  const { request, certificate, signature } = decodeSignedShardRequest(body);
  const shown = decodeDeviceCertificate(certificate);
  const message = shardRequestToSign(calling.context.meshId, channelBinding, request);
  if (!verifyByDevice(shown.key, message, signature, calling.signatures)) {
    throw new Refusal("bad-signature", "the request is not signed by the certified key for this connection");
  }
  return { request, shown, caller: callerOf(calling, { certificate, pskIdentity: undefined }) };
}
