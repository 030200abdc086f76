/**
 * Seals data on a device, and opens it for as long as the shard version that sealed it is retained (docs/options/sealing.md).
 */
import type { ShardMapTerms } from "../../shards/core/shard-map.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { GatherError } from "../../committee/core/gather.js";
import { seconds } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { wipe } from "../../base/runtime/kdf.js";
import { type ShardContext, deviceShardKeys, shardId } from "../../shards/keys/derivation.js";
import { type Source, messageKeys } from "../../shards/keys/deterministic-aead.js";
import {
  type VersionKeys,
  isSameVersion,
  keysOfSeed,
  openDeviceKeys,
  unexpired,
  wipeDeviceKeys,
  withVersion,
} from "../keys/device-keys.js";
import type {
  AnyInForce,
  InForce,
  KeyAccess,
  RebuildOptions,
  Retaining,
  UseOptions,
} from "../../shards/client/key-user.js";
import { joinKeys, splitKeys, unwrapKeys, wrapKeys } from "../../shards/keys/envelope.js";
import { ShardError } from "../../shards/core/errors.js";
import { firstGood } from "../../shards/keys/first-good.js";
import type { Pieces } from "../../shards/keys/pieces.js";
import { holdersOf } from "../../shards/keys/placement.js";
import { withSeed } from "../../shards/keys/reconstruct.js";
import { OPENING_INDEX, WHILE_IN_FORCE, retainedUntil, retentionOf } from "../../shards/keys/retention.js";
import {
  type Candidate,
  type DataContext,
  type Label,
  type OpenedData,
  type SealedData,
  notRetained,
  openSealed,
  openWith,
  otherOrigin,
  sealJoint,
  sealLabelled,
} from "../keys/sealed-data.js";
import { openShard } from "../../shards/keys/shard.js";
import { when } from "../../base/statements/time.js";
import { type JointKeys, jointRetention, keysOfJoint, namedKeys } from "./joint-keys.js";
import { type RetainedKeys, isDamage } from "./retained-keys.js";

export type SealOptions = UseOptions & DataContext;

export interface SealedVersion {
  readonly version: number;
  /** Time until which the data can be decrypted, in seconds since 1970. */
  readonly retainedUntil: number;
  /**
   * True if the registrar set a retention of zero, so that the data becomes unreadable as soon as the next version
   * starts. With joint shards that is the next key, and the owner can open the data at any time.
   */
  readonly endsWithVersion: boolean;
  /** Only with joint shards. */
  readonly period?: number;
  readonly turn?: number;
  /** The code of the owner who opens the data. */
  readonly owner?: string;
}

/** Receives sealed data; the keys are erased when it returns. */
export type WriteSealed = (pieces: AsyncIterable<Uint8Array>) => Promise<void>;

export interface DeviceSealing {
  /** Seals data under the version in force. @throws ShardError `budget-spent`, and the errors of `withSeed` */
  seal(source: Source, write: WriteSealed, options?: SealOptions): Promise<SealedVersion>;
  /**
   * Opens data of any retained version, also the output of `seal` in `swarmkeep/shards`. Needs no valid map.
   * @throws ShardError `not-sealed`, `not-retained`, `other-origin`; SwarmkeepError `revoked`, `on-hold`, `map-limited`
   */
  open(sealed: Pieces, options?: SealOptions): Promise<OpenedData>;
  /**
   * Seals data again under the version in force, without storing its content.
   * @param sealed is read three times
   * @returns also the previous version, as `from`
   */
  reseal(sealed: () => Pieces, write: WriteSealed, options?: SealOptions): Promise<SealedVersion & { from: number }>;
  /**
   * Adds the keys that the registrar wrote for this device, and returns their versions. If they were written for
   * another root that the holders deliver, the device changes to that root.
   * @throws SwarmkeepError `not-own-keys`
   */
  restoreKeys(content: Uint8Array, options?: UseOptions): Promise<readonly number[]>;
}

/**
 * Creates a device's sealing functions. The `Retaining` hooks ignore a damaged key file, so that signing keeps working.
 * @param believedTime see `erasureTime`
 */
