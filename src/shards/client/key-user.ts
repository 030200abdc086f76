/**
 * Interface for a module, such as sealing, that derives keys from the seed that a device rebuilds from its shards, and
 * retains them.
 */
import type { Clock } from "../../base/runtime/clock.js";
import type { JointEntry } from "../core/joint/entry.js";
import type { ShardMapTerms } from "../core/shard-map.js";
import type { ShardContext } from "../keys/derivation.js";
import type { MessageBudget } from "../keys/deterministic-aead.js";
import type { ShardEntry } from "../keys/entry.js";
import type { FetchShard, FetchedShards } from "../keys/reconstruct.js";

export interface UseOptions {
  /** Uses only stored data, without a connection. */
  readonly offline?: boolean;
  readonly signal?: AbortSignal;
}

export interface RebuildOptions extends UseOptions {
  /** Returns whether the device's owner vouches for another root, which then needs no approval by operators. */
  readonly isConfirmed?: (root: Uint8Array) => Promise<boolean>;
}

/** The current version's secrets and metadata, available only while its seed is in memory. */
export interface InForce {
  readonly root: Uint8Array;
  readonly seed: Uint8Array;
  readonly terms: ShardMapTerms;
  readonly entry: ShardEntry;
  /** Prepares requests to holders. Undefined in offline mode. */
  readonly connect: (() => Promise<FetchShard>) | undefined;
  readonly signal: AbortSignal | undefined;
  readonly budget: MessageBudget;
}

/** A key from joint shards, available only while its seed is in memory. */
export interface JointKeyInForce {
  readonly seed: Uint8Array;
  readonly signedEntry: Uint8Array;
  readonly claims: JointEntry;
  readonly retainSeconds: number;
}

export type AnyInForce = InForce | (JointKeyInForce & Pick<InForce, "terms" | "budget"> & { readonly owner: string });

/** Access to the device's secrets. */
export interface KeyAccess {
  readonly own: Omit<ShardContext, "version"> & { readonly fleetId: number };
  readonly clock: Clock;
  /** Returns the device's root, which the caller erases. @throws SwarmkeepError `no-shard-root` */
  root(): Promise<Uint8Array>;
  /** Rebuilds the seed, and calls `retain` or `retainJoint` before `use`. */
  rebuild<T>(use: (inForce: AnyInForce) => Promise<T> | T, options: RebuildOptions): Promise<T>;
  /**
   * Locks the files of joint shards, and passes the lasting key that encrypts them to `use`. Returns undefined if the
   * device has never used joint shards.
   */
  withJointFiles<T>(use: (storageKey: Uint8Array) => Promise<T>): Promise<T | undefined>;
  /** Returns the shards that the device has cached, whichever version they belong to, unverified. */
  storedShards(): Promise<Pick<FetchedShards, "entry" | "sealed"> | undefined>;
  /**
   * Checks that members have not refused the device as revoked, held or excluded from the current version.
   * @throws SwarmkeepError while members exclude the device
   */
  expectGood(): Promise<void>;
}

/** Hooks that run whenever the device uses its shards. */
export interface Retaining {
  /** Stores the current version's keys, and erases keys whose retention has expired. */
  retain(inForce: InForce): Promise<void>;
  /** Same as `retain`, while the files of joint shards are locked. */
  retainJoint(key: JointKeyInForce, storageKey: Uint8Array): Promise<void>;
  /**
   * Stores the decryption keys that derive from the cached shards, before newer shards replace them. Older software
   * kept no other copy of these keys. The caller must have checked the clock against a signed shard map.
   */
  retainStored(root: Uint8Array): Promise<void>;
  /** Keeps the retained keys readable across a change of the device root. @param commit stores the new root */
  changeRoot(from: Uint8Array, to: Uint8Array, commit: () => Promise<void>): Promise<void>;
}

export interface KeyUser<Methods> {
  /** Paths of the module's key files, which are erased together with the shards if the device is revoked. */
  readonly files: readonly string[];
  open(access: KeyAccess): Retaining & { readonly methods: Methods };
}
