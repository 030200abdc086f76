/** The interface for a part that keeps keys which it derives from a device's seeds, as sealing does. */
import type { Clock } from "../../../base/runtime/clock.js";
import type { ShardMapTerms } from "../../core/shard-map.js";
import type { ShardContext } from "../../keys/derivation.js";
import type { MessageBudget } from "../../keys/deterministic-aead.js";
import type { ShardEntry } from "../../keys/entry.js";
import type { FetchShard, FetchedShards } from "../../keys/reconstruct.js";

export interface UseOptions {
  /** Uses only stored data, without a connection. */
  readonly offline?: boolean;
  readonly signal?: AbortSignal;
}

/** The version in force, while its seed is rebuilt. */
export interface InForce {
  readonly root: Uint8Array;
  readonly seed: Uint8Array;
  readonly terms: ShardMapTerms;
  readonly entry: ShardEntry;
  /** Prepares requests to holders; missing offline. */
  readonly connect: (() => Promise<FetchShard>) | undefined;
  readonly signal: AbortSignal | undefined;
}

/** Access to the device's secrets. */
export interface KeyAccess {
  readonly own: Omit<ShardContext, "version"> & { readonly fleetId: number };
  readonly clock: Clock;
  readonly budget: MessageBudget;
  /** Returns the device's root, which the caller erases. @throws SwarmkeepError `no-shard-root` */
  root(): Promise<Uint8Array>;
  /** Rebuilds the seed, and calls `retain` before `use`. */
  rebuild<T>(use: (inForce: InForce) => Promise<T> | T, options: UseOptions): Promise<T>;
  /** Returns the stored shards of any version, unverified. */
  storedShards(): Promise<Pick<FetchedShards, "entry" | "sealed"> | undefined>;
  /** @throws SwarmkeepError while members exclude the device */
  expectGood(): Promise<void>;
}

/** Steps of every use of shards. */
export interface Retaining {
  /** Retains the keys of the version in force, and erases those whose time is over. */
  retain(inForce: InForce): Promise<void>;
  /**
   * Retains the keys of the stored shards before these are replaced: earlier releases kept nothing else. The caller has
   * checked the clock against a map.
   */
  retainStored(root: Uint8Array): Promise<void>;
}

export interface KeyUser<Methods> {
  /** Paths of its files with keys, which are erased with the shards of a revoked device. */
  readonly files: readonly string[];
  open(access: KeyAccess): Retaining & { readonly methods: Methods };
}
