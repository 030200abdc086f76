/** The files in which a `RecordStore` keeps its records. Each file is replaced atomically. */
import { existsSync } from "node:fs";
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { list } from "../../../base/encoding/reader.js";
import { PUBLIC_FILE, readLimited, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { inParallel } from "../../../base/runtime/in-parallel.js";
import { REPLICATION_LIMITS } from "../../core/replication.js";

const FILES_AT_ONCE = 16;
/** A slice of records that are read or written together ends at either limit. */
export const SLICE = { records: 256, bytes: 1 << 18 } as const;

/** New records by key; undefined deletes the record of a key. */
export type Changes = ReadonlyMap<string, Uint8Array | undefined>;

export interface RecordFiles {
  /** A file or a folder. */
  readonly path: string;
  /** Returns the files that exist at `path`, or at a copy of it. */
  list(path: string): Promise<string[]>;
  /** Returns the records in a file that `list` has returned. */
  read(file: string): Promise<Uint8Array[]>;
  /**
   * Applies the changes to the files.
   * @param all returns every record that the store has after the changes
   */
  write(changes: Changes, all: () => Uint8Array[]): Promise<void>;
}

export const readWhole = async (file: string): Promise<Uint8Array[]> => [
  await readLimited(file, REPLICATION_LIMITS.recordBytes),
];
const ifPresent = async (path: string): Promise<string[]> => (existsSync(path) ? [path] : []);

/** One file for each record, named after its key. */
export function filePerRecord(folder: string, suffix: string): RecordFiles {
  return {
    path: folder,
    async list(path) {
      const names = existsSync(path) ? await readdir(path) : [];
      return names.filter((name) => name.endsWith(suffix)).map((name) => join(path, name));
    },
    read: readWhole,
    async write(changes) {
      await inParallel([...changes], FILES_AT_ONCE, ([key, encoded]) => {
        const file = join(folder, key + suffix);
        return encoded === undefined ? rm(file, { force: true }) : writeAtomically(file, encoded);
      });
    },
  };
}

/** Splits a CBOR array of flat records. @throws Refusal `malformed` */
function splitRecordList(encoded: Uint8Array, maximumLength: number): Uint8Array[] {
  const value = decodeCbor(encoded, "records", { maximumLength, maximumDepth: 3 });
  // Bound the count by the size: each record contains at least a 64-byte signature.
  return list((item) => encodeCbor(item), 0, Math.ceil(maximumLength / 64))(value, "records");
}

/** One file with a CBOR array of all records. */
export function listFile(path: string, maximumLength: number): RecordFiles {
  return {
    path,
    list: ifPresent,
    read: async (file) => splitRecordList(await readLimited(file, maximumLength), maximumLength),
    write(_changes, all) {
      const values = all().map((one) => decodeCbor(one, "record", { maximumLength, maximumDepth: 2 }));
      return writeAtomically(path, encodeCbor(values));
    },
  };
}

/** Stores the record in one publicly readable file, for a kind that has at most one record. */
export function singleFile(path: string): RecordFiles {
  return {
    path,
    list: ifPresent,
    read: readWhole,
    write: (_changes, all) => writeAtomically(path, Buffer.concat(all()), PUBLIC_FILE),
  };
}

/** Reads the records of files in slices, and yields undefined for each file that cannot be read. */
export async function* readLeniently(
  paths: Iterable<string> | AsyncIterable<string>,
  read: RecordFiles["read"],
): AsyncIterable<Uint8Array[] | undefined> {
  let [slice, bytes]: [Uint8Array[], number] = [[], 0];
  for await (const path of paths) {
    const records = await read(path).catch(() => undefined);
    if (records === undefined) yield undefined;
    for (const record of records ?? []) {
      slice.push(record);
      bytes += record.length;
    }
    if (slice.length < SLICE.records && bytes < SLICE.bytes) continue;
    yield slice;
    [slice, bytes] = [[], 0];
  }
  yield slice;
}
