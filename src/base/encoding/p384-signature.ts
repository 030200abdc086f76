/** The canonical form of an ECDSA signature on P-384. */
import { p384 } from "@noble/curves/nist.js";
import { bytesToNumberBE, numberToBytesBE } from "@noble/curves/utils.js";
import { concatBytes } from "@noble/hashes/utils.js";

/** Returns r | s with s in the lower half. */
export function normalizeP384Signature(signature: Uint8Array): Uint8Array {
  const { ORDER, BYTES } = p384.Point.Fn;
  const s = bytesToNumberBE(signature.subarray(BYTES));
  if (s <= ORDER / 2n || s >= ORDER) return signature;
  return concatBytes(signature.subarray(0, BYTES), numberToBytesBE(ORDER - s, BYTES));
}
