/**
 * The device's key from its shards (docs/protocol/shards.md): located by the map that the committee signed,
 * fetched from the holders, rebuilt for a single use and erased. Map and sealed shards are stored in the device's
 * folder, so that an offline device can continue while its map is valid.
 *
 * ```
 * shard-map.cbor    the newest map, signed by the committee; empty after a recovery
 * shards.cbor       this device's entry and its sealed shards, as received from holders
 * shard-exclusion   why members exclude this device, while they do
 * one-time.json     the next one-time key, by version of the map
 * messages.json     reserved numbers of sealed messages, by version of the map
 * ```
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { decodeCbor, encodeCbor } from "../../base/encoding/cbor.js";
import { bytes, list, tuple, uint } from "../../base/encoding/reader.js";
import { retry } from "../../base/runtime/retry.js";
import { restoredAt } from "../../base/runtime/data-folder.js";
import { decodeCertificate } from "../../ca/core/certificate.js";
import { Refusal } from "../../base/encoding/refusal.js";
import {
  type Holder,
  type ShardMapTerms,
  decodeShardMap,
  decodeShardMapPayload,
  encodeShardMap,
  shardMapToSign,
  verifyShardMap,
} from "../../shards/core/shard-map.js";
import { decodeDeviceCertificate } from "../../ca/core/x509/x509-leaf.js";
import type { Client, ClientCredentials } from "../../base/net/client.js";
import { SHARD_PATH } from "../../shards/core/paths.js";
import { coseStatementDigest } from "../../committee/core/evidence.js";
import { RemoteError } from "../../base/net/error-body.js";
import { GatherError } from "../../committee/core/gather.js";
import { excluded } from "../../shards/core/exclusion.js";
import {
  decodeShardAnswer,
  encodeShardRequest,
  encodeSignedShardRequest,
  shardRequestToSign,
} from "../../shards/core/messages.js";
import { eraseFile, readIfPresent, replaceErasing, writeAtomically } from "../../base/runtime/atomic-file.js";
import { type Clock, seconds } from "../../base/runtime/clock.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { wipe } from "../../base/runtime/kdf.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";
import type { ShardContext } from "../../shards/keys/derivation.js";
import { type MessageBudget, type MessageKeys, messageKeys } from "../../shards/keys/deterministic-aead.js";
import {
  type PlacedEntry,
  type ShardEntry,
  checkEntry,
  decodeEntry,
  decodePlacedEntry,
} from "../../shards/keys/entry.js";
import { ShardError } from "../../shards/core/errors.js";
import { type OneTimeSignature, signOnce } from "../../shards/keys/one-time-keys.js";
import {
  type FetchShard,
  type FetchedShards,
  checkMapTime,
  fetchShards,
  withSeed,
} from "../../shards/keys/reconstruct.js";
import { combinedFetch } from "./combined-fetch.js";
import type { DeviceKeystore } from "../../ca/client/provisioning/keystore.js";
import type { Mesh } from "../mesh/mesh.js";
import type { Transport } from "../mesh/transport.js";
import { judgeFailures, tooFewAnswers } from "../mesh/refusals.js";
import type { InForce, KeyUser, RebuildOptions, UseOptions } from "../../shards/client/key-user.js";
import { durableBudget, setCountersAside, takeNumbers } from "./shard-counters.js";
import { expectApprovedRoot } from "./root-approval.js";
import { MAP_FILE } from "./shard-recovery.js";
import { type RootedShards, type SigningDevice, findRoot, noShardRoot } from "./shard-root.js";
import { EXCLUSION_FILE, exclusionIn, shardStanding } from "./shard-exclusion.js";
import type { DeviceStore } from "../store.js";
import { type SigningChecks, signByBls } from "../mesh/swarm-signing.js";
import { derOfPem } from "../certificates/x509-files.js";
import { expectDeviceKey } from "../../base/encoding/certified-key.js";

export interface DeviceShardsOptions {
  readonly store: DeviceStore;
  readonly mesh: Mesh;
  readonly transport: Transport;
  readonly checks: SigningChecks;
  readonly clock: Clock;
  /** Stores the device's root secret, or decrypts a root that was sealed to the identity key. */
  readonly keystore: DeviceKeystore;
  /** Certificate and key that the device shows to holders. */
  readonly credentials: () => Promise<ClientCredentials | undefined>;
}

