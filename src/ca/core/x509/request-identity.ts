/**
 * Identifies a certificate request (PKCS#10) by data that only the holder of its key can change. A hash of all bytes is
 * not suitable: anybody can replace an ECDSA signature (r, s) by (r, n - s), which is also valid.
 */
import { p384 } from "@noble/curves/nist.js";
import { bytesToNumberBE, numberToBytesBE } from "@noble/curves/utils.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes } from "@noble/hashes/utils.js";

import { KEY_TYPE } from "../../../base/statements/cose.js";
import type { CertificateRequest } from "./pkcs10.js";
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

function normalizeP384Signature(signature: Uint8Array): Uint8Array {
  const { ORDER, BYTES } = p384.Point.Fn;
  const s = bytesToNumberBE(signature.subarray(BYTES));
  if (s <= ORDER / 2n || s >= ORDER) return signature;
  return concatBytes(signature.subarray(0, BYTES), numberToBytesBE(ORDER - s, BYTES));
}
