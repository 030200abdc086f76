/**
 * Reconciles the registrar's folder with the newest shard version on the ledger. A folder restored from a backup may
 * lack that version, or contain a different attempt at it. The settings are then read from the ledger, and the entries
 * are fetched from the holders and verified against the map's root.
 */
import { keccak256 } from "ethers";

import { fromHex0x } from "../../../base/encoding/hex.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { decodeHolders } from "../../core/shard-map.js";
import { LedgerError } from "../../../ledger/errors.js";
import { type MapName, MAXIMUM_IDS } from "../../core/messages.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { type PlacedEntry, type ShardEntry, checkEntry, decodeEntry, decodePlacedEntry } from "../../keys/entry.js";
import { holdersOf } from "../../keys/placement.js";
import { DEFAULT_RETAIN_SECONDS, retentionOf } from "../../keys/retention.js";
import type { Scheme } from "../../keys/splitting.js";
import { newestVersion } from "./newest-version.js";
import { isOfMaster } from "./restored-key.js";
import {
  type Run,
  type ShardSettings,
  keptRuns,
  openEntryFile,
  readEntries,
  readRun,
  removeRun,
  runFolder,
  saveRun,
} from "./shard-folder.js";
import { openHolders } from "./shard-holders.js";
import { type Wanted, goodCopies } from "./shard-keeping.js";
import { type Generator, countOf, deviceAt, entryIdOf } from "./shard-runs.js";
import { FIRST_SETTINGS, choiceOf, settingsOfRun } from "./shard-settings.js";
import { readMeshState } from "../../../committee/client/mesh-state.js";

/** Entries that are fetched over one set of connections. */
const AT_ONCE = 16 * MAXIMUM_IDS;

export interface VersionInForce {
  readonly version: number;
  /** The settings that the next version inherits, unaffected by a later shortening of this one's validity. */
  readonly order: ShardSettings;
  /** Number of devices in the version. */
  readonly devices: number;
  /**
   * The version's generation state in the folder; undefined if neither the folder nor the holders have all its entries.
   */
  readonly run: Run | undefined;
  /** Whether this call has read the entries from the holders. */
  readonly isRecovered: boolean;
  /** The version's retention in seconds, if it exceeds that of `order` because no holder has confirmed it. */
  readonly unconfirmedSeconds: number | undefined;
}

/** Whether a fleet has no version yet, and this folder has not begun one in the registrar's way. */
export async function isWithoutShards({ ledger, folder }: Generator, fleetId: number): Promise<boolean> {
  return (await newestVersion(ledger, fleetId)) === 0 && (await keptRuns(folder, fleetId)).length === 0;
}

/**
 * Returns a fleet's newest version, if any, after updating the folder to match it. The caller must hold the fleet's
 * lock.
 */
export async function versionInForce(generator: Generator, fleetId: number): Promise<VersionInForce | undefined> {
  const { ledger, folder } = generator;
  const version = await newestVersion(ledger, fleetId);
  if (version === 0) return undefined;
  const name = { fleetId, subject: 0, version };
  const path = runFolder(folder, name);
  const found = (run: Run, isRecovered = false): VersionInForce => ({
    version,
    order: settingsOfRun(run),
    devices: countOf(run),
    run: run.isOnLedger ? run : undefined,
    isRecovered,
    unconfirmedSeconds: unconfirmedRetention(run),
  });

  const stored = await readRun(path);
  const { terms, holdersHash } = await ledger.contracts.shards.mapOf(fleetId, 0, version);
  const isCurrent = stored?.root === terms.root && keccak256(stored.holders) === holdersHash;
  if (isCurrent && stored.isOnLedger) return found(await confirmed(generator, stored));

  const posted = await postedRun(generator, name);
  if (stored?.root === posted.root && stored.generated === countOf(stored)) {
    // Update the stored run from the ledger: the process stopped before recording its transaction, or holders were
    // replaced after the backup.
    const { holders } = posted;
    const { validFrom } = stored.isOnLedger ? stored : posted;
    return found(await saveRun(path, { ...stored, holders, validFrom, placed: stored.generated, isOnLedger: true }));
  }
  // After a move, a thief can post a used number. Storing its map would give its retention to the real version's key.
  // It counts as having no devices, so that the daemon replaces it.
  const newest = (await keptRuns(folder, fleetId)).findLast((run) => run.isOnLedger);
  if (newest !== undefined && newest.version >= version) return found({ ...newest, devices: [], isOnLedger: false });
  if (stored !== undefined) await removeRun(folder, name);
  return found(await recovered(generator, posted), true);
}

/**
 * Reconstructs a version from the ledger's events. Events omit the one-time key settings, which are taken from the
 * folder's newest version, and the devices, which are assumed to be those registered earlier.
 * @throws LedgerError `bad-answer`
 */
