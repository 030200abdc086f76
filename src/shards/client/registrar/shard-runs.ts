/**
 * The generator of shards: creates a version of a fleet's map, delivers shards and entries to their holders, and
 * registers the map on the ledger. Supports one device or a million: it works in chunks, in bounded memory except for
 * the tree (64 MB for each million), and can be resumed: chunks that `run.json` records as delivered are not created
 * again.
 */
import { randomBytes } from "node:crypto";
import { isDeepStrictEqual } from "node:util";

import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { decodeHolders, encodeHolders } from "../../core/shard-map.js";
import { LedgerError } from "../../../ledger/errors.js";
import type { TransactionSender } from "../../../ledger/sender.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import type { Sealer } from "../../../base/runtime/sealed-file.js";
import { wipe } from "../../../base/runtime/kdf.js";
import { ENTRY_INDEX, type KeySource, deviceRoot, deviceShardKeys, shardId } from "../../keys/derivation.js";
import { EntryTree, encodePlacedEntry, entryLeaf } from "../../keys/entry.js";
import { type FleetKey, openingKey, wipeFleetKey } from "../../keys/fleet-key.js";
import { type GeneratedDevice, generateDevice } from "../../keys/generate.js";
import { MAXIMUM_ONE_TIME_KEYS } from "../../core/joint/settings.js";
import { DEFAULT_RETAIN_SECONDS, MAXIMUM_RETAIN_SECONDS } from "../../keys/retention.js";
import { signingMaster } from "../../keys/root-signature.js";
import { checkSharing } from "../../keys/splitting.js";
import { type MeshLedger, blockTime, assertNotMoving } from "../../../committee/client/ledger.js";
import { firstVersionOf } from "./carried-key.js";
import { type RegistrarOnLedger, invalidateDeviceMaps } from "./map-changes.js";
import { answerRootRequests } from "./root-answers.js";
import { newestVersion } from "./newest-version.js";
import { type SlowPace, slowPace } from "./pace.js";
import { expectCurrentKey } from "./restored-key.js";
import { type RetentionEnding, giveNotice, readChainMoment } from "./erasure-notices.js";
import {
  type EntryFile,
  type Run,
  type ShardSettings,
  chainFor,
  keptRuns,
  openEntryFile,
  readRun,
  removeRun,
  runFolder,
  saveRun,
} from "./shard-folder.js";
import {
  type HolderAccess,
  type OpenHolders,
  type ShardRow,
  openHolders,
  reachableHolders,
  registeredHolders,
} from "./shard-holders.js";
import { beginVersion, eraseVersions, readRetention, removeRows, retireChain, secretOf } from "./shard-retention.js";
import { fleetRecipients, rootRows } from "./shard-roots.js";
import { MAXIMUM_VALID_SECONDS, ROTATE_AT, checkRanges, choiceOf } from "./shard-settings.js";
import { erasableVersions } from "./unchosen-ends.js";
import { batchesOfFleet } from "../../../committee/client/mesh-state.js";

/** Devices in one chunk. */
const CHUNK = 256;
/** Versions kept on disk: the active one, and the previous one, which may be in its grace period. */
const KEPT_VERSIONS = 2;
export const MAXIMUM_REPLICAS = 16;

export interface Generator extends HolderAccess {
  readonly sender: TransactionSender;
  readonly sealer: Sealer;
  /** The registrar's folder `shards`. */
  readonly folder: string;
  readonly source: KeySource;
  /**
   * The folder of the registrar's batches. It has the identity keys to which device roots are encrypted, for devices
   * that did not get theirs in the factory.
   */
  readonly batches: string;
  readonly onProgress?: (done: number, total: number, what: "shards" | "entries") => void;
  /** Called once for a version, as soon as its measured pace is too slow for the fleet's schedule. */
  readonly onSlowPace?: (pace: SlowPace) => void;
}

/** Returns the devices of a fleet as [first, count]. @throws SwarmkeepError `no-such-fleet` */
export async function devicesOf(ledger: MeshLedger, fleetId: number): Promise<[number, number][]> {
  const batches = await batchesOfFleet(ledger, fleetId);
  if (batches.length > 0) return batches.map(({ base, count }) => [Number(base), Number(count)]);
  throw new SwarmkeepError(`the ledger has no fleet ${fleetId}`, {
    kind: "usage",
    code: "no-such-fleet",
    advice: "Register it first (`swarmkeep fleet register`), or use the number that this command printed.",
    details: { fleetId },
  });
}

