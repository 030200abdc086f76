/** Supersedes an attestation key that was stored in the TPM without `noda`, and that power cuts can therefore lock. */
import { parsePublicArea } from "../../evidence/tpm/structures.js";
import { failedFor } from "./tpm-failures.js";

/** The persistent handle of the key that supersedes a lockable one. */
const SUCCESSOR_HANDLE = "0x81010a7d";

/**
 * Returns the successor of a lockable key. Returns the key itself if it is not lockable, or if the TPM cannot store
 * another key.
 * @param keyAt returns the attestation key at a handle, and creates it if there is none
 */
export async function supersedeIfLockable<Key extends { readonly area: Uint8Array }>(
  key: Key,
  keyAt: (handle: string) => Promise<Key>,
): Promise<Key> {
  if (!parsePublicArea(key.area, "attestation key", "the attestation key").isLockable) return key;
  return keyAt(SUCCESSOR_HANDLE).catch((error: unknown) => {
    if (failedFor(error, "owner-password", "full")) return key;
    throw error;
  });
}
