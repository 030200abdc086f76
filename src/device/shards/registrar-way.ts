/**
 * The device's key from the shards of its registrar (docs/protocol/shards.md): located by a signed map,
 * fetched from the holders, and rebuilt for its use. Map and sealed shards are stored in the device's
 * folder, so that an offline device can continue while its map is valid.
 *
 * ```
 * shard-map.cbor    the newest map, signed by the committee; empty after a recovery, and with joint shards
 * shards.cbor       this device's entry and its sealed shards, as received from holders
 * shard-master.txt  the code of the master that has signed the device's root
 * one-time.keys     the public one-time keys of these shards
 * one-time.json     the next one-time key, by version of the map
 * messages.json     reserved numbers of sealed messages, by version of the map
 * ```
 */
import { existsSync } from "node:fs";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, tuple, uint } from "../../base/encoding/reader.js";
import { restoredAt } from "../../base/runtime/data-folder.js";
import { checkMapTime } from "../../shards/core/map-time.js";
import type { ShardMapTerms } from "../../shards/core/shard-map.js";
import { eraseFile, readIfPresent, replaceErasing, writeAtomically } from "../../base/runtime/atomic-file.js";
import { seconds } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { wipe } from "../../base/runtime/kdf.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";
import type { ShardContext } from "../../shards/keys/derivation.js";
import {
  type PlacedEntry,
  type ShardEntry,
  checkEntry,
  decodeEntry,
  decodePlacedEntry,
} from "../../shards/keys/entry.js";
import { ShardError } from "../../shards/core/errors.js";
import { type FetchedShards, withSeed } from "../../shards/keys/reconstruct.js";
import type { InForce, KeyAccess, RebuildOptions, Retaining } from "../../shards/client/key-user.js";
import { durableBudget, setCountersAside, takeNumbers } from "./shard-counters.js";
import { DeviceMaster, type LeaveOwner } from "./device-master.js";
import { expectNoOpenPin } from "./former-owners.js";
import { jointFiles } from "./joint/files.js";
import { signerOfRoot } from "./root-approval.js";
import { MAP_FILE } from "./shard-recovery.js";
import { type RootedShards, noShardRoot } from "./shard-root.js";
import { keysOf } from "../../committee/core/succession.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import type { OneTimeTree } from "../../shards/keys/one-time-keys.js";
import { holderRequests } from "./holder-requests.js";
import type { ShardStanding } from "./shard-exclusion.js";
import type { DeviceShards, DeviceShardsOptions, Rebuilt } from "./shards-interface.js";
import { signedMaps } from "./signed-map.js";
import { storedTree } from "./stored-tree.js";

export const SHARDS_FILE = "shards.cbor";

const CACHE_LIMITS = { maximumLength: 1 << 20, maximumDepth: 3 };
const readCache = tuple({
  placed: bytes(1, 8_192),
  sealed: list(tuple({ index: uint(31), bytes: bytes(1, 8_192) }), 1, 32),
});

export interface RegistrarWay
  extends Pick<DeviceShards, "map" | "signOnce" | "close">, Pick<KeyAccess, "root" | "storedShards"> {
  rebuild<T>(use: (rebuilt: InForce & Rebuilt) => Promise<T> | T, options?: RebuildOptions): Promise<T>;
  /** Erases the secrets in memory. */
  forget(): void;
  /** Gives up map and shards for joint shards. The root, the counters and the keys of sealed data stay. */
  leave(): Promise<void>;
}

export interface RegistrarHooks extends Pick<Retaining, "retain" | "retainStored" | "changeRoot"> {
  readonly leaveOwner: LeaveOwner;
}

/** All that a later signature needs, so that it reads only its counter. */
interface Signer extends Pick<InForce & Rebuilt, "root" | "seed" | "terms" | "placed"> {
  readonly tree: OneTimeTree;
}