/**
 * Creates the next version of a fleet's map, or continues an interrupted one. If that has other settings but may be on
 * its way to the ledger, it is finished first. So is one that was begun under a replaced master. The caller
 * holds the fleet's lock.
 * @param onEnding called before any shard is created, if retained versions are erased now or soon, or delegated
 * keys end
 * @throws SwarmkeepError `holder-away`, `too-few-holders`, `no-such-fleet`, `bad-order`, `delegated-key-outdated`,
 * errors from the ledger; ShardError `bad-scheme`
 */
export async function generateShards(
  generator: Generator,
  order: ShardSettings,
  onEnding: (ending: RetentionEnding) => void = () => undefined,
): Promise<Run> {
  const { ledger, folder, sealer, source } = generator;
  checkSettings(order);
  const version = await nextVersion(generator, order.fleetId);
  const name = { fleetId: order.fleetId, subject: 0, version };
  const path = runFolder(folder, name);
  let run = await resumable(path, order);
  const firstVersion = await firstVersionOf(generator, order.fleetId);
  const isOutdated = version < firstVersion || (run !== undefined && !hasSettings(run, order));
  run ??= await newRun(generator, order, version);
  const access = { sealer, folder, source, meshId: ledger.mesh.meshId };
  const now = await readChainMoment(ledger.endpoint);
  await expectCurrentKey({ ...generator, ...access }, name, now.time);
  // Do this before advancing the ratchet and removing old entries. For a version from older software, the keys to its
  // sealed data can be rebuilt only from its ratchet state and entries.
  const key = await beginVersion(access, run, now.time, () =>
    onEnding({ fleetId: order.fleetId, erasedNow: [], erasedNext: [], freshChainAt: version }),
  );
  const runs = (await keptRuns(folder, order.fleetId)).filter(({ subject, isOnLedger }) => subject === 0 && isOnLedger);
  const erasable = await erasableVersions(generator, { key, runs }, now.time, run);
  const erased = await giveNotice(folder, run, erasable, now, onEnding);
  // A new run truncates the entries, so an earlier run of this version must not remain to be resumed.
  await saveRun(path, run);
  const entries = await openEntryFile(path, run);
  const holders = openHolders(generator, decodeHolders(fromHex0x(run.holders)));
  let chain: Uint8Array | undefined;
  try {
    if (run.generated === 0) await removeRows(folder, run);
    chain = await chainFor(sealer, folder, source, ledger.mesh.meshId, name);
    run = await generateAll({ generator, path, entries, holders, chain, key }, run);
    await retireChain(access, key, run);
    run = await placeAll({ generator, path, entries, holders }, run);
    await answerRootRequests(generator, run);
    const isOwn = (one: Run): boolean => one.isOnLedger && one.version >= firstVersion;
    if (version > 1 && !(await keptRuns(folder, order.fleetId)).some(isOwn))
      await invalidateDeviceMaps(generator, order.fleetId);
    run = await saveRun(path, { ...run, validFrom: await blockTime(ledger.endpoint) });
    const sent = run;
    await putOnLedger(generator, sent).catch(async (error: unknown) => {
      // The ledger refuses this map, so another attempt may replace it.
      if (error instanceof LedgerError && error.code === "reverted" && !sent.isOnLedger)
        await saveRun(path, { ...sent, validFrom: 0 });
      throw error;
    });
    run = await saveRun(path, { ...run, isOnLedger: true });
    await eraseVersions(access, key, erased);
  } finally {
    wipeFleetKey(key);
    wipe(chain);
    holders.close();
    await entries.close();
  }
  const own = (await keptRuns(folder)).filter(({ fleetId, subject }) => fleetId === run.fleetId && subject === 0);
  for (const old of own.slice(0, -KEPT_VERSIONS)) await removeRun(folder, old);
  return isOutdated ? generateShards(generator, order, onEnding) : run;
}

/**
 * Returns the number of the version to generate. After a move, the ledger's numbering can be behind the folder's. The
 * ledger takes only consecutive numbers and devices refuse older ones, so maps without entries fill the gap.
 */