/** Context of a rebuilt seed. */
export interface Rebuilt {
  readonly terms: ShardMapTerms;
  readonly entry: FetchedShards["entry"];
  /** The entry with its path to the map's root, encoded. */
  readonly placed: Uint8Array;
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
   * created. The signature contains the device's entry.
   */
  signOnce(digest: Uint8Array, options?: UseOptions): Promise<{ signature: OneTimeSignature; root: Uint8Array }>;
  /** Erases the stored shards and stops their use, as after the members' report that the device is revoked. */
  erase(): Promise<void>;
  close(): void;
}

/** The stored map, whether it is still valid, and if not, why. */
interface CachedMap {
  readonly known?: ShardMapTerms | undefined;
  readonly terms?: ShardMapTerms;
  readonly problem?: Error;
}

/** Members may be at different blocks, and then sign different maps for a short time. */
const ATTEMPTS = 5;
const RETRY_MILLISECONDS = 1_000;
const DIFFERENT: ReadonlySet<string> = new Set(["map-differs", "too-few-validators"]);
const CACHE_LIMITS = { maximumLength: 1 << 20, maximumDepth: 3 };
const readCache = tuple({
  placed: bytes(1, 8_192),
  sealed: list(tuple({ index: uint(31), bytes: bytes(1, 8_192) }), 1, 32),
});