export function createSealing(
  options: KeyAccess,
  retained: RetainedKeys,
  believedTime: (isFirst: boolean) => Promise<number>,
  jointKeys: JointKeys,
): DeviceSealing & Retaining {
  const { own, clock } = options;
  const { meshId, device, fleetId } = own;

  /** Adds the decryption keys of the version whose shards the device has cached, if `versions` lacks them. */
  const withStored = async (root: Uint8Array, versions: readonly VersionKeys[]): Promise<readonly VersionKeys[]> => {
    const stored = await options.storedShards();
    if (stored === undefined) return versions;
    const { version, salt } = stored.entry;
    if (versions.some((one) => one.version === version && one.message !== null)) return versions;
    const message = await withSeed(root, { meshId, device, version }, stored, keysOfSeed).catch(ifShardError);
    const until = retainedUntil(seconds(clock), retentionOf(salt));
    return message === undefined ? versions : withVersion(versions, { version, until, message, opening: null });
  };

  const retain = async (inForce: InForce): Promise<void> => {
    const { root, terms } = inForce;
    const current = versionKeysOf(inForce);
    let opening: Uint8Array | null = null;
    try {
      await retained.change(root, async (before) => {
        const hasOpening = before.some((one) => isSameVersion(one, current) && one.opening !== null);
        if (!hasOpening) opening = await fetchOpeningKey({ meshId, device, version: terms.version }, inForce);
        const versions = withVersion(before, { ...current, opening });
        // Erase keys only if they have expired by both the device's believed time and the time in the committee-signed map.
        const time = Math.min(terms.validFrom, await believedTime(before.length === 0));
        const kept = versions.filter((one) => isSameVersion(one, current) || one.until > time);
        return kept.length === versions.length ? versions : kept;
      });
    } finally {
      wipeDeviceKeys([{ ...current, opening }]);
    }
    await options.withJointFiles((storageKey) => jointKeys.expire(storageKey, terms.validFrom));
  };

  const retainJoint: Retaining["retainJoint"] = async (key, storageKey) => {
    await jointKeys.retain(key, storageKey);
    const root = await options.root().catch(unlessRootless);
    if (root === undefined) return;
    await retained
      .change(root, async (versions) => unexpired(versions, Math.min(key.claims.from, await believedTime(false))))
      .catch(unlessDamage)
      .finally(() => wipe(root));
  };

  const seal: DeviceSealing["seal"] = (source, write, given = {}) =>
    options.rebuild(async (inForce) => {
      if ("signedEntry" in inForce) return sealUnderJoint(inForce, source, write, given);
      const { root, seed, terms, entry, budget } = inForce;
      const { version } = terms;
      const versions = await retained.read(root);
      const keys = messageKeys(seed);
      const both = joinKeys(keys);
      try {
        const stored = versions.find(({ message }) => message !== null && equalBytes(message, both));
        if (stored === undefined || (stored.opening === null && retentionOf(entry.salt) !== undefined)) {
          throw noOpeningKey(version);
        }
        const hasEnvelope = stored.opening !== null && retentionOf(entry.salt) !== undefined;
        const envelope = hasEnvelope ? wrapKeys(stored.opening, keys) : undefined;
        await write(sealLabelled(keys, { fleetId, device, version, envelope }, given, source, budget));
        const endsWithVersion = stored.until === WHILE_IN_FORCE;
        return { version, retainedUntil: endsWithVersion ? endOf(terms) : stored.until, endsWithVersion };
      } finally {
        keys.wipe();
        wipe(both);
        wipeDeviceKeys(versions);
      }
    }, given);

  /** Returns the result of `read` if the current seed can be rebuilt. The attempt also detects a revocation. */
  const refresh = async <T>(read: (inForce: AnyInForce) => T, given: RebuildOptions): Promise<T | undefined> => {
    try {
      return await options.rebuild(read, given);
    } catch (error) {
      given.signal?.throwIfAborted();
      if (!(error instanceof SwarmkeepError) || EXCLUDED.has(error.code) || error.code === "folder-locked") throw error;
      await options.expectGood();
      return undefined;
    }
  };

  const open: DeviceSealing["open"] = (sealed, given = {}) => openSealed(sealed, (data) => openData(data, given));

  const openData = async (data: SealedData, given: SealOptions): Promise<OpenedData> => {
    const { label, joint } = data;
    const inForce = await refresh((one) => ("signedEntry" in one ? keysOfJoint(one) : one.terms.version), given);
    const ofJoint = typeof inForce === "object" ? [inForce] : [];
    let versions: readonly VersionKeys[] = [];
    try {
      if (label !== undefined && (label.fleetId !== fleetId || label.device !== device)) {
        throw otherOrigin(label, `device ${device} of fleet ${fleetId}`);
      }
      // Data without a label can be of either way.
      if (label === undefined || joint !== undefined)
        ofJoint.push(...((await options.withJointFiles(jointKeys.read)) ?? []));
      const isLive = (one: VersionKeys): boolean => one === inForce || seconds(clock) < one.until;
      if (joint !== undefined) return openWith(data, given, candidates([namedKeys(joint, ofJoint, isLive)], label));
      const root = await options
        .root()
        .catch((error: unknown) => (ofJoint.length > 0 ? unlessRootless(error) : Promise.reject(error)));
      if (root !== undefined) versions = await readVersions(root, inForce !== undefined).finally(() => wipe(root));
      const usable = versions.filter((one) => one.version === inForce || isLive(one));
      if (label === undefined) usable.push(...ofJoint.filter(isLive));
      else expectRetained(label, versions, usable);
      return openWith(data, given, candidates(usable, label));
    } finally {
      wipeDeviceKeys([...versions, ...ofJoint]);
    }
  };

  const readVersions = async (root: Uint8Array, isRefreshed: boolean): Promise<readonly VersionKeys[]> => {
    const versions = await retained.read(root);
    // Use the cached shards' keys without storing them. No signed shard map has confirmed the device's clock, and
    // stored keys with an expiry from a wrong clock could be erased too early.
    return isRefreshed ? versions : withStored(root, versions);
  };

  function expectRetained(label: Label, versions: readonly VersionKeys[], usable: readonly VersionKeys[]): void {
    const isNamed = ({ version }: VersionKeys): boolean => version === label.version;
    if (usable.some(isNamed)) return;
    const until = versions.find(isNamed)?.until;
    if (until === undefined) throw notRetained(label, "is not retained on this device");
    const time = until === WHILE_IN_FORCE ? "only while in force" : `until ${when(until)}`;
    throw notRetained(label, `was retained ${time}`);
  }

  function* candidates(versions: readonly VersionKeys[], label: Label | undefined): Generator<Candidate> {
    for (const { version, message, opening } of versions) {
      if (version !== (label?.version ?? version)) continue;
      // The data's "envelope" is a copy of its keys, wrapped for the fleet's owner. Prefer that copy to the device's
      // own, so that the device detects a modified envelope before the owner does.
      const keys = label?.envelope && opening ? unwrapKeys(opening, label.envelope) : message && splitKeys(message);
      if (keys) yield { fleetId, device, version, keys };
    }
  }

  return {
    retain: (inForce) => retain(inForce).catch(unlessDamage),
    retainJoint,
    retainStored: (root) => retained.change(root, (versions) => withStored(root, versions)).catch(unlessDamage),
    changeRoot: retained.changeRoot,
    seal,
    open,
    async reseal(sealed, write, given = {}) {
      const { version: from, pieces } = await open(sealed(), given);
      let length = 0;
      for await (const piece of pieces) length += piece.length;
      const offline = { ...given, offline: true };
      async function* chunks(): AsyncGenerator<Uint8Array> {
        yield* (await open(sealed(), offline)).pieces;
      }
      return { ...(await seal({ length, chunks }, write, given)), from };
    },
    async restoreKeys(content, given = {}) {
      // Refresh first, because the device may receive its root with its shards. The file does not pass through
      // validators, so it can correct a planted root.
      await refresh(() => undefined, { ...given, isConfirmed: (root) => isWrittenFor(root, content) });
      const root = await options.root();
      let added: readonly VersionKeys[] = [];
      try {
        added = await openDeviceKeys(root, content).catch((cause: unknown) => {
          throw cause instanceof ShardError ? notOwnKeys(device, cause) : cause;
        });
        await retained.change(root, (versions) => added.reduce(withVersion, versions), { repair: true });
        return added.map(({ version }) => version);
      } finally {
        wipe(root);
        wipeDeviceKeys(added);
      }
    },
  };
}

