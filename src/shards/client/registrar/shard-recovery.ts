/**
 * Compares a generator's folder with the newest version on the ledger. A folder from an old backup lacks that version,
 * or has another attempt under its number: its settings are then read from the ledger, and its entries from the holders,
 * each verified against the map's root.
 */
import { keccak256 } from "ethers";

import { fromHex0x } from "../../../base/encoding/hex.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { decodeHolders } from "../../core/shard-map.js";
import { LedgerError } from "../../../base/ledger/errors.js";
import { type MapName, MAXIMUM_IDS } from "../../core/messages.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { type PlacedEntry, checkEntry, decodeEntry, decodePlacedEntry } from "../../keys/entry.js";
import { holdersOf } from "../../keys/placement.js";
import { retentionOf } from "../../keys/retention.js";
import type { Scheme } from "../../keys/splitting.js";
import {
  type Run,
  type ShardOrder,
  keptRuns,
  openEntryFile,
  readRun,
  removeRun,
  runFolder,
  saveRun,
} from "./shard-folder.js";
import { openHolders } from "./shard-holders.js";
import { type Wanted, goodCopies } from "./shard-keeping.js";
import { type Generator, countOf, deviceAt, entryIdOf } from "./shard-runs.js";
import { FIRST_ORDER, orderOfRun } from "./shard-settings.js";
import { readMeshState } from "../../../committee/client/mesh/mesh-state.js";

/** Entries that are fetched over one set of connections. */
const AT_ONCE = 16 * MAXIMUM_IDS;

export interface VersionInForce {
  readonly version: number;
  /** Its settings when it was created: `shorten` does not change them. */
  readonly order: ShardOrder;
  /** Number of its devices. */
  readonly devices: number;
  /** Undefined if neither the folder nor the holders have all its entries. */
  readonly run: Run | undefined;
  /** Whether this call has read the entries from the holders. */
  readonly isRecovered: boolean;
}

/**
 * Returns a fleet's newest version, and brings the folder up to it; undefined before the first. The caller holds the
 * fleet's lock.
 */
export async function versionInForce(generator: Generator, fleetId: number): Promise<VersionInForce | undefined> {
  const { ledger, folder } = generator;
  const version = Number(await ledger.contracts.shards.latestVersion(fleetId, 0));
  if (version === 0) return undefined;
  const name = { fleetId, subject: 0, version };
  const path = runFolder(folder, name);
  const found = (run: Run, isRecovered = false): VersionInForce => ({
    version,
    order: orderOfRun(run),
    devices: countOf(run),
    run: run.isOnLedger ? run : undefined,
    isRecovered,
  });

  const stored = await readRun(path);
  const { terms, holdersHash } = await ledger.contracts.shards.mapOf(fleetId, 0, version);
  const isCurrent = stored?.root === terms.root && keccak256(stored.holders) === holdersHash;
  if (isCurrent && stored.isOnLedger) return found(stored);

  const posted = await postedRun(generator, name);
  if (stored?.root === posted.root && stored.generated === countOf(stored)) {
    // The process ended before it recorded its transaction, or holders were replaced after the backup.
    const { holders, validFrom } = posted;
    return found(await saveRun(path, { ...stored, holders, validFrom, placed: stored.generated, isOnLedger: true }));
  }
  if (stored !== undefined) await removeRun(folder, name);
  return found(await recovered(generator, posted), true);
}

/**
 * Returns a version as the ledger's events describe it. They lack the one-time keys, which are those of the folder's
 * newest version, and the devices, which are those registered before it.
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
  return {
    ...(known === undefined ? FIRST_ORDER : orderOfRun(known)),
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

/** Stores the holders' entries of a version. If one is missing, the result is incomplete, and `run.json` is not written. */
async function recovered(generator: Generator, posted: Run): Promise<Run> {
  let run = posted;
  try {
    const [first] = (await fetchEntries(generator, run, 0, 1)) as [PlacedEntry];
    const { oneTime, salt } = decodeEntry(first.entry);
    // A batch that was registered while the version was generated is not in it.
    let before = 0;
    const devices = run.devices.filter(([, count]) => (before += count) <= first.count);
    run = { ...run, oneTimeKeys: oneTime.count, oneTimeType: oneTime.type, retainSeconds: retentionOf(salt), devices };
    await storeEntries(generator, run);
  } catch (error) {
    // The ledger accepts any bytes as holders, also from a thief of the previous registrar's key.
    if (error instanceof Refusal || (error instanceof SwarmkeepError && error.code === "shards-lost")) return run;
    throw error;
  }
  const total = countOf(run);
  return saveRun(runFolder(generator.folder, run), { ...run, generated: total, placed: total, isOnLedger: true });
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

/** @throws SwarmkeepError `shards-lost` */
async function fetchEntries(generator: Generator, run: Run, from: number, count: number): Promise<PlacedEntry[]> {
  const { meshId } = generator.ledger.mesh;
  const holders = openHolders(generator, decodeHolders(fromHex0x(run.holders)));
  try {
    const wanted: Wanted[] = [];
    for (let position = from; position < from + count; position++) {
      const context = { meshId, device: deviceAt(run, position), version: run.version };
      const id = await entryIdOf(generator.source, meshId, context.device, run.version);
      const isGood = (shown: Uint8Array): boolean => {
        checkEntry(decodePlacedEntry(shown), fromHex0x(run.root), context);
        return true;
      };
      wanted.push({ id, device: context.device, isGood, from: holdersOf(id, holders.list, run.replicas) });
    }
    return (await goodCopies(holders, run, wanted)).map((copy) => decodePlacedEntry(copy));
  } finally {
    holders.close();
  }
}
