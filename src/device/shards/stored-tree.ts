/** Stores the public one-time keys of a seed, so that a later process derives only the key with which it signs. */
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import type { ShardEntry } from "../../shards/keys/entry.js";
import { OneTimeTree } from "../../shards/keys/one-time-keys.js";

/** Returns the tree at `path` if it has the expected root. Otherwise derives and stores it. */
export async function storedTree(
  path: string,
  seed: Uint8Array,
  expected: ShardEntry["oneTime"],
): Promise<OneTimeTree> {
  const stored = await readIfPresent(path).catch(() => undefined);
  const restored = stored && OneTimeTree.restore(stored, expected);
  if (restored !== undefined) return restored;
  const tree = await OneTimeTree.derive(seed, expected.count, expected.type);
  await storeTree(path, tree);
  return tree;
}

/** Ignores a failure, since the file only saves time. */
export function storeTree(path: string, { publicKeys }: OneTimeTree): Promise<void> {
  return writeAtomically(path, publicKeys).catch(() => undefined);
}
