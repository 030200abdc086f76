/** The last verified revocation list, from which a device writes its TLS files while no validator answers. */
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import type { DataFolder } from "../../base/runtime/data-folder.js";
import { Refusal } from "../../base/encoding/refusal.js";
import { MAXIMUM_CRL_LENGTH, readCrlFrame } from "../../ca/core/x509/x509-crl.js";
import type { DeviceStore } from "../store.js";

export const CRL_FILE = "crl.der";

/** Returns the list, also if it has expired, unless the device has seen a later one. A damaged file is replaced like a missing one. */
export async function storedCrl(
  { folder }: { readonly folder: Pick<DataFolder, "file"> },
  newestSeen = 0,
): Promise<Uint8Array | undefined> {
  const list = await readIfPresent(folder.file(CRL_FILE), MAXIMUM_CRL_LENGTH);
  try {
    return list !== undefined && readCrlFrame(list).thisUpdate >= newestSeen ? list : undefined;
  } catch (error) {
    if (error instanceof Refusal) return undefined;
    throw error;
  }
}

/** Stores the CRL only if it has changed, to spare flash memory. */
export async function keepCrl(store: DeviceStore, list: Uint8Array): Promise<void> {
  if (store.isShared === true) return;
  const known = await storedCrl(store).catch(() => undefined);
  if (known !== undefined && Buffer.compare(known, list) === 0) return;
  await writeAtomically(store.folder.file(CRL_FILE), list);
}