async function nextVersion(generator: Generator, fleetId: number): Promise<number> {
  const { ledger, folder } = generator;
  const version = (await newestVersion(ledger, fleetId)) + 1;
  const runs = await keptRuns(folder, fleetId);
  const newest = runs.findLast((run) => run.isOnLedger);
  if (newest === undefined || newest.version < version) return version;
  // If only the newest version is missing, it is submitted again, unless its key is erased.
  if (runs.every((run) => run.version <= version) && (await isRetained(generator, newest))) return version;
  await fillVersions(generator, { ...newest, graceSeconds: 0 }, version);
  return newest.version + 1;
}

/** Posts maps without entries, with the settings of `last`, from version `first` up to its number. */
export async function fillVersions(on: RegistrarOnLedger, last: Run, first: number): Promise<void> {
  for (let version = first; version <= last.version; version++) {
    const validFrom = await blockTime(on.ledger.endpoint);
    await putOnLedger(on, { ...last, version, validFrom, root: toHex0x(randomBytes(32)) });
  }
}

async function isRetained(generator: Generator, { fleetId, version }: Run): Promise<boolean> {
  const access = { ...generator, meshId: generator.ledger.mesh.meshId };
  const { key } = await readRetention(access, fleetId, generator.nowSeconds());
  wipeFleetKey(key);
  return key.versions.some((one) => one.version === version);
}

function checkSettings(order: ShardSettings): void {
  const { scheme, threshold, shards, replicas, oneTimeKeys, validSeconds } = order;
  checkSharing({ scheme, threshold, shards });
  checkRanges([
    ["replicas", replicas, 1, MAXIMUM_REPLICAS],
    ["one-time keys", oneTimeKeys, 0, MAXIMUM_ONE_TIME_KEYS],
    ["seconds of validity", validSeconds, 1, MAXIMUM_VALID_SECONDS],
    ["seconds of retention", order.retainSeconds ?? 0, 0, MAXIMUM_RETAIN_SECONDS],
  ]);
}

/**
 * Returns the interrupted run of a version if it has the same settings and all its holders respond; otherwise its
 * shards are created again. A run whose map may have been sent is always returned: that transaction can still be mined,
 * and new shards would not match it.
 */
async function resumable(path: string, order: ShardSettings): Promise<Run | undefined> {
  const run = await readRun(path);
  if (run === undefined || run.validFrom !== 0) return run;
  if (!hasSettings(run, order)) return undefined;
  const holders = decodeHolders(fromHex0x(run.holders));
  return (await reachableHolders(holders)).length === holders.length ? run : undefined;
}

function hasSettings(run: Run, settings: ShardSettings): boolean {
  const { retainSeconds = run.retainSeconds, ...order } = settings;
  return isDeepStrictEqual(run, { ...run, ...order, ...choiceOf(settings) }) && retainSeconds === run.retainSeconds;
}

async function newRun({ ledger }: Generator, order: ShardSettings, version: number): Promise<Run> {
  const devices = await devicesOf(ledger, order.fleetId);
  const registered = await registeredHolders(ledger, order.fleetId);
  const holders = await reachableHolders(registered);
  if (holders.length < order.replicas) {
    const found = `${holders.length} of ${registered.length} registered holders respond`;
    throw new SwarmkeepError(`${found}, but each shard needs ${order.replicas}`, {
      kind: "usage",
      code: "too-few-holders",
      advice: "Choose fewer replicas, or wait for more validators.",
      details: { holders: holders.length, registered: registered.length, replicas: order.replicas },
    });
  }
  const begun = { subject: 0, version, validFrom: 0, root: "", generated: 0, placed: 0, isOnLedger: false };
  const { retainSeconds = DEFAULT_RETAIN_SECONDS } = order;
  return { ...order, ...begun, ...choiceOf(order), retainSeconds, holders: toHex0x(encodeHolders(holders)), devices };
}

interface Work {
  readonly generator: Generator;
  readonly path: string;
  readonly entries: EntryFile;
  readonly holders: OpenHolders;
}

export function deviceAt(run: Run, position: number): number {
  let rest = position;
  for (const [first, count] of run.devices) {
    if (rest < count) return first + rest;
    rest -= count;
  }
  throw new RangeError(`the map has no position ${position}`);
}

export function countOf(run: Run): number {
  return run.devices.reduce((sum, [, count]) => sum + count, 0);
}

