/** Reads key files and recovery files in the forms that Swarmkeep wrote before 0.4.0. */
import { stat } from "node:fs/promises";

import { equalBytes } from "../../base/crypto/bytes.js";
import type { KeyRecord } from "../core/record.js";
import { roleOf } from "../core/subkeys.js";

/**
 * Returns the creation time of a key that is already in its file, in seconds since 1970. Versions before 0.4.0 stored
 * none, and reported the file's modification time instead.
 * @param stored the record in the file
 */
export async function formerCreationTime(
  path: string,
  stored: KeyRecord | undefined,
  keyId: Uint8Array,
): Promise<number | undefined> {
  if (stored === undefined || !equalBytes(stored.plan.keyId, keyId)) return undefined;
  return Math.floor((await stat(path)).mtimeMs / 1_000);
}

/**
 * Returns whether an unencrypted recovery file belongs to the unfinished key `begun`. Versions before 0.4.0 wrote no
 * notes for such files, so they are recognised by key id.
 * @param written the record in the file
 */
export function isBegunWithoutNote(written: KeyRecord | undefined, begun: KeyRecord | undefined): boolean {
  return written !== undefined && begun !== undefined && equalBytes(begun.plan.keyId, written.plan.keyId);
}

/**
 * Reads `orders@mac.1.recovery` if it lies beside `orders.1.recovery`: the MAC key of an unmarked key has separate
 * approvers.
 */
export async function separateMacFile<File extends { readonly record?: KeyRecord | undefined }>(
  path: string,
  own: File,
  read: (path: string) => Promise<File>,
): Promise<File | undefined> {
  const beside = path.replace(/\.[0-9]+\.recovery(\.age)?$/, "@mac$&");
  const isThere = beside !== path && (await stat(beside).catch(() => undefined)) !== undefined;
  const file = isThere ? await read(beside) : undefined;
  const [main, codes] = [own.record?.plan, file?.record?.plan];
  // Ignore a MAC key's file that is left over from an earlier key with the same name. Newer keys have no such file.
  const isStale = main && codes && roleOf(main.keyId) === "main" && roleOf(codes.keyId) === "unmarked";
  const isOfKey = main && codes?.kind === "prf" && equalBytes(codes.customer, main.customer) && !isStale;
  return isOfKey ? file : undefined;
}
