/**
 * Remembers that this device was seen on the revocation list, so that `device show` can report it offline and new
 * messages do not reuse an older revocation proof. The record blocks no request.
 */
import { rm } from "node:fs/promises";

import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";

/** Name of the file in a device's folder. */
export const LISTING_FILE = "listed.txt";

/**
 * `revoked` if the device has revoked itself. Otherwise the time of a refusal or a proof, in seconds since 1970: these
 * do not tell a revocation from a hold, which may have ended since.
 */
export type OwnListing = "revoked" | number;

export async function readListing(path: string): Promise<OwnListing | undefined> {
  const text = new TextDecoder().decode(await readIfPresent(path)).trim();
  return text === "revoked" ? text : /^[0-9]{1,12}$/.test(text) ? Number(text) : undefined;
}

export async function recordListing(path: string, listing: OwnListing): Promise<void> {
  if ((await readListing(path)) !== "revoked") await writeAtomically(path, `${listing}\n`);
}

/** Clears a recorded hold. @param time when the device was known not to be on the revocation list */
export async function clearListing(path: string, time: number): Promise<void> {
  const listing = await readListing(path);
  if (typeof listing === "number" && listing <= time) await rm(path, { force: true });
}
