/** Opens folders that an earlier version sealed, which did not normalise passphrases. */
import { join } from "node:path";

import { readIfPresent } from "./atomic-file.js";
import { SwarmkeepError } from "./errors.js";
import { openSealer } from "./sealed-file.js";

/** Returns a passphrase file as earlier versions read it: UTF-8 without one final newline. */
export function formerReading(content: Uint8Array): string {
  return Buffer.from(content)
    .toString("utf8")
    .replace(/\r?\n$/, "");
}

/**
 * Whether the folder was sealed with the unnormalised passphrase `former`, rather than a different normalised form
 * `meant`.
 * @param seals the names of the files that can have the check of the folder's passphrase
 */
export async function isSealedUnder(
  folder: string,
  seals: readonly string[],
  former: string,
  meant: string,
): Promise<boolean> {
  for (const path of seals.map((name) => join(folder, name))) {
    if ((await readIfPresent(path)) === undefined) continue;
    const opens = async (passphrase: string): Promise<boolean> => {
      try {
        (await openSealer(path, passphrase)).wipe();
        return true;
      } catch (error) {
        if (error instanceof SwarmkeepError && error.code === "wrong-passphrase") return false;
        throw error;
      }
    };
    return (former === meant || !(await opens(meant))) && (await opens(former));
  }
  return false;
}
