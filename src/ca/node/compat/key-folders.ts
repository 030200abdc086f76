/** Keeps the folder of pre-shared keys readable after a rollback to a version before 0.4.0. */
import { join } from "node:path";

/** Subfolder for messages that name their recipient. Versions before 0.4.0 could not decode them, and ignore it. */
const ADDRESSED = "addressed";

/** Returns the folder in which a message with pre-shared keys is stored. */
export function folderOfKeys(folder: string, recipient: Uint8Array | undefined): string {
  return recipient === undefined ? folder : join(folder, ADDRESSED);
}
