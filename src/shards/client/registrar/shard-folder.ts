/**
 * Files of the shard generator in the registrar's folder, beside the master (shard-master.ts):
 *
 * ```
 * shards/chain-FLEET-SUBJECT.sealed      newest version and chain of the ratchet
 * shards/FLEET-SUBJECT-VERSION/run.json  parameters and progress of a version
 * shards/FLEET-SUBJECT-VERSION/devices.bin  a record for each device
 * ```
 *
 * All records of a version have the same length, so that each can be read alone:
 * u32 length | entry | zeros up to the record's length.
 */
import { randomBytes } from "node:crypto";
import { type FileHandle, open, readdir, rm, truncate } from "node:fs/promises";
import { join } from "node:path";

import { makeFolder, readIfPresent, replaceErasing, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError, fileError } from "../../../base/runtime/errors.js";
import type { Sealer } from "../../../base/runtime/sealed-file.js";
import { collectionName, mapOfCollection, type MapName } from "../../core/messages.js";
import { hmac, u64, wipe } from "../../../base/runtime/kdf.js";
import { KEY_LENGTH, type KeySource, nextChain } from "../../keys/derivation.js";
import type { Scheme } from "../../keys/splitting.js";
import { KEY_TYPE, type KeyType } from "../../../base/statements/cose.js";

const CHAIN_PURPOSE = "shard chain";
const RUN_FILE = "run.json";
const ENTRIES_FILE = "devices.bin";
const READ_AT_ONCE = 1_024;

const chainPath = (folder: string, { fleetId, subject }: MapName): string =>
  join(folder, `chain-${fleetId}-${subject}.sealed`);

/** Returns the newest chain of a map, which the caller erases; that of version 0 before the first. */
export async function storedChain(
  sealer: Sealer,
  folder: string,
  name: MapName,
): Promise<{ readonly version: number; readonly chain: Uint8Array }> {
  const stored = await sealer.readIfPresent(chainPath(folder, name), CHAIN_PURPOSE);
  if (stored === undefined) return { version: 0, chain: new Uint8Array(KEY_LENGTH) };
  const found = { version: Number(Buffer.from(stored.subarray(0, 8)).readBigUInt64BE()), chain: stored.slice(8) };
  wipe(stored);
  return found;
}

/**
 * Returns the chain of a version: advances the ratchet and overwrites its previous state. The caller must erase it.
 * @throws SwarmkeepError `chain-moved` if the version's chain was already overwritten
 */
export async function chainFor(
  sealer: Sealer,
  folder: string,
  source: KeySource,
  meshId: Uint8Array,
  name: MapName,
): Promise<Uint8Array> {
  const wanted = name.version;
  const { version, chain: previous } = await storedChain(sealer, folder, name);
  if (version === wanted) return previous;
  // Without random bytes the master alone would give every chain again, and with a salt the keys of past versions.
  const mixed = hmac(previous, randomBytes(KEY_LENGTH));
  wipe(previous);
  if (version > wanted) {
    throw new SwarmkeepError(
      `the ratchet has advanced to version ${version}, so version ${wanted} cannot be generated again`,
      {
        kind: "refused",
        code: "chain-moved",
        advice: "Generate the next version.",
        details: { version, wanted },
      },
    );
  }
  const chain = await nextChain(source, meshId, wanted, mixed);
  const content = Buffer.concat([u64(wanted), chain]);
  await replaceErasing(chainPath(folder, name), sealer.seal(CHAIN_PURPOSE, content));
  wipe(content, mixed);
  return chain;
}

/** Parameters of a version. */
export interface ShardOrder {
  readonly fleetId: number;
  readonly scheme: Scheme;
  readonly threshold: number;
  readonly shards: number;
  readonly replicas: number;
  readonly oneTimeKeys: number;
  readonly oneTimeType: KeyType;
  readonly validSeconds: number;
  readonly graceSeconds: number;
  /**
   * Time after the version's end for which its sealed data opens. Missing in an order for the default, and in a run that
   * was generated without opening keys.
   */
  readonly retainSeconds?: number | undefined;
}

/** A version in progress or completed. */
export interface Run extends MapName, ShardOrder {
  /** Seconds since 1970, fixed before the map is sent to the ledger; 0 until then. */
  readonly validFrom: number;
  /** Root of the map, in hexadecimal digits; empty until all entries are created. */
  readonly root: string;
  /** The list of holders as submitted to the ledger, CBOR in hexadecimal digits. */
  readonly holders: string;
  /** Devices as [first, count], in order of position. */
  readonly devices: readonly (readonly [number, number])[];
  /** Number of devices whose shards were delivered; then, whose entries were. */
  readonly generated: number;
  readonly placed: number;
  readonly isOnLedger: boolean;
}

export function runFolder(folder: string, name: MapName): string {
  return join(folder, collectionName(name));
}

