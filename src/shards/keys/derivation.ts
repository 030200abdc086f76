/**
 * Keys derived from the master (docs/protocol/shards.md, section 1). The only operation on the master is
 * HMAC-SHA-256, so it can stay inside a token. Derived from it are
 *
 * - the device root, which the device receives once, and which opens only its own shards;
 * - the key stream of a device and version, which is never sent to a device, and which also depends on the ratchet;
 * - the ratchet, whose state for one version is called a chain: the generator computes each chain from the previous one
 *   and random bytes, and overwrites the previous one. An attacker who steals master and chain cannot derive the
 *   streams of past versions.
 */
import { TAG } from "../../base/statements/tags.js";
import { hkdf, hkdfExpand, hkdfExtract, hmac, u16, u64, wipe } from "../../base/runtime/kdf.js";

/** Bytes of a master, chain, root, seed or key. */
export const KEY_LENGTH = 32;
/** Reserved shard index from which the id of the device's entry is derived. */
export const ENTRY_INDEX = 0xffff;

/** Access to a master in a sealed file or a token. */
export interface KeySource {
  /** HMAC-SHA-256 under the master. The caller erases the result. */
  mac(message: Uint8Array): Uint8Array | Promise<Uint8Array>;
  close(): Promise<void> | void;
}

/** The context to which the shards of one device in one version of its map are bound. */
export interface ShardContext {
  /** 32 bytes. */
  readonly meshId: Uint8Array;
  readonly device: number;
  /** Version of the map; also the number of the ratchet's step. */
  readonly version: number;
}

/** Secrets of one device, derived from its root by the device and by the generator. */
export interface DeviceShardKeys {
  /** Secret from which the shards' encryption keys are derived. */
  readonly sealing: Uint8Array;
  /** Secret from which the shards' ids are derived, so that nobody else can request them. */
  readonly naming: Uint8Array;
  wipe(): void;
}

/**
 * Returns a 32-byte fingerprint that identifies a master, and is used for nothing else.
 * @example
 * ```ts
 * (await masterName(source)).length; // => 32
 * ```
 */
export async function masterName(source: KeySource): Promise<Uint8Array> {
  return source.mac(Buffer.from(TAG.shardMaster));
}

/**
 * The secret that a device receives at the factory, or sealed to its identity key. 32 bytes; the caller erases it.
 * @example
 * ```ts
 * await deviceRoot(source, context.meshId, context.device); // => root
 * ```
 */
export async function deviceRoot(source: KeySource, meshId: Uint8Array, device: number): Promise<Uint8Array> {
  return source.mac(Buffer.concat([Buffer.from(TAG.shardDevice), meshId, u64(device)]));
}

/**
 * Derives the secrets for encrypting and naming a device's shards from its root secret.
 * @example
 * ```ts
 * const keys = deviceShardKeys(root);
 * keys.naming.length; // => 32
 * keys.wipe();
 * ```
 */
export function deviceShardKeys(root: Uint8Array): DeviceShardKeys {
  const sealing = hmac(root, TAG.shardSeal);
  const naming = hmac(root, TAG.shardId);
  return { sealing, naming, wipe: () => wipe(sealing, naming) };
}

/**
 * Computes chain `period` of the ratchet from the previous one, which is empty for the first. The caller erases both.
 * @example
 * ```ts
 * const first = await nextChain(source, context.meshId, 1);
 * (await nextChain(source, context.meshId, 2, first)).length; // => 32
 * ```
 */
export async function nextChain(
  source: KeySource,
  meshId: Uint8Array,
  period: number,
  chain: Uint8Array = new Uint8Array(KEY_LENGTH),
): Promise<Uint8Array> {
  const message = Buffer.concat([Buffer.from(TAG.shardRatchet), meshId, u64(period), chain]);
  try {
    return await source.mac(message);
  } finally {
    wipe(message);
  }
}

/**
 * `length` bytes of key stream, unique to `salt`. The caller erases it.
 * @example
 * ```ts
 * const chain = await nextChain(source, context.meshId, context.version);
 * (await keyStream(source, context, chain, new Uint8Array(32), 96)).length; // => 96
 * ```
 */
export async function keyStream(
  source: KeySource,
  { meshId, device, version }: ShardContext,
  chain: Uint8Array,
  salt: Uint8Array,
  length: number,
): Promise<Uint8Array> {
  const message = Buffer.concat([Buffer.from(TAG.shardStream), meshId, u64(device), u64(version), salt, chain]);
  let key: Uint8Array | undefined;
  try {
    key = await source.mac(message);
    return hkdf(key, undefined, Buffer.from(TAG.shardStream), length);
  } finally {
    wipe(message, key);
  }
}

/**
 * Id under which holders store shard `index`, 32 bytes; the device's entry has index 65535.
 * @example
 * ```ts
 * shardId(deviceShardKeys(root).naming, context.version, 0).length; // => 32
 * ```
 */
export function shardId(naming: Uint8Array, version: number, index: number): Uint8Array {
  return hmac(naming, TAG.shardId, u64(version), u16(index));
}

/**
 * Key that seals shard `index`. It is used once: `salt` is drawn for each attempt, so an interrupted or repeated run
 * never seals two contents under one key. The caller erases it.
 * @example
 * ```ts
 * sealingKey(deviceShardKeys(root).sealing, context, new Uint8Array(32), 0).length; // => 32
 * ```
 */
export function sealingKey(sealing: Uint8Array, context: ShardContext, salt: Uint8Array, index: number): Uint8Array {
  const keys = sealingKeys(sealing, context, salt);
  try {
    return keys.at(index);
  } finally {
    keys.wipe();
  }
}

/**
 * Returns the keys of `sealingKey` by index, with the common part of their derivation computed once.
 * @example
 * ```ts
 * const { sealing } = deviceShardKeys(root);
 * const keys = sealingKeys(sealing, context, new Uint8Array(32));
 * keys.at(3); // => sealingKey(sealing, context, new Uint8Array(32), 3)
 * keys.wipe();
 * ```
 */
export function sealingKeys(
  sealing: Uint8Array,
  { meshId, version }: ShardContext,
  salt: Uint8Array,
): { at(index: number): Uint8Array; wipe(): void } {
  const extracted = hkdfExtract(sealing, salt);
  const common = Buffer.concat([Buffer.from(TAG.shardSeal), meshId, u64(version)]);
  return { at: (index) => hkdfExpand(extracted, Buffer.concat([common, u16(index)])), wipe: () => wipe(extracted) };
}