/** Error codes with which holders refuse an excluded device. */
const EXCLUDED: ReadonlySet<string> = new Set(["revoked", "map-limited"]);

const endOf = ({ validUntil, graceSeconds }: ShardMapTerms): number => validUntil + graceSeconds;

async function sealUnderJoint(
  key: Exclude<AnyInForce, InForce>,
  source: Source,
  write: WriteSealed,
  context: DataContext,
): Promise<SealedVersion> {
  const keys = messageKeys(key.seed);
  try {
    await write(sealJoint(keys, key.signedEntry, context, source, key.budget));
  } finally {
    keys.wipe();
  }
  const { version, period, turn, keepUntil } = key.claims;
  const until = jointRetention(key);
  return {
    version,
    retainedUntil: Math.max(until, keepUntil),
    endsWithVersion: until === WHILE_IN_FORCE,
    period,
    turn,
    owner: key.owner,
  };
}

function versionKeysOf({ seed, terms, entry }: InForce): VersionKeys {
  const until = retainedUntil(endOf(terms), retentionOf(entry.salt));
  return { version: terms.version, until, message: keysOfSeed(seed), opening: null };
}

/**
 * Fetches the key that wraps message keys for the fleet's owner. Returns null if the version has none or no holder
 * supplies it. Only sealing needs the key, and reports its absence.
 */
