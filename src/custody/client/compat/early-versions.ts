/**
 * Custodians of Swarmkeep 0.4.0 or earlier admit a subkey with any number. A thief of the client could create the
 * highest possible version there, and so prevent all further rotations.
 */
import { type Clock, seconds } from "../../../base/runtime/clock.js";
import { type Slot, availableFrom } from "../../core/subkeys.js";

/** Whether a version's number is not available yet. Such a version is not the key's latest one. */
export function isEarly({ version }: Slot, clock: Clock): boolean {
  return availableFrom(version) > seconds(clock);
}
