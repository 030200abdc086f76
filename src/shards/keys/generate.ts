/**
 * Creates the shards of one device in one version of its map from the master. Results are not cached: each attempt uses
 * another salt.
 */
import { randomBytes } from "node:crypto";

import { KEY_TYPE, type KeyType } from "../../base/statements/cose.js";
import { sha256, wipe } from "../../base/runtime/kdf.js";
import {
  ENTRY_INDEX,
  KEY_LENGTH,
  type KeySource,
  type ShardContext,
  deviceRoot,
  deviceShardKeys,
  keyStream,
  shardId,
} from "./derivation.js";
import { encodeEntry } from "./entry.js";
import { OneTimeTree } from "./one-time-keys.js";
import { OPENING_INDEX, saltWithRetention } from "./retention.js";
import { sealShard, sealShards } from "./shard.js";
import { type Sharing, joinPieces, splitStream, streamLength } from "./splitting.js";

export interface GeneratedDevice {
  readonly device: number;
  /** The encoded entry: the leaf of the map's tree. */
  readonly entry: Uint8Array;
  /** Id under which holders store the entry with its Merkle path. */
  readonly entryId: Uint8Array;
  /** Sealed shards, by index. */
  readonly shards: readonly { readonly id: Uint8Array; readonly bytes: Uint8Array }[];
  /**
   * The encrypted opening key, with which the device makes its sealed data readable for the fleet's owner. Holders
   * store it like a shard. Absent without `retention`.
   */
  readonly opening?: { readonly id: Uint8Array; readonly bytes: Uint8Array };
}

export interface GenerateOptions {
  readonly source: KeySource;
  /** The ratchet's state for this version (`nextChain`). */
  readonly chain: Uint8Array;
  readonly sharing: Sharing;
  /** Number and type of one-time keys in the entry; 0 for none. */
  readonly oneTime: { readonly count: number; readonly type: KeyType };
  /**
   * How long the device keeps the keys of its sealed data, and the key with which the fleet's owner decrypts that data.
   */
  readonly retention?: { readonly seconds: number; readonly openingKey: Uint8Array } | undefined;
}

/**
 * Generates a device's shards for one version of the shard map.
 * @example
 * ```ts
 * const chain = await nextChain(source, context.meshId, context.version);
 * const sharing = { scheme: SCHEME.shamir, threshold: 2, shards: 3 };
 * const generated = await generateDevice(context, { source, chain, sharing, oneTime: { count: 0, type: 1 } });
 * generated.shards.length; // => 3
 * ```
 */
export async function generateDevice(context: ShardContext, options: GenerateOptions): Promise<GeneratedDevice> {
  const { source, chain, sharing, oneTime, retention } = options;
  const salt = retention === undefined ? randomBytes(KEY_LENGTH) : saltWithRetention(retention.seconds);
  let root: Uint8Array | undefined;
  let stream: Uint8Array | undefined;
  let pieces: Uint8Array[] = [];
  let seed: Uint8Array | undefined;
  try {
    root = await deviceRoot(source, context.meshId, context.device);
    const keys = deviceShardKeys(root);
    try {
      stream = await keyStream(source, context, chain, salt, streamLength(sharing));
      pieces = await splitStream(stream, sharing);
      const shards = sealShards(keys.sealing, context, salt, pieces).map((bytes, index) => ({
        id: shardId(keys.naming, context.version, index),
        bytes,
      }));
      let oneTimeTree: Uint8Array = new Uint8Array(KEY_LENGTH);
      if (oneTime.count > 0) {
        seed = await joinPieces(new Map(pieces.entries()), sharing, context);
        oneTimeTree = (await OneTimeTree.derive(seed, oneTime.count, oneTime.type)).root;
      }
      const entry = encodeEntry({
        device: context.device,
        version: context.version,
        sharing,
        salt,
        shards: shards.map(({ id, bytes }) => ({ id, hash: sha256(bytes) })),
        oneTime: { count: oneTime.count, type: oneTime.count > 0 ? oneTime.type : KEY_TYPE.ed25519, root: oneTimeTree },
      });
      const opening = retention && {
        id: shardId(keys.naming, context.version, OPENING_INDEX),
        bytes: sealShard(keys.sealing, context, salt, OPENING_INDEX, retention.openingKey),
      };
      const entryId = shardId(keys.naming, context.version, ENTRY_INDEX);
      return { device: context.device, entry, entryId, shards, ...(opening && { opening }) };
    } finally {
      keys.wipe();
    }
  } finally {
    wipe(root, stream, seed, ...pieces);
  }
}
