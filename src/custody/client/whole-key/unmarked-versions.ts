/** Recognises unmarked subkeys in a client's folder. Their ids, from before Swarmkeep 0.3.0, identify no main key. */
import { roleOf } from "../../core/subkeys.js";

/** In Swarmkeep 0.4.0 or earlier, a name with a higher number, such as `backup@202412`, is that of an independent key. */
export const LAST_OLDER_NUMBER = 99_999;

/**
 * Whether a key under the name of a version is such a subkey. Older software numbered versions consecutively, so the
 * previous version has to exist.
 */
export function isUnmarkedVersion(
  keyId: Uint8Array,
  version: number,
  hasVersion: (version: number) => boolean,
): boolean {
  return roleOf(keyId) === "unmarked" && version <= LAST_OLDER_NUMBER && hasVersion(version - 1);
}