/** @throws SwarmkeepError `folder-damaged` */
export async function readRun(path: string): Promise<Run | undefined> {
  const content = await readIfPresent(join(path, RUN_FILE), 1 << 20);
  if (content === undefined) return undefined;
  let run: Run | undefined;
  try {
    run = JSON.parse(Buffer.from(content).toString("utf8")) as Run;
  } catch {
    // Reported below.
  }
  if (run !== undefined && isRun(run)) return run;
  throw new SwarmkeepError(`${join(path, RUN_FILE)} has invalid content`, {
    kind: "environment",
    code: "folder-damaged",
    advice: "Restore it from a backup, or remove its folder and generate the next version.",
    details: { path },
  });
}

function isRun(run: Run): boolean {
  if (typeof run !== "object" || run === null || !Array.isArray(run.devices)) return false;
  const { fleetId, subject, version, threshold, shards, replicas, oneTimeKeys, validSeconds, graceSeconds } = run;
  const numbers = [fleetId, subject, version, threshold, shards, replicas, oneTimeKeys, validSeconds, graceSeconds];
  return (
    [...numbers, run.validFrom, run.generated, run.placed, run.retainSeconds ?? 0, ...run.devices.flat()].every(
      isCount,
    ) &&
    (run.scheme === 1 || run.scheme === 2) &&
    (run.oneTimeType === KEY_TYPE.ed25519 || run.oneTimeType === KEY_TYPE.p256) &&
    typeof run.isOnLedger === "boolean" &&
    /^(0x[0-9a-f]{64})?$/.test(run.root) &&
    /^0x([0-9a-f]{2})+$/.test(run.holders)
  );
}

function isCount(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

export async function saveRun(path: string, run: Run): Promise<Run> {
  await writeAtomically(join(path, RUN_FILE), `${JSON.stringify(run)}\n`);
  return run;
}

/** Returns the stored versions of one fleet, or of all. */
export async function keptRuns(folder: string, fleetId?: number): Promise<readonly Run[]> {
  const names = await readdir(folder).catch(() => [] as string[]);
  const isWanted = (map: MapName | undefined): boolean => map !== undefined && map.fleetId === (fleetId ?? map.fleetId);
  const runs = await Promise.all(
    names.filter((name) => isWanted(mapOfCollection(name))).map((name) => readRun(join(folder, name))),
  );
  return runs.filter((run) => run !== undefined).sort((a, b) => a.fleetId - b.fleetId || a.version - b.version);
}

/** Deletes a version. */
export async function removeRun(folder: string, name: MapName): Promise<void> {
  await rm(runFolder(folder, name), { recursive: true, force: true });
}

/** Entries of a version, by position. */
export interface EntryFile {
  append(entries: readonly Uint8Array[]): Promise<void>;
  read(position: number, count: number): Promise<Uint8Array[]>;
  close(): Promise<void>;
}

/** Returns the length of the longest entry for this number of shards, including its length field. */
export function recordLength(shards: number): number {
  return 4 + 128 + 64 * shards;
}

/** Opens the entries of a version, truncated to those that were delivered. */
export async function openEntryFile(
  path: string,
  { shards, generated }: Pick<Run, "shards" | "generated">,
): Promise<EntryFile> {
  await makeFolder(path);
  const file: FileHandle = await open(join(path, ENTRIES_FILE), "a+", 0o600);
  const length = recordLength(shards);
  // By its path: Windows does not truncate through a handle that appends.
  await truncate(join(path, ENTRIES_FILE), generated * length);
  return {
    async append(entries) {
      const records = entries.map((entry) => {
        const record = Buffer.alloc(length);
        record.writeUInt32BE(entry.length);
        record.set(entry, 4);
        return record;
      });
      await file.appendFile(Buffer.concat(records));
      await file.datasync();
    },
    read: (position, count) => readRecords(file, length, position, count),
    close: () => file.close(),
  };
}

/** Returns all entries of a complete version, and changes no file. @throws SwarmkeepError those of files */
export async function* readEntries(path: string, { shards, generated }: Run): AsyncGenerator<Uint8Array> {
  const name = join(path, ENTRIES_FILE);
  const file = await open(name, "r").catch((error: unknown) => {
    throw fileError(name, error);
  });
  try {
    for (let at = 0; at < generated; at += READ_AT_ONCE) {
      yield* await readRecords(file, recordLength(shards), at, Math.min(READ_AT_ONCE, generated - at));
    }
  } finally {
    await file.close();
  }
}

async function readRecords(file: FileHandle, length: number, position: number, count: number): Promise<Uint8Array[]> {
  const records = Buffer.alloc(count * length);
  const { bytesRead } = await file.read(records, 0, records.length, position * length);
  return Array.from({ length: Math.floor(bytesRead / length) }, (_, i) => {
    const record = records.subarray(i * length, (i + 1) * length);
    return Uint8Array.from(record.subarray(4, 4 + record.readUInt32BE()));
  });
}
