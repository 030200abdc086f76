/**
 * Signs with ordinary private keys, for tests. In a real mesh the root CA's key is offline, and the group key exists
 * only as shares.
 */
import { p256 } from "@noble/curves/nist.js";

import type { DeviceKey } from "../base/encoding/cose-key.js";
import { toHex0x } from "../base/encoding/hex.js";
import { COSE_ALG, KEY_TYPE } from "../base/statements/cose.js";
import {
  type CertificateFields,
  certificatePayload,
  certificateToSign,
  encodeCertificate,
} from "../ca/core/certificate.js";

export interface Holder {
  readonly key: DeviceKey;
  sign(message: Uint8Array): Uint8Array;
}

export function p256HolderOf(secret: Uint8Array): Holder {
  return {
    key: { type: KEY_TYPE.p256, bytes: p256.getPublicKey(secret, true) },
    sign: (message) => p256.sign(message, secret, { lowS: true }),
  };
}

/** Returns the coordinates of a root CA's public key. */
export function rootPoint(secret: Uint8Array): [x: string, y: string] {
  return halves(p256.getPublicKey(secret, false).subarray(1));
}

/** Returns an ECDSA signature over SHA-256 of the digest, with s in the lower half. */
export function rootSign(secret: Uint8Array, digest: Uint8Array): [r: string, s: string] {
  return halves(p256.sign(digest, secret, { lowS: true }));
}

/** Returns a compact certificate. @param sign signs with the group's BLS key */
export function blsCertificate(fields: CertificateFields, externalAad: Uint8Array, sign: Holder["sign"]): Uint8Array {
  const payload = certificatePayload(fields);
  return encodeCertificate(COSE_ALG.bls, payload, sign(certificateToSign(COSE_ALG.bls, externalAad, payload)));
}

function halves(bytes: Uint8Array): [string, string] {
  return [toHex0x(bytes.subarray(0, 32)), toHex0x(bytes.subarray(32))];
}