export function registrarWay(
  options: DeviceShardsOptions,
  standing: ShardStanding,
  hooks: RegistrarHooks,
): RegistrarWay {
  const { store, mesh, clock, keystore } = options;
  const { index, meshId } = store.provisioning;
  const { retain, retainStored, changeRoot } = hooks;
  const file = {
    map: store.folder.file(MAP_FILE),
    shards: store.folder.file(SHARDS_FILE),
    tree: store.folder.file("one-time.keys"),
    oneTime: store.folder.file("one-time.json"),
    messages: store.folder.file("messages.json"),
  };
  const ofJoint = jointFiles(store.folder);
  const master = new DeviceMaster(options, hooks.leaveOwner);
  const holders = holderRequests(options);
  const signedMap = signedMaps(options, standing);
  let signer: Signer | undefined;
  /** A signature that began before the map changed can leave a signer of an earlier version. */
  let mapVersion = 0;
  /** The version whose holders `learnMaster` has last asked. */
  let askedVersion: number | undefined;

  const forget = (): void => {
    wipe(signer?.seed, signer?.root);
    signer = undefined;
  };
  const currentMap: RegistrarWay["map"] = async (given) => {
    // The request can replace the stored map, even if it fails.
    const { offline = false } = given ?? {};
    const terms = await (offline ? signedMap(given) : signedMap(given).finally(forget));
    mapVersion = terms.version;
    return terms;
  };

  /** Stores fetched shards, and their root if it is not `known`. */
  const keep = async (known: Uint8Array | undefined, { root, fetched }: RootedShards): Promise<void> => {
    const commit = async (): Promise<void> => keystore.keepShardRoot?.(root);
    await retainStored(known ?? root);
    if (known === undefined) await commit();
    else if (root !== known) {
      for (const path of [file.oneTime, file.messages]) await setCountersAside(path, known);
      await eraseFile(file.shards);
      await changeRoot(known, root, commit);
    }
    // Overwrite the previous shards: together with the root, they would reveal their version's one-time keys.
    await replaceErasing(file.shards, encodeCbor([fetched.placed, [...fetched.sealed]]));
  };

  /** Asks once in each version for the master of the device's root, if it is unknown. Sealing does not depend on it. */
  const learnMaster = async (
    root: Uint8Array,
    context: ShardContext,
    terms: ShardMapTerms,
    signal: AbortSignal | undefined,
  ): Promise<void> => {
    if (master.isKnown || askedVersion === terms.version) return;
    askedVersion = terms.version;
    try {
      await master.remember(await signerOfRoot(root, context, terms, await holders.connect(signal), signal));
    } catch (error) {
      signal?.throwIfAborted();
      if (!(error instanceof SwarmkeepError)) throw error;
    }
  };

  /** Stores fetched shards if the device may seal for their master. */
  const adopt = async (
    known: Uint8Array | undefined,
    found: RootedShards,
    context: ShardContext,
    terms: ShardMapTerms,
    { signal, isConfirmed }: RebuildOptions,
  ): Promise<void> => {
    const { root } = found;
    if ((known === undefined || root === known) && (await master.trusts(known))) {
      await keep(known, found);
      await learnMaster(root, context, terms, signal);
      return master.fulfilPin();
    }
    const signed = await signerOfRoot(root, context, terms, await holders.connect(signal), signal);
    const offered = {
      root,
      isKnown: root === known,
      master: signed,
      fleetId: terms.fleetId,
      isConfirmed: (await isConfirmed?.(root)) === true,
    };
    await master.change(known, offered, () => keep(known, found), signal);
  };

  /**
   * Reads the cached shards; undefined if they are missing or unusable.
   * @param entryOf checks the entry
   */
  const storedShards = async (entryOf: (placed: PlacedEntry) => ShardEntry): Promise<FetchedShards | undefined> => {
    const encoded = await readIfPresent(file.shards);
    if (encoded === undefined) return undefined;
    try {
      const { placed, sealed } = readCache(decodeCbor(encoded, "shards", CACHE_LIMITS), "shards");
      const entry = entryOf(decodePlacedEntry(placed));
      return { placed, entry, sealed: new Map(sealed.map((one) => [one.index, one.bytes])) };
    } catch (error) {
      // The cache is damaged or from another version. Treat it as empty, so that the shards are fetched again.
      if (error instanceof SwarmkeepError) return undefined;
      throw error;
    }
  };

  /** Returns a version's shards, and a copy of their root, which the caller erases. */
  const obtainShards = async (
    context: ShardContext,
    terms: ShardMapTerms,
    given: RebuildOptions,
  ): Promise<RootedShards> => {
    const { offline = false, signal } = given;
    const known = await keystore.shardRoot?.();
    let found: RootedShards | undefined;
    try {
      const isTrusted = await master.trusts(known);
      const stored = known && (await storedShards((placed) => checkEntry(placed, terms.root, context)));
      if (known !== undefined && stored !== undefined && isTrusted) {
        if (!offline) await learnMaster(known, context, terms, signal);
        await master.fulfilPin();
        return { root: Uint8Array.from(known), fetched: stored };
      }
      if (offline) {
        await expectNoOpenPin(ofJoint, terms.fleetId);
        throw new ShardError("too-few-shards", "no shards of this version are stored");
      }
      found = await holders.shards(known, context, terms, signal);
      await adopt(known, found, context, terms, given);
      return { ...found, root: Uint8Array.from(found.root) };
    } finally {
      wipe(known, found?.root);
    }
  };
  /** Concurrent uses must not change the root twice. */
  const obtaining = new WorkQueue();

  const storedRoot = async (): Promise<Uint8Array> => {
    const root = await keystore.shardRoot?.();
    if (root === undefined) throw noShardRoot();
    return root;
  };

  const budget = durableBudget(async (version, count) => {
    const root = await storedRoot();
    return takeNumbers(file.messages, root, version, count).finally(() => wipe(root));
  });

  const rebuild = async <T>(
    use: (rebuilt: InForce & Rebuilt) => Promise<T> | T,
    given: RebuildOptions = {},
  ): Promise<T> => {
    const { offline = false, signal } = given;
    if (offline) wipe(await storedRoot());
    const terms = await currentMap(given);
    const context: ShardContext = { meshId, device: index, version: terms.version };
    const { root, fetched } = await obtaining.run(() => obtainShards(context, terms, given));
    try {
      const connect = offline ? undefined : () => holders.connect(signal);
      const known = { root, terms, entry: fetched.entry, placed: fetched.placed, connect, signal, budget };
      return await withSeed(root, context, fetched, async (seed) => {
        await retain({ ...known, seed });
        return use({ ...known, seed });
      });
    } finally {
      wipe(root);
    }
  };

  const sign = async (from: Signer, digest: Uint8Array): ReturnType<DeviceShards["signOnce"]> => {
    const { terms, tree, placed } = from;
    // `forget` may run while the counter is written.
    const seed = Uint8Array.from(from.seed);
    try {
      const used = await takeNumbers(file.oneTime, from.root, terms.version, 1);
      if (used >= tree.count) throw keysSpent(tree.count, terms.version);
      const { fleetId, version } = terms;
      return { signature: { ...tree.sign(seed, used, digest), entry: placed }, root: tree.root, fleetId, version };
    } finally {
      wipe(seed);
    }
  };

  let tree: OneTimeTree | undefined;
  const rebuildAndSign: RegistrarWay["signOnce"] = (digest, given) =>
    rebuild(async ({ root, seed, terms, entry: { oneTime }, placed }) => {
      const { count } = oneTime;
      if (terms.validFrom <= ((await restoredAt(store.folder.path)) ?? -1)) {
        const message = `this folder is a restored backup, and the original may have used any one-time key of version ${terms.version}`;
        throw new ShardError("budget-spent", message, { count });
      }
      if (count === 0) throw keysSpent(count, terms.version);
      if (tree === undefined || !equalBytes(tree.root, oneTime.root)) tree = await storedTree(file.tree, seed, oneTime);
      forget();
      signer = { root: Uint8Array.from(root), seed: Uint8Array.from(seed), terms, placed, tree };
      return sign(signer, digest);
    }, given);

  return {
    map: currentMap,
    rebuild,
    root: storedRoot,
    storedShards: () => storedShards(({ entry }) => decodeEntry(entry)),
    async signOnce(digest, given) {
      if (given?.offline === true) await standing.expectGood();
      if (given?.offline !== true || signer?.terms.version !== mapVersion || existsSync(ofJoint.openPin))
        return rebuildAndSign(digest, given);
      keysOf(signer.terms.generation, mesh.trust, seconds(clock));
      checkMapTime(signer.terms, seconds(clock));
      return sign(signer, digest);
    },
    forget,
    async leave() {
      forget();
      const root = await keystore.shardRoot?.();
      try {
        if (root !== undefined) await retainStored(root);
        await master.leave(root);
      } finally {
        wipe(root);
      }
      await writeAtomically(file.map, "");
      for (const path of [file.shards, file.tree]) await eraseFile(path);
    },
    close() {
      forget();
      holders.close();
    },
  };
}

function keysSpent(count: number, version: number): ShardError {
  return new ShardError("budget-spent", `all ${count} one-time keys of version ${version} are used`, { count });
}
