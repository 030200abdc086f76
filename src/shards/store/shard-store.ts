/**
 * Interface of a holder's store for sealed shards: content-addressed, in collections (one for each version of a map)
 * that are deleted as a whole. test/shards/store/shard-store-contract.ts tests every implementation.
 */

/** Maximum size of a shard or an entry. */
export const MAXIMUM_SHARD_BYTES = 8_192;

/** A stored shard or entry. */
export interface StoredShard {
  /** 32 bytes. */
  readonly id: Uint8Array;
  /** The only device that may fetch it. */
  readonly device: number;
  readonly bytes: Uint8Array;
}

/** Size of a collection. */
export interface Usage {
  readonly collection: string;
  readonly shards: number;
  /** Size on disk. */
  readonly bytes: number;
}

/** A store for shards. */
export interface ShardStore {
  /** Stores shards durably; replaces those with the same id. @throws SwarmkeepError `store-full` */
  put(collection: string, shards: readonly StoredShard[]): Promise<void>;
  /**
   * Returns the shard with this id; `undefined` if there is none, or if its bytes are corrupted and no intact copy is
   * available immediately.
   */
  get(collection: string, id: Uint8Array): Promise<StoredShard | undefined>;
  /**
   * Like `get`, but never fetches a copy from other nodes. Used when the registrar checks that this holder itself still
   * stores the shard.
   */
  kept(collection: string, id: Uint8Array): Promise<StoredShard | undefined>;
  /** The collections that contain the id, in the order of storing: different tenants may use the same id. */
  collectionsOf(id: Uint8Array): readonly string[];
  /** Deletes a collection. */
  drop(collection: string): Promise<void>;
  usage(): readonly Usage[];
  close(): Promise<void>;
}
