/**
 * Encryption of a shard: AES-256-GCM with a unique key, so the nonce is constant. Mesh, device, version and index are
 * authenticated: a shard cannot replace another one (docs/protocol/shards.md, section 3).
 */
import { createCipheriv, createDecipheriv } from "node:crypto";

import { TAG } from "../../base/statements/tags.js";
import { u16, u64, wipe } from "../../base/runtime/kdf.js";
import { type ShardContext, sealingKey, sealingKeys } from "./derivation.js";
import { ShardError } from "../core/errors.js";

const NONCE = new Uint8Array(12);
const TAG_LENGTH = 16;

function associated({ meshId, device, version }: ShardContext, index: number): Buffer {
  return Buffer.concat([Buffer.from(TAG.shardSeal), meshId, u64(device), u64(version), u16(index)]);
}

/**
 * Encrypts one piece of a device's seed to produce a shard.
 * @example
 * ```ts
 * const { sealing } = deviceShardKeys(root);
 * const salt = new Uint8Array(32);
 * const sealed = sealShard(sealing, context, salt, 0, new Uint8Array(33).fill(7));
 * openShard(sealing, context, salt, 0, sealed); // => new Uint8Array(33).fill(7)
 * ```
 */
export function sealShard(
  sealing: Uint8Array,
  context: ShardContext,
  salt: Uint8Array,
  index: number,
  piece: Uint8Array,
): Uint8Array {
  return sealWith(sealingKey(sealing, context, salt, index), context, index, piece);
}

/**
 * Seals all pieces of a device, by index, like `sealShard`.
 * @example
 * ```ts
 * const { sealing } = deviceShardKeys(root);
 * const salt = new Uint8Array(32);
 * const [first] = sealShards(sealing, context, salt, [new Uint8Array(33).fill(7)]);
 * first; // => sealShard(sealing, context, salt, 0, new Uint8Array(33).fill(7))
 * ```
 */
export function sealShards(
  sealing: Uint8Array,
  context: ShardContext,
  salt: Uint8Array,
  pieces: readonly Uint8Array[],
): Uint8Array[] {
  const keys = sealingKeys(sealing, context, salt);
  try {
    return pieces.map((piece, index) => sealWith(keys.at(index), context, index, piece));
  } finally {
    keys.wipe();
  }
}

/** Encrypts one shard, and then erases `key`. */
function sealWith(key: Uint8Array, context: ShardContext, index: number, piece: Uint8Array): Uint8Array {
  try {
    const cipher = createCipheriv("aes-256-gcm", key, NONCE).setAAD(associated(context, index));
    return Buffer.concat([cipher.update(piece), cipher.final(), cipher.getAuthTag()]);
  } finally {
    wipe(key);
  }
}

/**
 * Decrypts a sealed shard; the caller erases the result.
 * @throws ShardError `shard-damaged`
 * @example
 * ```ts
 * openShard(deviceShardKeys(root).sealing, context, new Uint8Array(32), 0, new Uint8Array(49)); // throws "shard-damaged"
 * ```
 */
export function openShard(
  sealing: Uint8Array,
  context: ShardContext,
  salt: Uint8Array,
  index: number,
  sealed: Uint8Array,
): Uint8Array {
  const key = sealingKey(sealing, context, salt, index);
  try {
    const decipher = createDecipheriv("aes-256-gcm", key, NONCE, { authTagLength: TAG_LENGTH });
    decipher.setAAD(associated(context, index)).setAuthTag(sealed.subarray(-TAG_LENGTH));
    const piece = decipher.update(sealed.subarray(0, -TAG_LENGTH));
    try {
      decipher.final();
      return Uint8Array.from(piece);
    } finally {
      wipe(piece);
    }
  } catch (cause) {
    throw new ShardError(
      "shard-damaged",
      `shard ${index} of version ${context.version} cannot be opened`,
      { index },
      { cause },
    );
  } finally {
    wipe(key);
  }
}
