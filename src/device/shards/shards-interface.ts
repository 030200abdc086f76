/** The types of a device's shards, which are the same for joint shards and for those of a registrar. */
import type { ShardMapTerms } from "../../shards/core/shard-map.js";
import type { ClientCredentials } from "../../base/net/client.js";
import type { SwarmkeepError } from "../../base/runtime/errors.js";
import type { MessageBudget, MessageKeys } from "../../shards/keys/deterministic-aead.js";
import type { OneTimeSignature } from "../../shards/keys/one-time-keys.js";
import type { FetchedShards } from "../../shards/keys/reconstruct.js";
import type { DeviceKeystore } from "../../ca/client/provisioning/keystore.js";
import type { Mesh } from "../mesh/mesh.js";
import type { Transport } from "../mesh/transport.js";
import type { UseOptions } from "../../shards/client/key-user.js";
import type { DeviceStore } from "../store.js";
import type { SigningChecks } from "../mesh/swarm-signing.js";
import type { MeshClock } from "../mesh/mesh-clock.js";

export interface DeviceShardsOptions {
  readonly store: DeviceStore;
  readonly mesh: Mesh;
  readonly transport: Transport;
  readonly checks: SigningChecks;
  readonly clock: MeshClock;
  /** Stores the device's root secret, or decrypts a root that was sealed to the identity key. */
  readonly keystore: DeviceKeystore;
  /** Certificate and key that the device shows to holders. */
  readonly credentials: () => Promise<ClientCredentials | undefined>;
  readonly onWarning: ((warning: SwarmkeepError) => void) | undefined;
}

/** Context of a rebuilt seed. With joint shards, the holders are the members, and `entry` lists no shards. */
export interface Rebuilt {
  readonly terms: ShardMapTerms;
  readonly entry: FetchedShards["entry"];
  /** The entry with its path to the map's root, encoded. With joint shards, the entry that the committee signed. */
  readonly placed: Uint8Array;
  /** Only with joint shards. Times are seconds since 1970. */
  readonly joint?: {
    readonly period: number;
    readonly turn: number;
    /** End of the period. */
    readonly until: number;
    /** End of the key's use while the device obtains no other. */
    readonly keepUntil: number;
    /** The code of the owner who can open the device's sealed data. */
    readonly owner: string;
  };
}

export interface DeviceShards {
  /**
   * Returns the map that is currently in force. @throws ShardError `map-ended`, `map-pending`, `map-mismatch`;
   * SwarmkeepError `no-shard-map`; `revoked`, `on-hold` or `map-limited`, also offline once members have said so
   */
  map(options?: UseOptions): Promise<ShardMapTerms>;
  /** Rebuilds the seed, passes it to `use`, and erases it. */
  withSeed<T>(use: (seed: Uint8Array, rebuilt: Rebuilt) => Promise<T> | T, options?: UseOptions): Promise<T>;
  /** Rebuilds the keys of `iv`, `seal` and `open` with their epoch, and erases them after `use`. */
  withMessageKeys<T>(
    use: (keys: MessageKeys, epoch: number, budget: MessageBudget) => Promise<T> | T,
    options?: UseOptions,
  ): Promise<T>;
  /**
   * Signs a digest (`messageDigest`) with the next one-time key; its use is recorded on disk before the signature is
   * created. The signature contains the device's entry. With joint shards, a device that has used all its keys takes the
   * next turn. The seed stays in memory for later signatures, until it is replaced or the agent is closed.
   */
  signOnce(
    digest: Uint8Array,
    options?: UseOptions,
  ): Promise<{
    signature: OneTimeSignature;
    root: Uint8Array;
    fleetId: number;
    version: number;
    period?: number;
    turn?: number;
  }>;
  /**
   * Sets the owner for whom the device seals, even one that it has left. The device uses no other key until it has one
   * for this owner; after that it also follows the operators' approval of a new owner. Each call counts as a decision of
   * the device's user, so do not repeat it at each start with a stored code.
   * @param code as printed by `swarmkeep shards owner-key`, or by `swarmkeep shards master-code` for a registrar's shards
   * @throws SwarmkeepError `bad-owner-code`
   */
  pinOwner(code: string): Promise<void>;
  /** Erases the stored shards and stops their use, as after the members' report that the device is revoked. */
  erase(): Promise<void>;
  close(): void;
}
