/**
 * The registrar's secrets for opening sealed data (docs/protocol/shards.md, section 10), in its folder `shards`:
 *
 * ```
 * retained-FLEET.sealed        the chain, and the secret and end of each retained version
 * envelopes-FLEET-VERSION.bin  each device's wrapped message keys, if the version's data lacks them
 * FLEET-0-VERSION/envelopes.bin  the same for other versions, to open data without a label while their entries are kept
 * ```
 */
import { existsSync } from "node:fs";
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { readIfPresent, replaceErasing, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import type { Sealer } from "../../../base/runtime/sealed-file.js";
import { u64, wipe } from "../../../base/runtime/kdf.js";
import { type KeySource, keyStream } from "../../keys/derivation.js";
import { messageKeys } from "../../keys/deterministic-aead.js";
import { decodeEntry } from "../../keys/entry.js";
import {
  type FleetKey,
  MAXIMUM_KEY_BYTES,
  ROW_LENGTH,
  type Retained,
  type RetainedVersion,
  decodeRetained,
  encodeRetained,
  newChain,
  openingKey,
  stepChain,
  MAXIMUM_CHAIN_STEPS,
} from "../../keys/fleet-key.js";
import { DEFAULT_RETAIN_SECONDS, MAXIMUM_RETAIN_SECONDS, retainedUntil } from "../../keys/retention.js";
import { wrapKeys } from "../../keys/envelope.js";
import { joinPieces, splitStream, streamLength } from "../../keys/splitting.js";
import { adoptedVersion, recomputedChain, writeMissingRows } from "./no-opening-keys.js";
import { fleetKeyOf, isOfFormerMaster } from "./carried-key.js";
import { type Run, eraseChain, keptRuns, readEntries, removeRun, runFolder, storedChain } from "./shard-folder.js";
import { settingsOfRun } from "./shard-settings.js";

const NO_ROWS = new Uint8Array();

export interface RetentionAccess {
  readonly sealer: Sealer;
  /** The registrar's folder `shards`. */
  readonly folder: string;
  readonly source: KeySource;
  readonly meshId: Uint8Array;
}

/** The key that decrypts a fleet's sealed data, and the versions whose entries are still in the folder. */
export interface Retention {
  readonly key: FleetKey;
  readonly runs: readonly Run[];
}

const retainedPath = (folder: string, fleetId: number): string => join(folder, `retained-${fleetId}.sealed`);
const purposeOf = (fleetId: number): string => `retained versions of fleet ${fleetId}`;
const rowsPath = (folder: string, fleetId: number, version: number): string =>
  join(folder, `envelopes-${fleetId}-${version}.bin`);
const runRowsPath = (folder: string, run: Run): string => join(runFolder(folder, run), "envelopes.bin");
/** Returns the scheduled end of a version's grace period. */
export const endOf = (run: Run): number => run.validFrom + run.validSeconds + run.graceSeconds;

/** Returns the fleets of which the folder has a version. */
export async function fleetsIn(folder: string): Promise<readonly number[]> {
  const names = await readdir(folder);
  const fleets = names.flatMap((name) => /^(?:retained-(\d+)\.sealed|(\d+)-0-\d+)$/.exec(name)?.slice(1) ?? []);
  return [...new Set(fleets.filter((fleet) => fleet !== undefined).map(Number))];
}

/**
 * Reads the key that decrypts a fleet's sealed data. Versions that are in the folder but not in the key file are added
 * in memory: those without opening keys, and those newer than a file restored from a backup. The caller must erase the
 * key.
 * @param now seconds since 1970
 * @param newest given before a replacement of the chain: the ledger's newest version if the folder may lack it, or 0
 * @returns also whether the key file has all versions
 * @throws SwarmkeepError `sealed-file-damaged`
 */
export async function readRetention(
  access: RetentionAccess,
  fleetId: number,
  now: number,
  newest?: number,
): Promise<Retention & { readonly isStored: boolean }> {
  const { sealer, folder } = access;
  const runs = (await keptRuns(folder, fleetId)).filter((run) => run.subject === 0 && run.isOnLedger);
  const next = Math.max(runs.at(-1)?.version ?? 0, newest ?? 0) + 1;
  const stored = (await readStored(sealer, folder, fleetId)) ?? { next, chain: newChain(), versions: [] };
  // The settings of versions that a restored folder has missed are unknown. They get the longest known retention and at
  // least 90 days, which counts only once somebody confirms it (unchosen-ends.ts).
  const known = runs.map((run) => settingsOfRun(run).retainSeconds ?? MAXIMUM_RETAIN_SECONDS);
  const longest = Math.max(DEFAULT_RETAIN_SECONDS, ...known);
  const until = retainedUntil(Math.max(now, ...runs.map(endOf)), longest);
  // A larger gap ends the chain. That is left to `beginVersion`, which warns, or to a replacement of the chain.
  const retained = newest === undefined && isOutOfReach(stored, next) ? stored : advanced(stored, next, until);
  const versions = new Map(retained.versions.map((one) => [one.version, one]));
  for (const run of runs) {
    const { version, retainSeconds } = run;
    const own = versions.get(version);
    const kept =
      retainSeconds === undefined
        ? adoptedVersion(own, endOf(run), now)
        : own && { until: retainedUntil(endOf(run), retainSeconds), secret: own.secret };
    // Skip a version whose secret existed only in another copy of the folder, and cannot be recovered.
    if (kept !== undefined) versions.set(version, { version, ...kept, envelopes: NO_ROWS });
  }
  const sorted = [...versions.values()].sort((a, b) => a.version - b.version);
  const key = { ...retained, versions: sorted, fleetId, key: (await fleetKeyOf(access, fleetId)).key };
  return { key, runs, isStored: sorted.length === stored.versions.length };
}

async function readStored(sealer: Sealer, folder: string, fleetId: number): Promise<Retained | undefined> {
  const path = retainedPath(folder, fleetId);
  const content = await readIfPresent(path, MAXIMUM_KEY_BYTES);
  if (content === undefined) return undefined;
  const encoded = sealer.unseal(purposeOf(fleetId), content, path);
  try {
    return decodeRetained(encoded);
  } finally {
    wipe(encoded);
  }
}

function isOutOfReach(retained: Retained, next: number): boolean {
  return next - retained.next > MAXIMUM_CHAIN_STEPS;
}

/**
 * Advances the hash chain that yields each version's secret up to version `next`, and retains the secrets of the
 * versions that it passes. After `MAXIMUM_CHAIN_STEPS` of them, it skips the others and starts a fresh chain.
 */
function advanced<T extends Retained>(retained: T, next: number, until: number): T {
  const versions = [...retained.versions];
  let { chain } = retained;
  const known = new Set(versions.map(({ version }) => version));
  for (let version = retained.next; version < Math.min(next, retained.next + MAXIMUM_CHAIN_STEPS); version++) {
    const step = stepChain(chain);
    if (!known.has(version)) versions.push({ version, until, secret: step.secret, envelopes: NO_ROWS });
    wipe(chain);
    chain = step.chain;
  }
  if (isOutOfReach(retained, next)) {
    wipe(chain);
    chain = newChain();
  }
  return { ...retained, next: Math.max(next, retained.next), chain, versions };
}

/**
 * Stores a fleet's key, and the wrapped per-device keys ("rows") that it needs after the entries are removed. The
 * caller must hold the fleet's lock.
 */
export async function saveRetention(access: RetentionAccess, { key, runs }: Retention): Promise<void> {
  const { sealer, folder } = access;
  const stored = await readStored(sealer, folder, key.fleetId);
  // Write the rows before the key file, so that every version in that file has its rows. After a crash in between, they
  // are rewritten.
  await writeMissingRows(runs, stored, {
    pathOf: (run) => rowsPath(folder, key.fleetId, run.version),
    compute: (run) => rowsOf(access, key, run),
  });
  const encoded = encodeRetained(key);
  try {
    await replaceErasing(retainedPath(folder, key.fleetId), sealer.seal(purposeOf(key.fleetId), encoded));
  } finally {
    wipe(encoded);
  }
}

/**
 * Returns the key with each version's wrapped per-device keys, read from disk or, for `runs`, computed from the
 * entries.
 * @param only computes the rows of this device only
 */
export async function withRows(
  access: RetentionAccess,
  key: FleetKey,
  runs: readonly Run[],
  only?: number,
): Promise<FleetKey> {
  const versions: RetainedVersion[] = [];
  for (const retained of key.versions) {
    const run = runs.find(({ version }) => version === retained.version);
    const envelopes =
      run === undefined
        ? await readIfPresent(rowsPath(access.folder, key.fleetId, retained.version), MAXIMUM_KEY_BYTES)
        : await rowsOf(access, key, run, only);
    versions.push({ ...retained, envelopes: envelopes ?? NO_ROWS });
  }
  return { ...key, versions };
}

/**
 * Rebuilds each device's seed from the master and the salt in its entry, and keeps only the keys that encrypt its
 * sealed data. Once the chain is erased, returns the rows that were stored for all devices.
 */
async function rowsOf(access: RetentionAccess, key: FleetKey, run: Run, only?: number): Promise<Uint8Array> {
  const { folder, source, meshId } = access;
  const { version } = run;
  const retained = secretOf(key, version);
  if (run.retainSeconds === undefined && (await isOfFormerMaster(access, run)))
    return (await readIfPresent(rowsPath(folder, run.fleetId, version), MAXIMUM_KEY_BYTES)) ?? NO_ROWS;
  const chain = await chainOf(access, run);
  if (chain === undefined)
    return (await readIfPresent(runRowsPath(folder, run), run.generated * ROW_LENGTH)) ?? NO_ROWS;
  const rows = Buffer.alloc((only === undefined ? run.generated : 1) * ROW_LENGTH);
  let length = 0;
  for await (const encoded of readEntries(runFolder(folder, run), run)) {
    const { device, salt, sharing } = decodeEntry(encoded);
    if (device !== (only ?? device)) continue;
    const context = { meshId, device, version };
    const stream = await keyStream(source, context, chain, salt, streamLength(sharing));
    const pieces = await splitStream(stream, sharing);
    const seed = await joinPieces(new Map(pieces.entries()), sharing, context);
    const [keys, opening] = [messageKeys(seed), openingKey(key.key, retained, device)];
    rows.set(Buffer.concat([u64(device), wrapKeys(opening, keys)]), length);
    length += ROW_LENGTH;
    keys.wipe();
    wipe(stream, seed, opening, ...pieces);
  }
  wipe(chain);
  return rows.subarray(0, length);
}

/** Returns a version's ratchet state, or undefined if it is erased. */
async function chainOf({ sealer, folder, source, meshId }: RetentionAccess, run: Run): Promise<Uint8Array | undefined> {
  const stored = await storedChain(sealer, folder, run);
  if (stored.version === run.version && stored.chain.length > 0) return stored.chain;
  wipe(stored.chain);
  return recomputedChain(source, meshId, run);
}

/**
 * Erases the chain of a version whose shards are all delivered, or that of an earlier version. The master can then no
 * longer derive its seeds. Data without a label needs them, so the version's rows are stored first.
 */
export async function retireChain(access: RetentionAccess, key: FleetKey, run: Run): Promise<void> {
  const { sealer, folder } = access;
  const { version, chain } = await storedChain(sealer, folder, run);
  wipe(chain);
  // Without opening keys, the chain follows from the master alone.
  if (version === 0 || version > run.version || chain.length === 0 || run.retainSeconds === undefined) return;
  const path = runRowsPath(folder, run);
  // A finished run that is submitted again has drawn a chain that none of its shards use.
  if (version === run.version && key.versions.some((one) => one.version === version) && !existsSync(path))
    await writeAtomically(path, await rowsOf(access, key, run));
  await eraseChain(sealer, folder, { ...run, version });
}

/** Removes the rows in a version's folder. */
export async function removeRows(folder: string, run: Run): Promise<void> {
  await rm(runRowsPath(folder, run), { force: true });
}

export function secretOf({ versions }: Retained, version: number): RetainedVersion {
  const found = versions.find((one) => one.version === version);
  if (found === undefined) throw new RangeError(`version ${version} has no secret`);
  return found;
}

/**
 * Stores the secret of a version that is about to be generated, before any device depends on it.
 * @param onFreshChain called if keys that were delegated before will not open this version or later ones
 * @returns the key, which the caller erases
 */
export async function beginVersion(
  access: RetentionAccess,
  run: Run,
  now: number,
  onFreshChain: () => void = () => undefined,
): Promise<FleetKey> {
  const { fleetId, version, validSeconds, graceSeconds, retainSeconds } = run;
  const retention = await readRetention(access, fleetId, now);
  if (isOutOfReach(retention.key, version)) onFreshChain();
  const end = now + validSeconds + graceSeconds;
  const until = retainedUntil(end, retainSeconds);
  const reached = advanced(
    retention.key,
    version,
    retainedUntil(end, Math.max(retainSeconds ?? 0, DEFAULT_RETAIN_SECONDS)),
  );
  const moved = advanced(reached, version + 1, until);
  // Always set the expiry: an interrupted attempt may have stored this version with another retention.
  const key = { ...moved, versions: moved.versions.map((one) => (one.version === version ? { ...one, until } : one)) };
  await saveRetention(access, { ...retention, key });
  return key;
}

/**
 * Erases versions with their entries and rows. The secrets go last, so that an interrupted erasure is repeated.
 * @param newest keeps its entries and settings, which the next version continues, unless they give its keys
 */
export async function eraseVersions(
  access: RetentionAccess,
  key: FleetKey,
  erased: readonly number[],
  newest?: Run,
): Promise<void> {
  if (erased.length === 0) return;
  const { fleetId } = key;
  for (const version of erased) {
    if (version === newest?.version && newest.retainSeconds !== undefined) await removeRows(access.folder, newest);
    else await removeRun(access.folder, { fleetId, subject: 0, version });
    await rm(rowsPath(access.folder, fleetId, version), { force: true });
  }
  const versions = key.versions.filter(({ version }) => !erased.includes(version));
  await saveRetention(access, { key: { ...key, versions }, runs: [] });
}

export function noVersion(fleetId: number): SwarmkeepError {
  return new SwarmkeepError(`this data folder has no version of the shards of fleet ${fleetId}`, {
    kind: "usage",
    code: "no-shard-version",
    advice: `For a fleet without shards, run \`swarmkeep shards generate --fleet ${fleetId} --owner KEY\`; the owner's key then opens its data. Only versions of --no-joint from this data folder have holders and delegated keys.`,
    details: { fleetId },
  });
}
