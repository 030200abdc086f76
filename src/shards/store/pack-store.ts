/**
 * A holder's embedded store: sealed shards in append-only files, one for each collection (a version of a map), so that
 * an expired version is deleted as one file. Each shard is stored with the SHA-256 of its bytes, which determines its
 * CID; shards that no longer match it are not returned. `put` returns when everything is on disk.
 *
 *     record = header | bytes
 *     header = u32 length | SHA-256 of bytes | id 32 | u64 device | the first 8 bytes of the SHA-256 of the preceding fields
 */
import { type FileHandle, constants, open, readdir, rm, truncate } from "node:fs/promises";
import { join } from "node:path";

import { WorkQueue } from "../../base/runtime/work-queue.js";
import { sha256 } from "../../base/runtime/kdf.js";
import { syncFolder } from "../../base/runtime/atomic-file.js";
import { SwarmkeepError, fileError } from "../../base/runtime/errors.js";
import { failpoint } from "../../base/runtime/failpoint.js";
import { MAXIMUM_SHARD_BYTES, type ShardStore, type StoredShard } from "./shard-store.js";

export interface PackStoreOptions {
  readonly folder: string;
  /** Maximum size on disk, in bytes. */
  readonly quota: number;
}

/** The header of a stored shard. It has its own checksum, so it stays usable if the shard's bytes are corrupted. */
export interface ShardHeader {
  /** 32 bytes. */
  readonly id: Uint8Array;
  readonly device: number;
  /** SHA-256 of the bytes. */
  readonly hash: Uint8Array;
}

/** A store that can still return the hash of a corrupted shard, so that an intact copy can be fetched elsewhere. */
export interface PackStore extends ShardStore {
  /** Returns `undefined` if there is no such shard, or if its header is corrupted. */
  header(collection: string, id: Uint8Array): Promise<ShardHeader | undefined>;
  headers(collection: string): AsyncIterable<ShardHeader>;
}

const CHECKED_LENGTH = 4 + 32 + 32 + 8;
const HEADER_LENGTH = CHECKED_LENGTH + 8;
const NAME = /^[a-z0-9-]{1,80}$/;
const SUFFIX = ".pack";

interface RecordLocation {
  readonly offset: number;
  readonly length: number;
}

/**
 * The index of one pack file. Files are opened only for each read or write, since there may be more than a process can
 * keep open.
 */
interface Pack {
  readonly places: Map<string, RecordLocation>;
  length: number;
}

/**
 * Opens the store, and builds the index of each file in its folder.
 * @throws file system errors
 */
export async function openPackStore({ folder, quota }: PackStoreOptions): Promise<PackStore> {
  const packs = new Map<string, Pack>();
  const collections = new Map<string, Set<string>>();
  const pathOf = (collection: string): string => join(folder, collection + SUFFIX);
  for (const name of (await readdir(folder)).filter((file) => file.endsWith(SUFFIX))) {
    const collection = name.slice(0, -SUFFIX.length);
    const pack = await readPack(pathOf(collection));
    packs.set(collection, pack);
    for (const id of pack.places.keys()) inner(collections, id).add(collection);
  }
  // Sequential, so that appends to a file do not overlap.
  const changes = new WorkQueue();
  const total = (): number => [...packs.values()].reduce((sum, { length }) => sum + length, 0);

  /** Reads bytes from a collection's file. Returns `undefined` if the collection was deleted in the meantime. */
  const read = async (collection: string, offset: number, length: number): Promise<Buffer | undefined> => {
    const bytes = Buffer.alloc(length);
    try {
      const file = await open(pathOf(collection), "r");
      await file.read(bytes, 0, length, offset).finally(() => file.close());
      return bytes;
    } catch (error) {
      if (packs.has(collection)) throw fileError(pathOf(collection), error);
      return undefined;
    }
  };

  const readHeader = async (collection: string, { offset }: RecordLocation): Promise<ShardHeader | undefined> => {
    const header = await read(collection, offset, HEADER_LENGTH);
    return header && decodeHeader(header);
  };

  const kept = async (collection: string, id: Uint8Array): Promise<StoredShard | undefined> => {
    const pack = packs.get(collection);
    const place = pack?.places.get(nameOf(id));
    if (place === undefined) return undefined;
    const record = await read(collection, place.offset, place.length);
    return record && decodeRecord(record);
  };

  return {
    put: (collection, shards) =>
      changes.run(async () => {
        const records = shards.map(encodeRecord);
        const added = records.reduce((sum, { length }) => sum + length, 0);
        if (total() + added > quota) throw storeFull(total() + added, quota);
        const pack = packs.get(collection) ?? newPack(collection);
        try {
          const file = await open(pathOf(collection), "a", 0o600);
          try {
            await file.appendFile(Buffer.concat(records));
            failpoint("store.before-sync");
            await file.datasync();
          } finally {
            await file.close();
          }
          if (!packs.has(collection)) await syncFolder(folder);
          packs.set(collection, pack);
          for (const [i, { id }] of shards.entries()) {
            const { length } = records[i] as Buffer;
            pack.places.set(nameOf(id), { offset: pack.length, length });
            const having = inner(collections, nameOf(id));
            having.delete(collection);
            having.add(collection);
            pack.length += length;
          }
        } catch (error) {
          // Cut off the partially written records, so that the next write follows valid ones.
          await truncate(pathOf(collection), pack.length).catch(() => undefined);
          throw fileError(pathOf(collection), error);
        }
      }),

    get: kept,
    kept,

    async header(collection, id) {
      const pack = packs.get(collection);
      const place = pack?.places.get(nameOf(id));
      return place && (await readHeader(collection, place));
    },

    async *headers(collection) {
      const pack = packs.get(collection);
      for (const place of pack?.places.values() ?? []) {
        const header = await readHeader(collection, place);
        if (header !== undefined) yield header;
      }
    },

    collectionsOf: (id) => [...(collections.get(nameOf(id)) ?? [])],

    drop: (collection) =>
      changes.run(async () => {
        const pack = packs.get(collection);
        if (pack === undefined) return;
        packs.delete(collection);
        for (const id of pack.places.keys()) {
          const having = collections.get(id);
          having?.delete(collection);
          if (having?.size === 0) collections.delete(id);
        }
        await rm(pathOf(collection), { force: true });
        await syncFolder(folder);
      }),

    usage: () =>
      [...packs].map(([collection, { places, length }]) => ({ collection, shards: places.size, bytes: length })),

    close: () => changes.run(async () => packs.clear()),
  };
}

