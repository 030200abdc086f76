/** Compares public keys of devices. */
import { equalBytes } from "../crypto/bytes.js";
import type { DeviceKey } from "./cose-key.js";

/**
 * @example
 * ```ts
 * isSameKey(keystore.identity.key, provisioning.enrolment.key); // => true
 * ```
 */
export function isSameKey(a: DeviceKey, b: DeviceKey): boolean {
  return a.type === b.type && equalBytes(a.bytes, b.bytes);
}
