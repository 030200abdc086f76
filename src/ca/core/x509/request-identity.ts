/**
 * Identifies a certificate request (PKCS#10) by data that only the holder of its key can change. A hash of all bytes is
 * not suitable: anybody can replace an ECDSA signature (r, s) by (r, n - s), which is also valid.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes } from "@noble/hashes/utils.js";

import { KEY_TYPE } from "../../../base/statements/cose.js";
import type { CertificateRequest } from "./pkcs10.js";
import { normalizeP384Signature } from "../../../base/encoding/p384-signature.js";
import { normalizeP256Signature } from "../../../base/encoding/public-key-info.js";

/**
 * SHA-256, 32 bytes, of the CertificationRequestInfo and the signature with s in the lower half.
 * @example
 * ```ts
 * requestIdentity(decodeCertificateRequest(csr)).length; // => 32
 * ```
 */
export function requestIdentity({ key, signed, signature }: CertificateRequest): Uint8Array {
  if (key.type === "p384") return sha256(concatBytes(signed, normalizeP384Signature(signature)));
  return sha256(concatBytes(signed, key.type === KEY_TYPE.p256 ? normalizeP256Signature(signature) : signature));
}
