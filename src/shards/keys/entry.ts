/**
 * A device's entry in its fleet's shard map: ids and hashes of its shards, and the root of its one-time keys. Entries
 * are the leaves of the tree whose root is on the ledger; holders store each one together with its path
 * (docs/protocol/shards.md, section 4).
 */
import { sha256 as nobleSha256 } from "@noble/hashes/sha2.js";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, oneOf, tuple, uint } from "../../base/encoding/reader.js";
import { malformed } from "../../base/encoding/refusal.js";
import { chunks, equalBytes } from "../../base/crypto/bytes.js";
import { rootFromPath } from "../../base/crypto/merkle.js";
import { PackedTree } from "../../base/crypto/packed-tree.js";
import { KEY_TYPE, type KeyType } from "../../base/statements/cose.js";
import { MERKLE, TAG } from "../../base/statements/tags.js";
import { sha256, u64 } from "../../base/runtime/kdf.js";
import { KEY_LENGTH, type ShardContext } from "./derivation.js";
import { ShardError } from "../core/errors.js";
import { MAXIMUM_ONE_TIME_KEYS } from "../core/joint/settings.js";
import { MAXIMUM_SHARDS, SCHEME, type Sharing, checkSharing } from "./splitting.js";

const HASH = 32;

export interface ShardEntry {
  readonly device: number;
  readonly version: number;
  readonly sharing: Sharing;
  /** Salt of the sealing keys, drawn for each attempt. 32 bytes. */
  readonly salt: Uint8Array;
  /** By index: the id under which holders store the shard, and SHA-256 of its sealed bytes. */
  readonly shards: readonly { readonly id: Uint8Array; readonly hash: Uint8Array }[];
  /** One-time keys; without any, `count` is 0 and the root is all zero. */
  readonly oneTime: { readonly count: number; readonly type: KeyType; readonly root: Uint8Array };
}

/** An entry and its position in the map's tree. */
export interface PlacedEntry {
  /** The encoded entry. */
  readonly entry: Uint8Array;
  readonly position: number;
  /** Number of devices in the map. */
  readonly count: number;
  /** The Merkle path: sibling hashes from the leaf upwards, concatenated. */
  readonly path: Uint8Array;
}

/**
 * Encodes the entry that lists a device's shards.
 * @example
 * ```ts
 * encodeEntry(decodeEntry(entry)); // => entry
 * ```
 */
export function encodeEntry({ device, version, sharing, salt, shards, oneTime }: ShardEntry): Uint8Array {
  const { scheme, threshold } = sharing;
  const named = Buffer.concat(shards.flatMap(({ id, hash }) => [id, hash]));
  return encodeCbor([device, version, scheme, threshold, salt, named, oneTime.count, oneTime.type, oneTime.root]);
}

const readEntry = tuple({
  device: uint(),
  version: uint(0xffff_ffff),
  scheme: oneOf(SCHEME.segments, SCHEME.shamir),
  threshold: uint(MAXIMUM_SHARDS),
  salt: bytes(KEY_LENGTH),
  named: bytes(2 * HASH, 2 * HASH * MAXIMUM_SHARDS),
  oneTimeKeys: uint(MAXIMUM_ONE_TIME_KEYS),
  oneTimeType: oneOf(KEY_TYPE.ed25519, KEY_TYPE.p256),
  oneTimeRoot: bytes(HASH),
});
const ENTRY_LIMITS = { maximumLength: 4_096, maximumDepth: 1 };

/**
 * Decodes a CBOR-encoded `ShardEntry`.
 * @throws Refusal `malformed`; ShardError `bad-scheme`
 * @example
 * ```ts
 * decodeEntry(entry).device; // => context.device
 * ```
 */
export function decodeEntry(encoded: Uint8Array): ShardEntry {
  const { device, version, scheme, threshold, salt, named, ...oneTime } = readEntry(
    decodeCbor(encoded, "entry", ENTRY_LIMITS),
    "entry",
  );
  if (named.length % (2 * HASH) !== 0) throw malformed("entry.shards", "must have 64 bytes for each shard");
  const sharing: Sharing = { scheme, threshold, shards: named.length / (2 * HASH) };
  checkSharing(sharing);
  return {
    device,
    version,
    sharing,
    salt,
    shards: chunks(named, 2 * HASH).map((pair) => ({ id: pair.slice(0, HASH), hash: pair.slice(HASH) })),
    oneTime: { count: oneTime.oneTimeKeys, type: oneTime.oneTimeType, root: oneTime.oneTimeRoot },
  };
}

