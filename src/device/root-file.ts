/** Keeps `root.pem` in a device's folder current. */

import { decodeText } from "../base/statements/text.js";
import { decodeBundle } from "../ca/core/bundle.js";
import { decodeRootHistory, trustedRoots } from "../ca/core/roots/root-history.js";
import type { DeviceStore } from "./store.js";
import { rootsPem } from "../ca/client/roots/device-roots.js";

/** Writes the roots of a verified bundle. */
export async function keepRoots(store: DeviceStore, bundle: Uint8Array, now: number): Promise<void> {
  const { root, rootHistory } = decodeBundle(bundle);
  const current = rootsPem(
    rootHistory === undefined ? [root] : trustedRoots(decodeRootHistory(rootHistory, root), now),
  );
  // Write only if the content has changed, which is rare, because each write waits for the disk.
  const stored = await store.pemFile("root").catch(() => undefined);
  if (stored === undefined || decodeText(stored) !== current) await store.savePemFile("root", current);
}
