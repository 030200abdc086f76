/**
 * Manifests: the Merkle tree over a fleet's devices, whose root is on the ledger (docs/protocol/ledger.md, section
 * 1.5). Each device stores its own entry and path, so the ledger reveals no device.
 */
import { CryptoError } from "../../base/crypto/errors.js";
import { chunks, equalBytes, toBytes } from "../../base/crypto/bytes.js";
import { treeKeccak } from "../../base/crypto/keccak.js";
import { rootFromPath } from "../../base/crypto/merkle.js";
import { PackedTree } from "../../base/crypto/packed-tree.js";
import { MERKLE } from "../../base/statements/tags.js";
import type { DeviceKey } from "../../base/encoding/cose-key.js";
import type { ManifestNodes } from "./manifest-nodes.js";
import { Refusal } from "../../base/encoding/refusal.js";

const HASH = 32;

/** Manifest entry of a device. */
export interface ManifestEntry {
  /** The device's index in the mesh. */
  readonly index: number;
  /**
   * 32 random bytes, known only to the device and its registrar, so that others cannot look up a key in the manifest.
   */
  readonly salt: Uint8Array;
  readonly key: DeviceKey;
  readonly deviceClass: number;
}

/**
 * keccak256(0x00 | u64 index | salt | u8 key type | public key | u8 class)
 * @example
 * ```ts
 * manifestLeaf({ index: 256, salt: new Uint8Array(32), key: device.key, deviceClass: 0 }).length; // => 32
 * ```
 */
export function manifestLeaf({ index, salt, key, deviceClass }: ManifestEntry): Uint8Array {
  const leaf = new Uint8Array(1 + 8 + HASH + 1 + key.bytes.length + 1);
  leaf[0] = MERKLE.leaf;
  leaf.set(toBytes(index, 8), 1);
  leaf.set(salt, 9);
  leaf[9 + HASH] = key.type;
  leaf.set(key.bytes, 10 + HASH);
  leaf[leaf.length - 1] = deviceClass;
  return treeKeccak(leaf);
}

/**
 * The Merkle tree of one batch.
 * @example
 * ```ts
 * const entry = { index: 256, salt: new Uint8Array(32), key: device.key, deviceClass: 0 };
 * const tree = new ManifestTree(manifestLeaf(entry));
 * checkManifest(entry, { root: tree.root(), base: 256, count: 1, path: tree.path(0) }); // => undefined
 * ```
 */
export class ManifestTree extends PackedTree {
  /**
   * Builds the tree.
   * @param leaves in index order, 32 bytes each (`manifestLeaf`), concatenated; at least one.
   * @throws RangeError
   */
  constructor(leaves: Uint8Array) {
    super("the manifest", treeKeccak, leaves);
  }
}

/** A batch as recorded on the ledger, and a device's position in it. */
export interface ManifestProof {
  readonly root: Uint8Array;
  /** The batch has the indexes base to base + count - 1. */
  readonly base: number;
  readonly count: number;
  /** Siblings bottom-up, 32 bytes each. */
  readonly path: Uint8Array;
}

/**
 * Verifies the Merkle path from a device's manifest entry to its batch's root.
 * @param nodes cache for callers that check many devices of a batch
 * @throws Refusal `not-listed` if `entry` is not in the batch
 * @example
 * ```ts
 * const entry = { index: 256, salt: new Uint8Array(32), key: device.key, deviceClass: 0 };
 * checkManifest(entry, { root: new Uint8Array(32), base: 256, count: 1, path: new Uint8Array() }); // throws "not-listed"
 * ```
 */
export function checkManifest(
  entry: ManifestEntry,
  { root, base, count, path }: ManifestProof,
  nodes?: ManifestNodes,
): void {
  const position = entry.index - base;
  if (position < 0 || position >= count) {
    const range = `${base} to ${base + count - 1}`;
    throw new Refusal("not-listed", `device ${entry.index} is not in the batch of devices ${range}`);
  }
  const walk = nodes?.walk(root, count);
  let found: Uint8Array;
  try {
    found = rootFromPath(treeKeccak, manifestLeaf(entry), position, count, chunks(path, HASH), walk?.node);
  } catch (error) {
    if (!(error instanceof CryptoError)) throw error;
    throw new Refusal("not-listed", `the manifest path of device ${entry.index} is invalid: ${error.message}`, {
      cause: error,
    });
  }
  if (!equalBytes(found, root)) {
    throw new Refusal("not-listed", `device ${entry.index} with this key, salt and class is not in the manifest`);
  }
  walk?.keep();
}
