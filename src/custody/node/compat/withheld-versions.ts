/** Cleans up the stored keys of version 0.2.0, which did not erase withheld versions. */
import { type KeptKey, withoutWithheld } from "../kept-key.js";

/** Removes versions that a former customer had stored here but never completed, and could use to take the key back. */
export function withoutUnerased(stored: KeptKey): KeptKey {
  return { ...stored, versions: withoutWithheld(stored.versions) };
}