async function fetchOpeningKey(
  context: ShardContext,
  { root, terms, entry, connect, signal }: InForce,
): Promise<Uint8Array | null> {
  if (connect === undefined || retentionOf(entry.salt) === undefined) return null;
  const keys = deviceShardKeys(root);
  try {
    const fetch = await connect();
    const id = shardId(keys.naming, context.version, OPENING_INDEX);
    const holders = holdersOf(id, terms.holders, terms.replicas);
    return await firstGood(holders, signal ?? new AbortController().signal, async (holder) => {
      const sealed = await fetch(holder, id);
      return sealed && openShard(keys.sealing, context, entry.salt, OPENING_INDEX, sealed);
    });
  } catch (error) {
    signal?.throwIfAborted();
    if (error instanceof GatherError || error instanceof SwarmkeepError) return null;
    throw error;
  } finally {
    keys.wipe();
  }
}

function ifShardError(error: unknown): undefined {
  if (error instanceof ShardError) return undefined;
  throw error;
}

function unlessRootless(error: unknown): undefined {
  if (error instanceof SwarmkeepError && error.code === "no-shard-root") return undefined;
  throw error;
}

function unlessDamage(error: unknown): void {
  if (!isDamage(error)) throw error;
}

function noOpeningKey(version: number): SwarmkeepError {
  return new SwarmkeepError(
    `this device has no opening key of version ${version}, so its owner could not open the data`,
    {
      kind: "network",
      code: "no-opening-key",
      advice: "Run the command while a holder is reachable, or ask the registrar for the next version.",
      details: { version },
    },
  );
}

async function isWrittenFor(root: Uint8Array, content: Uint8Array): Promise<boolean> {
  try {
    wipeDeviceKeys(await openDeviceKeys(root, content));
    return true;
  } catch (error) {
    if (error instanceof ShardError) return false;
    throw error;
  }
}

function notOwnKeys(device: number, cause: unknown): SwarmkeepError {
  return new SwarmkeepError(`these keys were not written for device ${device}, or were modified`, {
    kind: "refused",
    code: "not-own-keys",
    advice: `Ask the registrar to run \`swarmkeep shards delegate --fleet NUMBER --out FILE --device index:${device}\`. To change its root, the device has to reach the holders of a version by that registrar.`,
    details: { device },
    cause,
  });
}
