/** ECDSA signatures of both curves in DER (RFC 3279, section 2.2.3), which OpenSSL and X.509 use in place of r | s. */
import { DER } from "@noble/curves/abstract/weierstrass.js";
import { hexToBytes } from "@noble/hashes/utils.js";

import { bytesToNumberBE, concatBytes, toBytes } from "../../base/crypto/bytes.js";

/** @param signature r | s, 64 bytes */
export function derSignature(signature: Uint8Array): Uint8Array {
  const [r, s] = [bytesToNumberBE(signature.subarray(0, 32)), bytesToNumberBE(signature.subarray(32))];
  return hexToBytes(DER.hexFromSig({ r, s }));
}

/** r | s; undefined unless the bytes are strict DER of two numbers of at most 32 bytes. */
export function rawSignature(der: Uint8Array): Uint8Array | undefined {
  try {
    const { r, s } = DER.toSig(der);
    return concatBytes(toBytes(r, 32), toBytes(s, 32));
  } catch {
    return undefined;
  }
}