/**
 * Encodes an entry together with its Merkle path.
 * @example
 * ```ts
 * const placed = { entry, position: 0, count: 1, path: new Uint8Array() };
 * decodePlacedEntry(encodePlacedEntry(placed)).entry; // => entry
 * ```
 */
export function encodePlacedEntry({ entry, position, count, path }: PlacedEntry): Uint8Array {
  return encodeCbor([entry, position, count, path]);
}

const readPlaced = tuple<PlacedEntry>({
  entry: bytes(1, ENTRY_LIMITS.maximumLength),
  position: uint(),
  count: uint(),
  path: bytes(0, 48 * HASH),
});

/**
 * Decodes a CBOR-encoded `PlacedEntry`.
 * @throws Refusal `malformed`
 * @example
 * ```ts
 * decodePlacedEntry(encodePlacedEntry({ entry, position: 0, count: 1, path: new Uint8Array() })).count; // => 1
 * ```
 */
export function decodePlacedEntry(encoded: Uint8Array): PlacedEntry {
  return readPlaced(decodeCbor(encoded, "placedEntry", { maximumLength: 8_192, maximumDepth: 1 }), "placedEntry");
}

/**
 * Returns an entry's Merkle leaf, SHA-256(0x00 | entry).
 * @example
 * ```ts
 * entryLeaf(entry).length; // => 32
 * ```
 */
export function entryLeaf(entry: Uint8Array): Uint8Array {
  return sha256(Uint8Array.of(MERKLE.leaf), entry);
}

/**
 * The root on the ledger: it includes the number of devices, which determines the shape of the tree.
 * @example
 * ```ts
 * mapRoot(entryLeaf(entry), 1); // => new EntryTree(entryLeaf(entry)).root()
 * ```
 */
export function mapRoot(treeRoot: Uint8Array, count: number): Uint8Array {
  return sha256(TAG.shardRoot, u64(count), treeRoot);
}

/**
 * The tree over a map's entries.
 * @example
 * ```ts
 * const tree = new EntryTree(entryLeaf(entry));
 * checkEntry({ entry, position: 0, count: 1, path: tree.path(0) }, tree.root(), context).device; // => context.device
 * ```
 */
export class EntryTree extends PackedTree {
  /** @param leaves in order of position, 32 bytes each (`entryLeaf`), concatenated; at least one. @throws RangeError */
  constructor(leaves: Uint8Array) {
    super("the shard map", sha256, leaves);
  }

  override root(): Uint8Array {
    return mapRoot(super.root(), this.count);
  }
}

/**
 * Returns the entry if it belongs to the device and is in the map with this root.
 * @throws ShardError `map-mismatch`; Refusal `malformed`
 * @example
 * ```ts
 * const placed = { entry, position: 0, count: 1, path: new Uint8Array() };
 * checkEntry(placed, new Uint8Array(32), context); // throws "map-mismatch"
 * ```
 */
export function checkEntry(placed: PlacedEntry, root: Uint8Array, { device, version }: ShardContext): ShardEntry {
  const entry = decodeEntry(placed.entry);
  if (entry.device !== device || entry.version !== version) {
    const found = `device ${entry.device} in version ${entry.version}`;
    throw new ShardError(
      "map-mismatch",
      `the entry belongs to ${found}, not to device ${device} in version ${version}`,
      {
        found: [entry.device, entry.version],
        wanted: [device, version],
      },
    );
  }
  let found: Uint8Array | undefined;
  try {
    if (placed.path.length % HASH === 0) {
      const path = chunks(placed.path, HASH);
      const tree = rootFromPath(nobleSha256, entryLeaf(placed.entry), placed.position, placed.count, path);
      found = mapRoot(tree, placed.count);
    }
  } catch {
    // An invalid path is treated like one that leads to another root.
  }
  if (found !== undefined && equalBytes(found, root)) return entry;
  throw new ShardError("map-mismatch", `the entry of device ${device} is not under the root of the map`, {
    device,
    version,
  });
}