async function generateAll(
  { generator, path, entries, holders, chain, key }: Work & { readonly chain: Uint8Array; readonly key: FleetKey },
  begun: Run,
): Promise<Run> {
  const { ledger, source, onProgress } = generator;
  const { version, scheme, threshold, shards, oneTimeKeys, oneTimeType, retainSeconds } = begun;
  const sharing = { scheme, threshold, shards };
  const retained = secretOf(key, version);
  const oneTime = { count: oneTimeKeys, type: oneTimeType };
  const total = countOf(begun);
  const recipient = await fleetRecipients(generator, begun.fleetId);
  const master = await signingMaster(source);
  const began = performance.now();
  let slow: SlowPace | undefined;
  let run = begun;
  while (run.generated < total) {
    const size = Math.min(CHUNK, total - run.generated);
    const made: GeneratedDevice[] = [];
    const rows: ShardRow[] = [];
    for (let i = 0; i < size; i++) {
      const context = { meshId: ledger.mesh.meshId, device: deviceAt(run, run.generated + i), version };
      const opening = openingKey(key.key, retained, context.device);
      const retention = retainSeconds === undefined ? undefined : { seconds: retainSeconds, openingKey: opening };
      const one = await generateDevice(context, { source, chain, sharing, oneTime, retention });
      wipe(opening);
      if (one.opening !== undefined) rows.push({ ...one.opening, device: one.device });
      made.push(one);
      rows.push(...one.shards.map(({ id, bytes }) => ({ id, device: one.device, bytes })));
      rows.push(...(await rootRows(master, recipient(context.device), context)));
    }
    await holders.deliver(run, run.replicas, rows);
    await entries.append(made.map(({ entry }) => entry));
    run = await saveRun(path, { ...run, generated: run.generated + size });
    onProgress?.(run.generated, total, "shards");
    if (slow !== undefined) continue;
    slow = slowPace(run, total, (1_000 * (run.generated - begun.generated)) / (performance.now() - began));
    if (slow !== undefined) generator.onSlowPace?.(slow);
  }
  return run;
}

/** Delivers each device's entry, with its Merkle path, to the holders that the entry's id selects. */
async function placeAll({ generator, path, entries, holders }: Work, begun: Run): Promise<Run> {
  const { ledger, source, onProgress } = generator;
  const total = countOf(begun);
  const leaves = new Uint8Array(32 * total);
  for (let at = 0; at < total; at += CHUNK) {
    for (const [i, entry] of (await entries.read(at, Math.min(CHUNK, total - at))).entries()) {
      leaves.set(entryLeaf(entry), 32 * (at + i));
    }
  }
  const tree = new EntryTree(leaves);
  let run = await saveRun(path, { ...begun, root: toHex0x(tree.root()) });
  while (run.placed < total) {
    const chunk = await entries.read(run.placed, Math.min(CHUNK, total - run.placed));
    const rows = [];
    for (const [i, entry] of chunk.entries()) {
      const position = run.placed + i;
      const device = deviceAt(run, position);
      const id = await entryIdOf(source, ledger.mesh.meshId, device, run.version);
      rows.push({
        id,
        device,
        bytes: encodePlacedEntry({ entry, position, count: total, path: tree.path(position) }),
      });
    }
    await holders.deliver(run, run.replicas, rows);
    run = await saveRun(path, { ...run, placed: run.placed + chunk.length });
    onProgress?.(run.placed, total, "entries");
  }
  return run;
}

/** Returns the id of a device's entry at the holders. */
export async function entryIdOf(
  source: KeySource,
  meshId: Uint8Array,
  device: number,
  version: number,
): Promise<Uint8Array> {
  const root = await deviceRoot(source, meshId, device);
  const keys = deviceShardKeys(root);
  try {
    return shardId(keys.naming, version, ENTRY_INDEX);
  } finally {
    keys.wipe();
    wipe(root);
  }
}

async function putOnLedger({ ledger, sender }: RegistrarOnLedger, run: Run): Promise<void> {
  assertNotMoving(ledger);
  const { root, version, scheme, threshold, shards, replicas, validFrom, validSeconds, graceSeconds } = run;
  const validUntil = validFrom + validSeconds;
  const rotationSeconds = Math.max(1, Math.floor(validSeconds * ROTATE_AT));
  const times = { validFrom, validUntil, graceSeconds, rotationSeconds };
  const map = { version, scheme, threshold, shards, replicas, ...times, root };
  const data = ledger.contracts.shards.interface.encodeFunctionData("rotate", [run.fleetId, map, run.holders]);
  await sender.send({ to: ledger.addresses.shards, data, action: "rotate the fleet's shards" });
}