export function createDeviceShards<Methods>(
  options: DeviceShardsOptions,
  user: KeyUser<Methods>,
): DeviceShards & Methods {
  const { store, mesh, transport, checks, clock, keystore } = options;
  const { index, meshId, enrolment } = store.provisioning;
  const file = {
    map: store.folder.file(MAP_FILE),
    shards: store.folder.file("shards.cbor"),
    oneTime: store.folder.file("one-time.json"),
    messages: store.folder.file("messages.json"),
  };
  // Revocation does not erase the counter files, so that no one-time key can be used twice.
  const standing = shardStanding(store.folder.file(EXCLUSION_FILE), index, [file.shards, ...user.files]);
  const clients = new Map<string, Client>();
  const own = index + 1;
  let shown: ClientCredentials | undefined;
  /** Set if the device has no TLS client credentials, and signs each request instead. */
  let signing: SigningDevice | undefined;

  const expectOwn = (terms: ShardMapTerms): ShardMapTerms => {
    if (terms.fleetId === enrolment.fleetId && (terms.subject === 0 || terms.subject === own)) return terms;
    throw new ShardError("map-mismatch", `the map belongs to fleet ${terms.fleetId}, subject ${terms.subject}`, {
      wanted: [enrolment.fleetId, own],
    });
  };
  const verified = (encoded: Uint8Array): ShardMapTerms =>
    expectOwn(verifyShardMap(encoded, mesh.trust, seconds(clock), checks.bls));
  /**
   * Reads the cached map and, if it no longer verifies, the reason. The group keys may have been replaced since it was
   * signed.
   */
  const cachedMap = async (): Promise<CachedMap> => {
    const encoded = await readIfPresent(file.map);
    if (encoded === undefined || encoded.length === 0) return { problem: noMap() };
    let known: ShardMapTerms | undefined;
    try {
      // Remember the map even if verification fails now: it was valid when stored, and prevents a rollback to older
      // versions.
      known = decodeShardMap(encoded);
      return { known, terms: verified(encoded) };
    } catch (problem) {
      if (!(problem instanceof Refusal)) throw problem;
      return { known, problem };
    }
  };

  /** Fetches the map's payload from one member, and then partial signatures on it from a quorum. */
  const signedMap = async (signal: AbortSignal | undefined): Promise<Uint8Array> => {
    await mesh.ensureCurrent([], signal);
    try {
      const read = (body: Uint8Array): Uint8Array => {
        expectOwn(decodeShardMapPayload(body));
        return body;
      };
      const payload = await mesh.fetch(`${SHARD_PATH.map}/${enrolment.fleetId}/${own}`, read, signal);
      const message = shardMapToSign(mesh.trust.externalAad, payload);
      const signed = { message, digest: coseStatementDigest(message) };
      const request = { signed, body: async () => payload, signal };
      const certificate = await store.certificate();
      const { scope } = certificate === undefined ? store.provisioning : decodeCertificate(certificate);
      const path = `${SHARD_PATH.mapSign}?${new URLSearchParams({ device: String(index), scope })}`;
      return encodeShardMap(payload, await signByBls(mesh, path, request, checks));
    } catch (error) {
      if (!(error instanceof GatherError)) throw error;
      const exclusion = exclusionIn(error, mesh.quorum);
      if (exclusion !== undefined) {
        await standing.record(exclusion);
        throw excluded(index, exclusion);
      }
      const verdict = judgeFailures(error, mesh.quorum, 0);
      throw verdict.next === "give-up" ? verdict.error : tooFewAnswers(error);
    }
  };

  const freshMap = (known: ShardMapTerms | undefined, signal?: AbortSignal): Promise<ShardMapTerms> => {
    const obtain = async (): Promise<ShardMapTerms> => {
      const encoded = await signedMap(signal);
      const terms = verified(encoded);
      if (known?.subject === terms.subject && terms.version < known.version) throw olderThan(known, terms);
      await writeAtomically(file.map, encoded);
      await standing.clear();
      return terms;
    };
    const delayAfter = async (error: unknown): Promise<number | undefined> => {
      if (!(error instanceof SwarmkeepError && DIFFERENT.has(error.code))) return undefined;
      // The committee may have rotated, so refresh the member list. Give up only if nobody answered and the list is
      // unchanged.
      const isNewer = await mesh.refresh([], signal);
      return isNewer || wasAnswered(error) ? RETRY_MILLISECONDS : undefined;
    };
    return retry(obtain, { attempts: ATTEMPTS, signal, clock, delayAfter });
  };

  const currentMap = async ({ offline = false, signal }: UseOptions = {}): Promise<ShardMapTerms> => {
    const { known, terms: kept, problem } = await cachedMap();
    let terms = kept;
    if (!offline) {
      try {
        terms = await freshMap(known, signal);
      } catch (error) {
        signal?.throwIfAborted();
        // Fall back to a valid cached map after a network error, but not after a refusal.
        const isAway = error instanceof SwarmkeepError && error.kind === "network";
        if (kept === undefined || !isAway) throw error;
      }
    }
    await standing.expectGood();
    if (terms === undefined) throw problem ?? noMap();
    checkMapTime(terms, seconds(clock));
    return terms;
  };

  const clientOf = (holder: Holder): Client => {
    const name = `${holder.endpoint} ${bytesToHex(holder.tlsPin)}`;
    let client = clients.get(name);
    if (client === undefined) {
      client = transport(holder.endpoint, { kind: "pin", pin: holder.tlsPin }, () => shown);
      clients.set(name, client);
    }
    return client;
  };
  const requestFrom = async (
    holder: Holder,
    ids: readonly Uint8Array[],
    signal: AbortSignal | undefined,
  ): Promise<readonly (Uint8Array | null)[]> => {
    const body = encodeShardRequest(ids);
    const request = signing === undefined ? { path: SHARD_PATH.shards, body } : signedRequest(body, signing);
    const answer = await clientOf(holder).request({ method: "POST", ...request, ...(signal && { signal }) });
    return decodeShardAnswer(answer.body).shards;
  };
  const fetchWith = (signal: AbortSignal | undefined): FetchShard =>
    combinedFetch((holder, ids) => requestFrom(holder, ids, signal));

  const showCertificate = async (): Promise<void> => {
    shown = await options.credentials();
    signing = shown === undefined ? await signingDevice() : undefined;
  };
  const signingDevice = async (): Promise<SigningDevice> => {
    const stored = await store.pemFile("certificate");
    const certificate = stored && derOfPem(stored);
    if (certificate === undefined) throw noCertificate();
    return { certificate, identity: await keystore.find(expectDeviceKey(decodeDeviceCertificate(certificate).key)) };
  };
  const signedRequest = (request: Uint8Array, { certificate, identity }: SigningDevice) => ({
    path: SHARD_PATH.signed,
    body: async (channelBinding: Uint8Array): Promise<Uint8Array> => {
      const signature = await identity.sign(shardRequestToSign(meshId, channelBinding, request));
      return encodeSignedShardRequest({ request, certificate, signature });
    },
  });
  const nearest = (holders: readonly Holder[]): readonly Holder[] => mesh.nearestFirst(holders);

  /** Fetches a version's shards, under the stored root if they belong to it, and otherwise with their own root. */
  const fromHolders = async (
    known: Uint8Array | undefined,
    context: ShardContext,
    terms: ShardMapTerms,
    signal: AbortSignal | undefined,
  ): Promise<RootedShards> => {
    await showCertificate();
    const fetch = fetchWith(signal);
    const shardsOf = (root: Uint8Array): Promise<FetchedShards> => fetchShards(root, context, terms, fetch, nearest);
    const sendRequest = (holder: Holder, body: Uint8Array): Promise<unknown> =>
      clientOf(holder).request({ method: "POST", path: SHARD_PATH.rootRequest, body, ...(signal && { signal }) });
    const { provisioning } = store;
    const search = { keystore, provisioning, known, fetch, nearest, shardsOf, sendRequest, certified: signingDevice };
    if (known === undefined) return findRoot(context, terms, search);
    try {
      return { root: known, fetched: await shardsOf(known) };
    } catch (error) {
      if (!(error instanceof ShardError) || keystore.keepShardRoot === undefined) throw error;
      // Without another root, the device cannot tell a new master from holders that have lost its shards.
      return findRoot(context, terms, search).catch((problem: unknown) => {
        throw problem instanceof SwarmkeepError && problem.code === "no-shard-root" ? error : problem;
      });
    }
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
    { offline = false, signal, isConfirmed }: RebuildOptions,
  ): Promise<RootedShards> => {
    const known = await keystore.shardRoot?.();
    let found: RootedShards | undefined;
    try {
      const stored = known && (await storedShards((placed) => checkEntry(placed, terms.root, context)));
      if (known !== undefined && stored !== undefined) return { root: Uint8Array.from(known), fetched: stored };
      if (offline) throw new ShardError("too-few-shards", "no shards of this version are stored");
      found = await fromHolders(known, context, terms, signal);
      if (known !== undefined && found.root !== known && (await isConfirmed?.(found.root)) !== true)
        await expectApprovedRoot(found.root, context, terms, { mesh, checks, fetch: fetchWith(signal), signal });
      await keep(known, found);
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
      const connect = offline ? undefined : () => showCertificate().then(() => fetchWith(signal));
      const known = { root, terms, entry: fetched.entry, placed: fetched.placed, connect, signal };
      return await withSeed(root, context, fetched, async (seed) => {
        await retain({ ...known, seed });
        return use({ ...known, seed });
      });
    } finally {
      wipe(root);
    }
  };

  const budget = durableBudget(file.messages, storedRoot);
  const { retain, retainStored, changeRoot, methods } = user.open({
    own: { meshId, device: index, fleetId: enrolment.fleetId },
    clock,
    budget,
    root: storedRoot,
    rebuild,
    storedShards: () => storedShards(({ entry }) => decodeEntry(entry)),
    expectGood: standing.expectGood,
  });

  return {
    ...methods,
    map: currentMap,
    withSeed: (use, given) => rebuild(({ seed, terms, entry, placed }) => use(seed, { terms, entry, placed }), given),
    withMessageKeys: (use, given) =>
      rebuild(async ({ seed, terms }) => {
        const keys = messageKeys(seed);
        try {
          return await use(keys, terms.version, budget);
        } finally {
          keys.wipe();
        }
      }, given),
    signOnce: (digest, given) =>
      rebuild(async ({ root: deviceRoot, seed, terms, entry, placed }) => {
        const { count, type, root } = entry.oneTime;
        if (terms.validFrom <= ((await restoredAt(store.folder.path)) ?? -1)) {
          const message = `this folder is a restored backup, and the original may have used any one-time key of version ${terms.version}`;
          throw new ShardError("budget-spent", message, { count });
        }
        const used = await takeNumbers(file.oneTime, deviceRoot, terms.version, 1);
        if (used >= count) {
          const message = `all ${count} one-time keys of version ${terms.version} are used`;
          throw new ShardError("budget-spent", message, { count });
        }
        return { signature: { ...signOnce(seed, used, count, type, digest), entry: placed }, root };
      }, given),
    erase: () => standing.record("revoked"),
    close() {
      for (const client of clients.values()) client.close();
      clients.clear();
    },
  };
}

/** Whether any member answered, even if the answer was invalid. */
function wasAnswered({ code, cause }: SwarmkeepError): boolean {
  return !(cause instanceof GatherError) || code !== "too-few-validators" || cause.failures.some(isAnswer);
}

const isAnswer = ({ error }: { readonly error: unknown }): boolean => error instanceof RemoteError;

function olderThan(known: ShardMapTerms, found: ShardMapTerms): ShardError {
  const message = `the map has version ${found.version}, but version ${known.version} was seen before`;
  return new ShardError("map-mismatch", message, { found: found.version, known: known.version });
}

function noMap(): SwarmkeepError {
  return new SwarmkeepError("this device has no shard map yet", {
    kind: "usage",
    code: "no-shard-map",
    advice: "Connect the device to the validators once.",
  });
}

function noCertificate(): SwarmkeepError {
  return new SwarmkeepError("holders require the device's X.509 certificate, and this device has none", {
    kind: "usage",
    code: "certificate-needed",
    advice: "Enrol or renew it with an X.509 certificate.",
  });
}