function newPack(collection: string): Pack {
  if (!NAME.test(collection)) throw new RangeError(`${JSON.stringify(collection)} is not a valid name of a collection`);
  return { places: new Map(), length: 0 };
}

function inner(collections: Map<string, Set<string>>, id: string): Set<string> {
  const known = collections.get(id) ?? new Set();
  collections.set(id, known);
  return known;
}

function nameOf(id: Uint8Array): string {
  return Buffer.from(id).toString("hex");
}

function encodeRecord({ id, device, bytes }: StoredShard): Buffer {
  if (id.length !== 32 || bytes.length === 0 || bytes.length > MAXIMUM_SHARD_BYTES) {
    throw new RangeError(`a shard must have an id of 32 bytes and 1 to ${MAXIMUM_SHARD_BYTES} bytes of content`);
  }
  const header = Buffer.alloc(HEADER_LENGTH);
  header.writeUInt32BE(bytes.length, 0);
  header.set(sha256(bytes), 4);
  header.set(id, 36);
  header.writeBigUInt64BE(BigInt(device), 68);
  header.set(checkOf(header), CHECKED_LENGTH);
  return Buffer.concat([header, bytes]);
}

function checkOf(header: Buffer): Buffer {
  return sha256(header.subarray(0, CHECKED_LENGTH)).subarray(0, HEADER_LENGTH - CHECKED_LENGTH);
}

function decodeHeader(record: Buffer): ShardHeader | undefined {
  if (!checkOf(record).equals(record.subarray(CHECKED_LENGTH, HEADER_LENGTH))) return undefined;
  const length = record.readUInt32BE(0);
  if (length === 0 || length > MAXIMUM_SHARD_BYTES) return undefined;
  const [hash, id] = [Uint8Array.from(record.subarray(4, 36)), Uint8Array.from(record.subarray(36, 68))];
  return { id, device: Number(record.readBigUInt64BE(68)), hash };
}

function decodeRecord(record: Buffer): StoredShard | undefined {
  const header = decodeHeader(record);
  const bytes = Uint8Array.from(record.subarray(HEADER_LENGTH));
  if (header === undefined || !sha256(bytes).equals(header.hash)) return undefined;
  return { id: header.id, device: header.device, bytes };
}

/** Size of the window in which to search for the next valid header after a damaged one. */
const SCANNED_BYTES = 1 << 16;

/**
 * Builds the index of a file. A partially written end is removed. A damaged header loses only its own shard, since the
 * next valid one is searched.
 */
async function readPack(path: string): Promise<Pack> {
  // Do not open in append mode, because Windows cannot truncate through such a handle.
  const file = await open(path, constants.O_RDWR | constants.O_CREAT, 0o600);
  try {
    return await readOpen(file);
  } finally {
    await file.close();
  }
}

async function readOpen(file: FileHandle): Promise<Pack> {
  const { size } = await file.stat();
  const places = new Map<string, RecordLocation>();
  const header = Buffer.alloc(HEADER_LENGTH);
  let offset = 0;
  while (offset + HEADER_LENGTH <= size) {
    await file.read(header, 0, HEADER_LENGTH, offset);
    const bytes = header.readUInt32BE(0);
    const length = HEADER_LENGTH + bytes;
    if (decodeHeader(header) === undefined) {
      const next = await nextHeader(file, offset + 1);
      if (next === undefined) break;
      offset = next;
      continue;
    }
    if (offset + length > size) break;
    places.set(nameOf(header.subarray(36, 68)), { offset, length });
    offset += length;
  }
  if (offset < size) await file.truncate(offset);
  return { places, length: offset };
}

async function nextHeader(file: FileHandle, from: number): Promise<number | undefined> {
  const window = Buffer.alloc(SCANNED_BYTES);
  const { bytesRead } = await file.read(window, 0, SCANNED_BYTES, from);
  for (let at = 0; at + HEADER_LENGTH <= bytesRead; at++) {
    if (decodeHeader(window.subarray(at, at + HEADER_LENGTH)) !== undefined) return from + at;
  }
  return undefined;
}

function storeFull(wanted: number, quota: number): SwarmkeepError {
  return new SwarmkeepError(`the store would need ${wanted} bytes, above its quota of ${quota}`, {
    kind: "refused",
    code: "store-full",
    advice: "Raise the holder's quota, or remove it from the list of holders; its stored shards are not affected.",
    details: { wanted, quota },
  });
}
