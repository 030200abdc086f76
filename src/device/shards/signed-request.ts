/** Authenticates a request for shards by a signature, which also works for keys that TLS cannot use. */
import { decodeDeviceCertificate } from "../../ca/core/x509/x509-leaf.js";
import { encodeSignedShardRequest, shardRequestToSign } from "../../shards/core/messages.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { SigningDevice } from "./shard-root.js";
import { derOfPem } from "../certificates/x509-files.js";
import { expectDeviceKey } from "../../base/encoding/certified-key.js";
import type { DeviceShardsOptions } from "./shards-interface.js";
import type { BodyFor } from "../mesh/member-answers.js";

/** @throws SwarmkeepError `certificate-needed`, `key-missing` */
export async function signingDevice({ store, keystore }: DeviceShardsOptions): Promise<SigningDevice> {
  const stored = await store.pemFile("certificate");
  const certificate = stored && derOfPem(stored);
  if (certificate === undefined) throw noCertificate();
  return { certificate, identity: await keystore.find(expectDeviceKey(decodeDeviceCertificate(certificate).key)) };
}

export function signedBody(meshId: Uint8Array, request: Uint8Array, { certificate, identity }: SigningDevice): BodyFor {
  return async (channelBinding) => {
    const signature = await identity.sign(shardRequestToSign(meshId, channelBinding, request));
    return encodeSignedShardRequest({ request, certificate, signature });
  };
}

function noCertificate(): SwarmkeepError {
  return new SwarmkeepError("holders require the device's X.509 certificate, and this device has none", {
    kind: "usage",
    code: "certificate-needed",
    advice: "Enrol or renew it with an X.509 certificate.",
  });
}
