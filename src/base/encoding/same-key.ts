/** Compares public keys of devices. */
import { equalBytes } from "../crypto/bytes.js";
import type { CertifiedKey } from "./certified-key.js";

/**
 * Returns whether two public keys have the same type and bytes.
 * @example
 * ```ts
 * isSameKey(keystore.identity.key, provisioning.enrolment.key); // => true
 * ```
 */
export function isSameKey(a: CertifiedKey, b: CertifiedKey): boolean {
  return a.type === b.type && equalBytes(a.bytes, b.bytes);
}
