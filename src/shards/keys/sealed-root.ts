/**
 * Delivers the root of a device that did not receive it at the factory: sealed to the identity key in the manifest, and
 * stored by holders beside the shards (docs/protocol/shards.md, section 9). Anybody can encrypt to a public key, so
 * the device accepts a device root only if the shard ids derived from it appear in its entry in the signed shard map.
 * That check does not stop the author of a map, so a stored root is replaced only with `root-signature.ts`.
 */
import type { KeyObject } from "node:crypto";

import type { DeviceKey } from "../../base/encoding/cose-key.js";
import { TAG } from "../../base/statements/tags.js";
import { sha256, u64, wipe } from "../../base/runtime/kdf.js";
import { KEY_LENGTH, type KeySource, type ShardContext, deviceRoot } from "./derivation.js";
import { type HpkeContext, hpkeOpen, hpkeSeal } from "../../base/runtime/hpke.js";

/**
 * Returns the 32-byte id of a device's sealed root. Anybody can compute it, but holders serve the root only to its
 * device.
 */
export function sealedRootId({ meshId, device, version }: ShardContext): Uint8Array {
  return sha256(TAG.sealedRoot, meshId, u64(device), u64(version));
}

function purposeOf({ meshId, device, version }: ShardContext): HpkeContext {
  return { info: Buffer.from(TAG.sealedRoot), associatedData: Buffer.concat([meshId, u64(device), u64(version)]) };
}

/**
 * The device's root, derived from the master and sealed to `key`. @throws Error if the key is not a point of its curve
 */
export async function sealRoot(source: KeySource, key: DeviceKey, context: ShardContext): Promise<Uint8Array> {
  const root = await deviceRoot(source, context.meshId, context.device);
  try {
    return await hpkeSeal(key, root, purposeOf(context));
  } finally {
    wipe(root);
  }
}

/** Returns the root, which the caller erases; undefined if it is not sealed to this key for this device and version. */
export async function openRoot(
  privateKey: KeyObject,
  context: ShardContext,
  sealed: Uint8Array,
): Promise<Uint8Array | undefined> {
  const root = await hpkeOpen(privateKey, sealed, purposeOf(context));
  if (root === undefined || root.length === KEY_LENGTH) return root;
  wipe(root);
  return undefined;
}
