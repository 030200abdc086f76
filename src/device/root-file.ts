/** Keeps `root.pem` in a device's folder current. */

import { sha256 } from "@noble/hashes/sha2.js";

import { equalBytes } from "../base/crypto/bytes.js";
import { Refusal } from "../base/encoding/refusal.js";
import { decodeText } from "../base/statements/text.js";
import { decodeBundle, hasRoot } from "../ca/core/bundle.js";
import { decodeRootHistory, trustedRoots } from "../ca/core/roots/root-history.js";
import type { DeviceStore } from "./store.js";
import { rootsPem } from "../ca/client/roots/device-roots.js";

/**
 * Refuses a bundle whose history begins before the delivered first root. Any key can name that root as its successor,
 * so a thief of the group keys could otherwise add a root of its own to `root.pem`.
 * @throws Refusal `root-forged`, and those of `decodeBundle`
 */
export function expectFirstRoot(bundle: Uint8Array, first: Uint8Array): void {
  // `nextBundle` reports a bundle that lacks the root altogether.
  if (equalBytes(sha256(decodeBundle(bundle).root), first) || !hasRoot(bundle, first)) return;
  throw new Refusal("root-forged", "the root history begins before the mesh's first root", { field: "bundle.root" });
}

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
