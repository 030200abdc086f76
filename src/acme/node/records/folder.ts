/** The layout of a validator's folder `acme`, and its preparation when a backup is restored. */
import { readdir } from "node:fs/promises";
import { join } from "node:path";

import { makeFolder, readLimited, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { inParallel } from "../../../base/runtime/in-parallel.js";
import { RECORD_LIMITS } from "../../core/records.js";
import { isSignedBy, jwsIn } from "../jws.js";
import { type History, readHistory } from "./account-history.js";
import { mergeHistories } from "./account-merging.js";
import { FILES_AT_ONCE } from "./record-store.js";

export const ACME_FOLDER = {
  accounts: "accounts",
  certificates: "certificates",
  /** File with the number of the last term for which this validator has fetched all earlier records. */
  takenOver: "taken-over",
  /** Exists from a restore until the records were compared with those of the other members. */
  restored: "restored",
} as const;

/** Vote thresholds for merging two of the validator's own folders: each is trusted, but neither overrides the other. */
const OWN_COPIES = { f: 0, t: Infinity } as const;

/**
 * Keeps a backup from undoing changes of accounts: the validator will ask the other members before it serves one, and
 * gets the changes in the folder that the backup replaces.
 * @param restored the folder `acme` of the unpacked backup
 * @param replaced that of the replaced data folder; it need not exist
 */
export async function restoreAcmeFolder(restored: string, replaced: string): Promise<void> {
  const [from, to] = [join(replaced, ACME_FOLDER.accounts), join(restored, ACME_FOLDER.accounts)];
  await makeFolder(to);
  await writeAtomically(join(restored, ACME_FOLDER.restored), "");
  // If the replaced folder is missing or unreadable, the other members will supply its changes.
  const names = await readdir(from).catch(() => []);
  await inParallel(names, FILES_AT_ONCE, async (name) => {
    const [current, saved] = await Promise.all([readIntact(from, name), readIntact(to, name)]);
    const merged = current && saved ? mergeHistories(current, [saved], OWN_COPIES, 0) : current;
    if (merged !== undefined && merged.digest !== saved?.digest) await writeAtomically(join(to, name), merged.encoded);
  });
}

/** Returns undefined for a missing or damaged file: damage is the usual reason for a restore. */
async function readIntact(folder: string, name: string): Promise<History | undefined> {
  try {
    const history = readHistory(await readLimited(join(folder, name), RECORD_LIMITS.bytes), undefined);
    const { id, keys, changes } = history;
    const isSigned = changes.every(({ position, request }) => isSignedBy(keys[position] as string, jwsIn(request)));
    return isSigned && name === `${id}.cbor` ? history : undefined;
  } catch {
    return undefined;
  }
}
