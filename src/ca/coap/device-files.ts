/** Files for a device that enrols through a CoAP gateway with other software (docs/constrained-devices.md). */
import { randomBytes } from "node:crypto";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { enrolmentAttribute, makeCertificateRequest } from "../core/x509/csr-proofs.js";
import { gatewayPreSharedKey, preSharedKeyIdentity } from "../core/pre-shared-key.js";
import { makeFolder, writeAtomically } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { preSharedIdentityKey, softwareIdentity } from "../client/device/identity.js";
import { finalEnrolment } from "../client/device/early-delivery.js";
import type { Provisioning } from "../client/device/provisioning.js";
import { writeKeyOutput } from "../../base/runtime/output.js";

/**
 * Writes `identity` and `psk` for DTLS, the manifest key as `key.der` (PKCS#8), a new `request.der` with its proof,
 * and the 32 bytes of the root's fingerprint as `root.sha256`.
 * @returns the identity
 * @throws SwarmkeepError `no-pre-shared-key`, `key-file-exists`, and those of files
 */
export async function writeCoapFiles(
  folder: string,
  gateway: string,
  { meshId, index, scope, enrolment, rootFingerprint }: Provisioning,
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
  // Validators ignore the subject. It makes the request differ from earlier ones, which they would refuse as used.
  const commonName = bytesToHex(randomBytes(8));
  const attributes = [enrolmentAttribute({ index, enrolment: finalEnrolment({ index, enrolment }), scope })];
  const identity = preSharedKeyIdentity(meshId, index);
  const files = {
    identity: Buffer.from(identity),
    "root.sha256": Uint8Array.from(rootFingerprint),
    psk: gatewayPreSharedKey(preSharedKey, meshId, gateway),
    "key.der": privateKey.export({ format: "der", type: "pkcs8" }),
    "request.der": await makeCertificateRequest({ commonName, key, attributes }, sign),
  };
  try {
    await makeFolder(folder);
    // First, so that the folder of another device stays as it is.
    await writeKeyOutput(join(folder, "key.der"), files["key.der"]);
    for (const [name, content] of Object.entries(files)) await writeAtomically(join(folder, name), content);
  } finally {
    for (const content of Object.values(files)) content.fill(0);
  }
  return identity;
}