async function postedRun({ ledger, folder }: Generator, name: MapName): Promise<Run> {
  const { fleetId, version } = name;
  const { projection, records } = await readMeshState(ledger, { contracts: ["shards"] });
  const posting = records.postings.get(BigInt(fleetId))?.find(({ terms }) => Number(terms.version) === version);
  if (posting === undefined) {
    const message = `${ledger.endpoint.label} has no event of version ${version} of fleet ${fleetId}`;
    throw new LedgerError("bad-answer", message);
  }
  const { terms, holders, blockNumber } = posting;
  const known = (await keptRuns(folder)).findLast((run) => run.fleetId === fleetId && run.isOnLedger);
  const earlier = (projection.fleets.get(BigInt(fleetId))?.batches ?? []).filter(
    (one) => one.blockNumber <= blockNumber,
  );
  const settings = known === undefined ? FIRST_SETTINGS : settingsOfRun(known);
  return {
    ...settings,
    ...choiceOf(settings),
    fleetId,
    subject: 0,
    version,
    scheme: Number(terms.scheme) as Scheme,
    threshold: Number(terms.threshold),
    shards: Number(terms.shards),
    replicas: Number(terms.replicas),
    validFrom: Number(terms.validFrom),
    validSeconds: Number(terms.validUntil - terms.validFrom),
    graceSeconds: Number(terms.graceSeconds),
    root: terms.root,
    holders,
    devices: earlier.map(({ base, count }) => [Number(base), Number(count)]),
    generated: 0,
    placed: 0,
    isOnLedger: false,
  };
}

/**
 * Stores the holders' entries of a version. If one is missing, the result is incomplete, and `run.json` is not written.
 */
async function recovered(generator: Generator, posted: Run): Promise<Run> {
  let run = posted;
  try {
    const [first] = (await fetchEntries(generator, run, 0, 1)) as [PlacedEntry];
    const entry = decodeEntry(first.entry);
    const [{ oneTime }, retention] = [entry, await fetchedRetention(generator, posted, entry)];
    // A batch that was registered while the version was generated is not in it.
    let before = 0;
    const devices = run.devices.filter(([, count]) => (before += count) <= first.count);
    run = { ...run, oneTimeKeys: oneTime.count, oneTimeType: oneTime.type, ...retention, devices };
    await storeEntries(generator, run);
  } catch (error) {
    // Treat a malformed holder list as unrecoverable. The ledger accepts any bytes there, even from a thief of a
    // previous registrar's key.
    if (error instanceof Refusal || (error instanceof SwarmkeepError && error.code === "shards-lost")) return run;
    throw error;
  }
  const total = countOf(run);
  const whole = { ...run, generated: total, placed: total, isOnLedger: true, isFetched: true };
  return saveRun(runFolder(generator.folder, run), whole);
}

/**
 * Reads a fetched version's retention. Later versions do not inherit one that is shorter than the folder's, since a
 * thief of the group keys or of the registrar's account can have written the version. They inherit a longer one only
 * if the version came from this master, as from another copy of the folder.
 */
async function fetchedRetention(
  generator: Generator,
  posted: Run,
  entry: ShardEntry,
): Promise<Pick<Run, "retainSeconds" | "nextRetainSeconds">> {
  const [own, retainSeconds] = [posted.retainSeconds ?? DEFAULT_RETAIN_SECONDS, retentionOf(entry.salt)];
  const fetched = retainSeconds ?? 0;
  const access = { ...generator, meshId: generator.ledger.mesh.meshId };
  const isInherited = retainSeconds === own || (fetched > own && (await isOfMaster(access, posted, entry)));
  return { retainSeconds, ...(!isInherited && { nextRetainSeconds: own }) };
}

function unconfirmedRetention({ retainSeconds = 0, nextRetainSeconds }: Run): number | undefined {
  return retainSeconds > (nextRetainSeconds ?? Infinity) ? retainSeconds : undefined;
}

/** Asks the holders again about an unconfirmed retention, since they may have been unreachable. */
async function confirmed(generator: Generator, run: Run): Promise<Run> {
  if (unconfirmedRetention(run) === undefined) return run;
  const path = runFolder(generator.folder, run);
  const access = { ...generator, meshId: generator.ledger.mesh.meshId };
  for await (const entry of readEntries(path, run)) {
    if (!(await isOfMaster(access, run, decodeEntry(entry)))) break;
    return saveRun(path, { ...run, nextRetainSeconds: undefined });
  }
  return run;
}

async function storeEntries(generator: Generator, run: Run): Promise<void> {
  const entries = await openEntryFile(runFolder(generator.folder, run), run);
  const total = countOf(run);
  try {
    for (let at = 0; at < total; at += AT_ONCE) {
      const placed = await fetchEntries(generator, run, at, Math.min(AT_ONCE, total - at));
      await entries.append(placed.map(({ entry }) => entry));
      generator.onProgress?.(at + placed.length, total, "entries");
    }
  } finally {
    await entries.close();
  }
}

/**
 * Fetches `count` entries from the holders, starting at position `from`, and verifies them against the map's root.
 * @throws SwarmkeepError `shards-lost`
 */
async function fetchEntries(generator: Generator, run: Run, from: number, count: number): Promise<PlacedEntry[]> {
  const { meshId } = generator.ledger.mesh;
  const holders = openHolders(generator, decodeHolders(fromHex0x(run.holders)));
  try {
    const wanted: Wanted[] = [];
    for (let position = from; position < from + count; position++) {
      const context = { meshId, device: deviceAt(run, position), version: run.version };
      const id = await entryIdOf(generator.source, meshId, context.device, run.version);
      // The map's number of shards sets the length of the stored records.
      const isGood = (shown: Uint8Array): boolean =>
        checkEntry(decodePlacedEntry(shown), fromHex0x(run.root), context).shards.length === run.shards;
      wanted.push({ id, device: context.device, isGood, from: holdersOf(id, holders.list, run.replicas) });
    }
    return (await goodCopies(holders, run, wanted)).map((copy) => decodePlacedEntry(copy));
  } finally {
    holders.close();
  }
}
