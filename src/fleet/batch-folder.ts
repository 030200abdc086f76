/**
 * A batch of devices as provisioned by the factory: all data for its manifest and the provisioning files of its devices.
 *
 * ```
 * batch.json            common properties of the devices, and the batch's place on the ledger
 * devices.bin           a record for each device, in index order: join method 1, key type 1, public key 33, salt 32
 * inventory.bin         serial numbers, names and other columns, if the batch has them (inventory/inventory-file.ts)
 * former-names.bin      16-byte marks of the devices of a former CA (former-ca/device-names.ts)
 * first-boot-proof.cbor a cache for batches of EST clients (first-boot-proof.ts)
 * psk/<account>.sealed  the channel keys of that validator: 4-byte position | 32-byte key, repeated
 * psk/released-by-<account>, psk/withheld   whether a daemon sends these keys (channel-keys/keyed-batch.ts)
 * join-tokens/          the newest join token of each device, sealed (src/registrar/onboarding/token-store.ts)
 * devices/<position>/   files for the device: provisioning.json, and its generated secret, sealed, until erased
 * ```
 *
 * The folder is created under a temporary name and renamed when it is complete. Devices are identified by their position in the
 * batch: their indexes follow from `base`, which may have to change before the batch is registered.
 */
import { mkdir, open, readdir, rename, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import type { DeviceKey } from "../base/encoding/cose-key.js";
import * as v from "../base/encoding/schema.js";
import { FIRST_BOOT_CLIENTS, type FirstBootClient } from "../ca/core/first-boot.js";
import { ManifestTree, manifestLeaf } from "../ca/core/manifest.js";
import { PRIVATE_FOLDER, makeFolder, readLimited, syncFolder, writeAtomically } from "../base/runtime/atomic-file.js";
import { SwarmkeepError, fileError, systemCode } from "../base/runtime/errors.js";
import { failpoint } from "../base/runtime/failpoint.js";
import { type FolderContent, writeTogether } from "../base/runtime/file-group.js";
import { loadWasmKeccak } from "../base/runtime/wasm-keccak.js";
import { JOIN_METHOD, KEY_TYPE, type KeyType } from "../base/statements/cose.js";
import { isScope } from "../base/statements/scope.js";

const FORMAT = 1;
export const FACTS_FILE = "batch.json";
const FILE = { facts: FACTS_FILE, devices: "devices.bin", deliveries: "devices" } as const;
export const CHANNEL_KEYS_FOLDER = "psk";
/** File with the derivation parameters of the key that seals all deliveries of a batch. */
export const DEVICE_SEAL_FILE = "device-seal.json";
export const MAXIMUM_LASTING_NAMES = 8;
/** The provisioning file that all devices of a batch share, if their agents make their keys at first boot. */
export const FIRST_BOOT_FILE = "first-boot.json";
export const FORMER_MARKS_FILE = "former-names.bin";
export const RECORD_LENGTH = 67;
/** Limit of devices in one batch. A million devices take 67 MB of records and 64 MB of memory for the tree. */
export const MAXIMUM_BATCH = 4_000_000;

/** One device of a batch. */
export interface BatchDevice {
  /** One of the `JOIN_METHOD` bits. */
  readonly joinMethod: number;
  readonly key: DeviceKey;
  /** 32 bytes. */
  readonly salt: Uint8Array;
}

export interface BatchFacts {
  readonly count: number;
  /** Index of the first device, a multiple of 256. */
  readonly base: number;
  readonly manifestRoot: Uint8Array;
  readonly deviceClass: number;
  /** Scope that its devices request. */
  readonly scope: string;
  readonly lifetimeSeconds: number;
  /** Addresses, as `host:port`, that lead to some validator for as long as the mesh exists. */
  readonly lastingNames?: readonly string[];
  /** Set if the devices make their keys at first boot, so that the manifest has none. */
  readonly firstBoot?: FirstBootClient;
  /** Number of devices with RSA or P-384 keys (tls-only-keys.ts), if there are any. */
  readonly tlsOnlyKeys?: number;
  /** Number of devices, from the first, that have a folder with a provisioning file. */
  readonly deliveries: number;
  /** Set if all its keys came from the factory's list, so that they may have factory certificates. */
  readonly hasFactoryKeys?: true;
  /** Set if its list had certificates, with which the devices can enrol by EST. */
  readonly hasCertificates?: true;
  /** Set while it has generated private keys that are erased once their devices have them. Batches before 0.8.0 keep theirs. */
  readonly erasesKeys?: true;
  /** The fleet for which the operation `add` has made the batch. That operation registers or removes it by itself. */
  readonly lineFleet?: number;
  /** The name of the fleet for which the operation `onboard` has made the batch. */
  readonly fleetName?: string;
  /** In a named fleet's first batch: the profile that was chosen for the fleet, as in a profile file. */
  readonly profile?: object;
  /** The newest block when the ledger first refused such a batch. The batch is removed once that block is final. */
  readonly refusedAt?: number;
  /** Identifies the request with an idempotency key that has provisioned the batch. */
  readonly mark?: string;
  /** The index of the device that this batch's only device replaces. */
  readonly replaces?: number;
  /** Set if the successor is other hardware, with its own serial number. */
  readonly isSpare?: true;
  /** The fleet and batch numbers on the ledger; undefined until the batch is registered. */
  readonly registered: { readonly fleetId: number; readonly batch: number } | undefined;
}

export interface BatchFolder {
  readonly path: string;
  readonly facts: BatchFacts;
  file(...names: string[]): string;
  /** Returns the records of all devices, `RECORD_LENGTH` bytes each. */
  records(): Promise<Uint8Array>;
  /** Returns the records of `count` devices from a position. */
  someRecords(from: number, count: number): Promise<Uint8Array>;
  /** Replaces the content of `batch.json`. */
  save(facts: BatchFacts): Promise<BatchFolder>;
}

const RECORDS_AT_ONCE = 65_536;

/** Returns the positions of the devices that have one of `JOIN_METHOD`, ascending. */
export async function positionsJoiningBy(batch: BatchFolder, method: number): Promise<number[]> {
  const positions: number[] = [];
  for (let from = 0; from < batch.facts.count; from += RECORDS_AT_ONCE) {
    const count = Math.min(RECORDS_AT_ONCE, batch.facts.count - from);
    const records = await batch.someRecords(from, count);
    for (let i = 0; i < count; i++) if (records[i * RECORD_LENGTH] === method) positions.push(from + i);
  }
  return positions;
}

export function encodeRecord(device: BatchDevice, into: Uint8Array, position: number): void {
  const at = position * RECORD_LENGTH;
  into[at] = device.joinMethod;
  into[at + 1] = device.key.type;
  into.set(device.key.bytes, at + 2);
  into.set(device.salt, at + 35);
}

/** @throws SwarmkeepError `batch-damaged` */
export function decodeRecord(records: Uint8Array, position: number): BatchDevice {
  const record = records.subarray(position * RECORD_LENGTH, (position + 1) * RECORD_LENGTH);
  const [joinMethod, type] = record;
  const known = Object.values(JOIN_METHOD).some((bit) => bit === joinMethod);
  if (record.length !== RECORD_LENGTH || !known || (type !== KEY_TYPE.ed25519 && type !== KEY_TYPE.p256)) {
    throw damaged(FILE.devices, `the record of device ${position} is invalid`);
  }
  return {
    joinMethod: joinMethod as number,
    key: { type: type as KeyType, bytes: record.slice(2, type === KEY_TYPE.ed25519 ? 34 : 35) },
    salt: record.slice(35),
  };
}

/**
 * Computes the manifest of the records for a batch that begins at index `base`. Takes some ten seconds for a million
 * devices after `loadWasmKeccak`, which opening a batch calls, and a minute without it.
 */
export function manifestOf(
  records: Uint8Array,
  base: number,
  deviceClass: number,
  onProgress?: (share: number) => void,
): ManifestTree {
  const count = records.length / RECORD_LENGTH;
  const leaves = new Uint8Array(32 * count);
  for (let position = 0; position < count; position++) {
    const { key, salt } = decodeRecord(records, position);
    leaves.set(manifestLeaf({ index: base + position, salt, key, deviceClass }), 32 * position);
    if (position % 4_096 === 0) onProgress?.(position / count);
  }
  return new ManifestTree(leaves);
}

/** Suffix of a batch folder's temporary name while it is being written. */
const UNFINISHED = ".unfinished";
const unfinishedPath = (path: string): string => join(dirname(path), `.${basename(path)}${UNFINISHED}`);

/**
 * Creates a complete batch folder from the files that `contents` returns: all are written into a temporary folder and
 * synchronised together, then that is renamed. After a crash, the batch either exists as a whole, or can be created
 * again: nobody has seen its keys.
 * @throws SwarmkeepError `batch-exists`, and file errors
 */
export async function createBatchFolder(
  path: string,
  records: Uint8Array,
  facts: BatchFacts,
  contents: (file: (...names: string[]) => string) => AsyncIterable<FolderContent>,
): Promise<BatchFolder> {
  const unfinished = unfinishedPath(path);
  try {
    await makeFolder(dirname(path));
    if ((await readdir(dirname(path))).includes(basename(path))) throw batchExists(path);
    await rm(unfinished, { recursive: true, force: true });
    await mkdir(unfinished, { mode: PRIVATE_FOLDER });
    await writeTogether(
      (async function* () {
        yield { folder: unfinished, files: [{ name: FILE.devices, content: records }] };
        yield* contents((...names) => join(unfinished, ...names));
      })(),
    );
    await writeAtomically(join(unfinished, FILE.facts), formatFacts(facts));
    failpoint("batch.before-rename");
    await rename(unfinished, path);
    failpoint("batch.after-rename");
    await syncFolder(dirname(path));
  } catch (error) {
    await rm(unfinished, { recursive: true, force: true });
    throw systemCode(error) === "ENOTEMPTY" ? batchExists(path) : fileError(path, error);
  }
  return batchAt(path, facts);
}

/** Removes a batch whose files nobody has seen, and that cannot get on the ledger. A crash leaves all of it or none. */
export async function discardBatch({ path }: BatchFolder): Promise<void> {
  const unfinished = unfinishedPath(path);
  try {
    await rename(path, unfinished);
    await syncFolder(dirname(path));
    await rm(unfinished, { recursive: true });
  } catch (error) {
    throw fileError(path, error);
  }
}

/** Removes batches that killed processes left incomplete in `folder`, which no other process may use. */
export async function removeUnfinishedBatches(folder: string): Promise<void> {
  for (const name of await namesIn(folder)) {
    if (name.startsWith(".") && name.endsWith(UNFINISHED)) await rm(join(folder, name), { recursive: true });
  }
}

/** Returns the names of the complete batches in `folder`, sorted. */
export async function batchNames(folder: string): Promise<string[]> {
  const names: string[] = [];
  for (const name of await namesIn(folder)) {
    if (!name.startsWith(".") && (await namesIn(join(folder, name))).includes(FILE.facts)) names.push(name);
  }
  return names.sort();
}

/** Returns no names for a folder that does not exist. */
export function namesIn(folder: string): Promise<string[]> {
  return readdir(folder).catch((error: unknown) => {
    if (systemCode(error) === "ENOENT" || systemCode(error) === "ENOTDIR") return [];
    throw fileError(folder, error);
  });
}

/** @throws SwarmkeepError `no-batch`, `batch-damaged`, and file errors. */
export async function openBatchFolder(path: string): Promise<BatchFolder> {
  await loadWasmKeccak();
  try {
    return batchAt(path, parseFacts(await readLimited(join(path, FILE.facts), 65_536)));
  } catch (error) {
    if (!(error instanceof SwarmkeepError) || error.code !== "file-missing") throw error;
    throw noBatch(path, error);
  }
}

export function noBatch(path: string, cause?: unknown): SwarmkeepError {
  return new SwarmkeepError(`there is no batch of devices at ${path}`, {
    kind: "usage",
    code: "no-batch",
    advice: "Create the batch with `swarmkeep fleet provision` first, or correct its name.",
    details: { path },
    cause,
  });
}

function batchAt(path: string, facts: BatchFacts): BatchFolder {
  return {
    path,
    facts,
    file: (...names) => join(path, ...names),
    async records() {
      const records = await readLimited(join(path, FILE.devices), MAXIMUM_BATCH * RECORD_LENGTH);
      if (records.length === facts.count * RECORD_LENGTH) return records;
      throw damaged(FILE.devices, `it has ${records.length} bytes, not ${facts.count * RECORD_LENGTH}`);
    },
    async someRecords(from, count) {
      const records = new Uint8Array(count * RECORD_LENGTH);
      try {
        const handle = await open(join(path, FILE.devices), "r");
        const { bytesRead } = await handle
          .read(records, 0, records.length, from * RECORD_LENGTH)
          .finally(() => handle.close());
        if (bytesRead === records.length) return records;
      } catch (error) {
        throw fileError(join(path, FILE.devices), error);
      }
      throw damaged(FILE.devices, `it ends before device ${from + count - 1}`);
    },
    async save(next) {
      await writeAtomically(join(path, FILE.facts), formatFacts(next));
      return batchAt(path, next);
    },
  };
}

/** Folder of one device in a batch. */
export function deliveryPath(position: number): [folder: string, name: string] {
  return [FILE.deliveries, String(position)];
}

/** Returns the positions of the devices that have a folder, in any order. */
export async function deliveredPositions(batch: BatchFolder): Promise<number[]> {
  return (await namesIn(batch.file(FILE.deliveries))).filter((name) => /^(0|[1-9][0-9]*)$/.test(name)).map(Number);
}

/** File of one validator's channel keys. */
export function channelKeysPath(account: string): [folder: string, name: string] {
  return [CHANNEL_KEYS_FOLDER, `${account.toLowerCase()}.sealed`];
}

/** Returns the purpose string to which the encryption of a validator's channel key file is bound. */
export function channelKeysPurpose(account: string): string {
  return `pre-shared channel keys of ${account.toLowerCase()}`;
}

function formatFacts(facts: BatchFacts): string {
  const manifestRoot = bytesToHex(facts.manifestRoot);
  return `${JSON.stringify({ format: FORMAT, ...facts, manifestRoot }, undefined, 2)}\n`;
}

const FACTS = v.looseObject({
  format: v.literal(FORMAT),
  count: v.integer(MAXIMUM_BATCH),
  base: v.integer(2 ** 40),
  manifestRoot: v.bytes(32),
  deviceClass: v.integer(0xff),
  scope: v.text("a scope", isScope),
  lifetimeSeconds: v.integer(0xffff_ffff),
  lastingNames: v.exactOptional(v.list(v.string(), MAXIMUM_LASTING_NAMES)),
  firstBoot: v.exactOptional(v.oneOf(FIRST_BOOT_CLIENTS)),
  tlsOnlyKeys: v.exactOptional(v.integer(MAXIMUM_BATCH)),
  deliveries: v.integer(MAXIMUM_BATCH),
  hasFactoryKeys: v.exactOptional(v.literal(true)),
  hasCertificates: v.exactOptional(v.literal(true)),
  erasesKeys: v.exactOptional(v.literal(true)),
  lineFleet: v.exactOptional(v.count),
  fleetName: v.exactOptional(v.string()),
  profile: v.exactOptional(v.looseObject({})),
  refusedAt: v.exactOptional(v.count),
  mark: v.exactOptional(v.string()),
  replaces: v.exactOptional(v.integer(2 ** 40)),
  isSpare: v.exactOptional(v.literal(true)),
  registered: v.optional(v.object({ fleetId: v.safeInteger, batch: v.safeInteger })),
});

function parseFacts(content: Uint8Array): BatchFacts {
  const { format: _format, ...facts } = v.readJson(
    FACTS,
    content,
    v.quoting((problem) => damaged(FILE.facts, problem)),
  );
  return { ...facts, registered: facts.registered };
}

function batchExists(path: string): SwarmkeepError {
  return new SwarmkeepError(`there is a batch at ${path} already`, {
    kind: "usage",
    code: "batch-exists",
    advice: "Choose another name; keys are never overwritten.",
    details: { path },
  });
}

function damaged(file: string, problem: string, cause?: unknown): SwarmkeepError {
  return new SwarmkeepError(`the batch's ${file} is damaged: ${problem}`, {
    kind: "environment",
    code: "batch-damaged",
    advice: "Restore the batch's folder from a backup.",
    details: { file },
    cause,
  });
}
