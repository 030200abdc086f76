/**
 * A holder's store that also provides its shards in a private IPFS network. Shards are kept in the files of the
 * embedded store, served to other nodes by CID, and fetched from them again if the local bytes are corrupted. Each
 * version of a map is announced in the hash table as one topic: announcing a million shards individually would take
 * hours, and would have to be repeated every day.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import type { Logger } from "../../base/runtime/log.js";
import { sha256 } from "../../base/runtime/kdf.js";
import { TAG } from "../../base/statements/tags.js";
import { type IpfsNodeOptions, startIpfsNode } from "./ipfs-node.js";
import { type PackStoreOptions, openPackStore } from "./pack-store.js";
import type { ShardStore, StoredShard } from "./shard-store.js";

export interface IpfsStoreOptions extends PackStoreOptions, Omit<IpfsNodeOptions, "block"> {
  /** Part of the topic, so that meshes have different ones. */
  readonly meshId: Uint8Array;
  readonly log: Logger;
}

export interface IpfsStore extends ShardStore {
  /** The multiaddresses of the store's IPFS node. */
  readonly addresses: readonly string[];
}

/**
 * SHA-256 in the CID of the topic under which a version of a map is announced (docs/protocol/shards.md, section 8).
 */
export function shardTopic(meshId: Uint8Array, collection: string): Uint8Array {
  return sha256(TAG.shardTopic, meshId, collection);
}

/**
 * Opens the embedded store, and starts the IPFS node that serves its shards.
 * @throws SwarmkeepError `ipfs-missing`, `ipfs-not-started`, and file system errors
 */
export async function openIpfsStore(options: IpfsStoreOptions): Promise<IpfsStore> {
  const { meshId, log } = options;
  const packs = await openPackStore(options);
  /** Shard ids, keyed by collection (a version of a map) and then by the SHA-256 of the shard. */
  const places = new Map<string, Map<string, Uint8Array>>();
  const learn = (collection: string, id: Uint8Array, hash: Uint8Array): void => {
    const own = places.get(collection) ?? new Map<string, Uint8Array>();
    // Copied, because the id may be part of a larger buffer.
    places.set(collection, own.set(keyOf(hash), Uint8Array.from(id)));
  };
  /** Returns a local shard if it is intact; read errors of the disk are treated like corruption. */
  const here = async (collection: string, id: Uint8Array): Promise<StoredShard | undefined> => {
    try {
      return await packs.kept(collection, id);
    } catch (error) {
      log.warn({ error, collection }, "a shard cannot be read");
      return undefined;
    }
  };
  for (const { collection } of packs.usage()) {
    for await (const { id, hash } of packs.headers(collection)) learn(collection, id, hash);
  }

  const block = async (hash: Uint8Array): Promise<Uint8Array | undefined> => {
    for (const [collection, own] of places) {
      const id = own.get(keyOf(hash));
      const found = id && (await here(collection, id));
      // Verify the hash, because the shard under this id may have been replaced.
      if (found !== undefined && sha256(found.bytes).equals(hash)) return found.bytes;
    }
    return undefined;
  };
  const node = await startIpfsNode({ ...options, block }).catch(async (error: unknown) => {
    await packs.close();
    throw error;
  });
  for (const { collection } of packs.usage()) node.announce(shardTopic(meshId, collection));

  const mending = new Map<string, Promise<StoredShard | undefined>>();
  /** Fetches the bytes from other nodes and stores them again. */
  const mend = async (collection: string, id: Uint8Array): Promise<StoredShard | undefined> => {
    const header = await packs.header(collection, id).catch(() => undefined);
    if (header === undefined) return undefined;
    const bytes = await node.fetch(header.hash, shardTopic(meshId, collection));
    if (bytes === undefined || !sha256(bytes).equals(header.hash)) return undefined;
    const mended = { id, device: header.device, bytes: Uint8Array.from(bytes) };
    // The collection was dropped in the meantime, so it is not stored again.
    if (!packs.collectionsOf(id).includes(collection)) return undefined;
    log.warn({ collection, device: header.device }, "fetched an intact copy of a corrupted shard");
    await packs
      .put(collection, [mended])
      .catch((error: unknown) => log.warn({ error, collection }, "the intact copy could not be stored"));
    return mended;
  };

  return {
    addresses: node.addresses,
    async put(collection, shards) {
      await packs.put(collection, shards);
      for (const { id, bytes } of shards) learn(collection, id, sha256(bytes));
      node.announce(shardTopic(meshId, collection));
    },
    async get(collection, id) {
      const found = await here(collection, id);
      if (found !== undefined) return found;
      const key = `${collection} ${keyOf(id)}`;
      let mended = mending.get(key);
      if (mended === undefined) {
        mended = mend(collection, id).finally(() => mending.delete(key));
        mending.set(key, mended);
      }
      return mended;
    },
    kept: here,
    collectionsOf: (id) => packs.collectionsOf(id),
    async drop(collection) {
      node.withdraw(shardTopic(meshId, collection));
      places.delete(collection);
      await packs.drop(collection);
    },
    usage: () => packs.usage(),
    async close() {
      await node.close();
      await packs.close();
    },
  };
}

function keyOf(bytes: Uint8Array): string {
  return bytesToHex(bytes);
}
