/** Files for a device that enrols through a CoAP gateway with other software (docs/options/constrained-devices.md). */
import { randomBytes } from "node:crypto";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { enrolmentAttribute, makeCertificateRequest } from "../ca/core/x509/csr-proofs.js";
import { gatewayPreSharedKey, preSharedKeyIdentity } from "../ca/core/pre-shared-key.js";
import { makeFolder, writeOutside } from "../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { preSharedIdentityKey, softwareIdentity } from "../ca/client/provisioning/identity.js";
import { finalEnrolment } from "../ca/client/provisioning/early-delivery.js";
import type { Provisioning } from "../ca/client/provisioning/provisioning.js";
import { writeKeyOutput } from "../base/runtime/output.js";

/**
 * Writes `identity` and `psk` for DTLS, the manifest key as `key.der` (PKCS#8), a new PKCS#10 request with the device's
 * proof of being in the manifest as `request.der`, and the root certificate's 32-byte fingerprint as `root.sha256`.
 * @returns the PSK identity
 * @throws SwarmkeepError `no-pre-shared-key`, `key-file-exists`, and file errors
 */
export async function writeCoapFiles(
  folder: string,
  gateway: string,
  { meshId, index, scope, enrolment, rootFingerprint, laterRoot }: Provisioning,
  preSharedKey: Uint8Array | undefined,
): Promise<string> {
  if (preSharedKey === undefined) {
    throw new SwarmkeepError(`device ${index} has no pre-shared key`, {
      kind: "usage",
      code: "no-pre-shared-key",
      advice: "Use devices that `swarmkeep fleet provision --pre-shared-keys` created.",
    });
  }
  const privateKey = preSharedIdentityKey(preSharedKey);
  const { key, sign } = softwareIdentity(privateKey);
  // Validators ignore the subject. A random one makes each request unique.
  const commonName = bytesToHex(randomBytes(8));
  const attributes = [enrolmentAttribute({ index, enrolment: finalEnrolment({ index, enrolment }), scope })];
  const identity = preSharedKeyIdentity(meshId, index);
  const files = {
    identity: Buffer.from(identity),
    "root.sha256": Uint8Array.from(laterRoot ?? rootFingerprint),
    psk: gatewayPreSharedKey(preSharedKey, meshId, gateway),
    "key.der": privateKey.export({ format: "der", type: "pkcs8" }),
    "request.der": await makeCertificateRequest({ commonName, key, attributes }, sign),
  };
  try {
    await makeFolder(folder);
    // Write the key first: this fails on another device's folder before anything is overwritten.
    await writeKeyOutput(join(folder, "key.der"), files["key.der"]);
    for (const [name, content] of Object.entries(files)) await writeOutside(join(folder, name), content);
  } finally {
    for (const content of Object.values(files)) content.fill(0);
  }
  return identity;
}
