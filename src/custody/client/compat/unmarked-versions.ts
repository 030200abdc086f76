/** Recognises the subkeys from older software in a client's folder. Their ids do not identify a main key. */
import { roleOf } from "../../core/subkeys.js";

/**
 * Whether a key under the name of a version is such a subkey. Older software numbered versions consecutively, so the
 * previous version has to exist.
 */
export function isUnmarkedVersion(
  keyId: Uint8Array,
  version: number,
  hasVersion: (version: number) => boolean,
): boolean {
  return roleOf(keyId) === "unmarked" && hasVersion(version - 1);
}
