/**
 * ECDSA signatures of 256-bit curves as r | s, and as ECDSA-Sig-Value in DER (RFC 3279, section 2.2.3), which OpenSSL
 * uses.
 */
import { DER, DerReader, derInteger, derSequence } from "./der.js";
import { Refusal } from "./refusal.js";

/** @param signature r | s, 64 bytes */
export function derSignature(signature: Uint8Array): Uint8Array {
  return derSequence(derInteger(signature.subarray(0, 32)), derInteger(signature.subarray(32)));
}

/** Returns r | s; undefined if the bytes are not valid. */
export function rawSignature(der: Uint8Array): Uint8Array | undefined {
  try {
    const outer = new DerReader(der, "signature");
    const pair = outer.enter(DER.sequence, "ecdsa");
    const signature = new Uint8Array([...pair.integer(32), ...pair.integer(32)]);
    pair.end();
    outer.end();
    return signature;
  } catch (error) {
    if (error instanceof Refusal) return undefined;
    throw error;
  }
}
