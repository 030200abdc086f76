/**
 * The inventory of a batch: one file, replaced as a whole, so that readers need no lock and a crash leaves the old or the
 * new one.
 *
 * ```
 * blocks   gzip of a JSON list of 256 rows, each [serial, MAC, name, other cells...], in the order of the devices
 * search   for each label of each row, ascending: 4 bytes of the label's hash | 4-byte position
 * summary  gzip of JSON: format, count, columns, the headings of the labels, the end of each block, the number of labels
 * length   of the summary, 4 bytes
 * ```
 */
import { createHash } from "node:crypto";
import type { FileHandle } from "node:fs/promises";
import { gunzipSync, gzipSync } from "node:zlib";

import * as v from "../../base/encoding/schema.js";
import { SwarmkeepError, fileError, systemCode } from "../../base/runtime/errors.js";
import { openLasting } from "../../base/runtime/lasting-file.js";
import { LABELS, type Label, type LabelHeadings, comparable } from "./labels.js";

export const INVENTORY_FILE = "inventory.bin";
export const BLOCK_ROWS = 256;
const FORMAT = 1;
/** Maximum decompressed size of a block or the summary: 256 rows of maximum length, with every character escaped. */
const MAXIMUM_PART = 128 << 20;
/** A binary search takes about as long as reading this many labels in sequence. */
const LABELS_PER_SEARCH = 20_000;

/** Serial number, MAC address, name, and the other cells. A missing value is empty. */
export type InventoryRow = readonly string[];

const COLUMNS: v.Schema<readonly string[]> = v.strings;

const SUMMARY = v.object({
  format: v.literal(FORMAT),
  count: v.count,
  columns: COLUMNS,
  labelHeadings: v.optional(COLUMNS),
  ends: v.array(v.count),
  labels: v.count,
});
const ROWS = v.array(v.strings);

export function hashOf(label: Label, value: string): number {
  return createHash("sha256").update(`${label} ${value}`).digest().readUInt32BE();
}

/** Collects rows, compressed, in the order of the devices. */
export class InventoryWriter {
  readonly #blocks: Uint8Array[] = [];
  #rows: InventoryRow[] = [];
  #search = new BigUint64Array(1_024);
  #labels = 0;
  #count = 0;

  add(row: InventoryRow): void {
    for (const [column, label] of LABELS.entries()) {
      const value = comparable(label, row[column]);
      if (value === undefined) continue;
      if (this.#labels === this.#search.length) {
        const larger = new BigUint64Array(2 * this.#labels);
        larger.set(this.#search);
        this.#search = larger;
      }
      this.#search[this.#labels++] = (BigInt(hashOf(label, value)) << 32n) | BigInt(this.#count);
    }
    this.#count++;
    if (this.#rows.push(row) === BLOCK_ROWS) this.#endBlock();
  }

  #endBlock(): void {
    // Copied, since zlib returns a view of a larger buffer.
    this.#blocks.push(new Uint8Array(gzipSync(JSON.stringify(this.#rows))));
    this.#rows = [];
  }

  /**
   * Returns the file's content.
   * @param columns names of the cells after the labels
   * @param labelHeadings omitted only for rows from a file that has none
   */
  finish(columns: readonly string[], labelHeadings?: LabelHeadings): Uint8Array {
    if (this.#rows.length > 0) this.#endBlock();
    const sorted = this.#search.subarray(0, this.#labels).sort();
    const search = Buffer.from(sorted.buffer, 0, sorted.byteLength);
    sorted.forEach((entry, i) => search.writeBigUInt64BE(entry, 8 * i));
    let end = 0;
    const ends = this.#blocks.map(({ length }) => (end += length));
    const facts: v.InferOutput<typeof SUMMARY> = {
      format: FORMAT,
      count: this.#count,
      columns,
      labelHeadings,
      ends,
      labels: this.#labels,
    };
    const summary = gzipSync(JSON.stringify(facts));
    const length = Buffer.alloc(4);
    length.writeUInt32BE(summary.length);
    return Buffer.concat([...this.#blocks, search, summary, length]);
  }
}

export interface InventoryFile {
  /** Headings of the additional columns, which follow serial number, MAC address and name. */
  readonly columns: readonly string[];
  /** Undefined in a file that stores none (./label-headings.ts). */
  readonly labelHeadings: LabelHeadings | undefined;
  /** Returns the rows from position `block * BLOCK_ROWS`. */
  rows(block: number): Promise<readonly InventoryRow[]>;
  /** Returns the positions of the rows that have a label with each of these hashes, ascending. */
  candidates(hashes: ReadonlySet<number>): Promise<Map<number, number[]>>;
  /** Returns `hashOf` of every label. */
  labelHashes(): Promise<Uint32Array>;
  close(): Promise<void>;
}

/**
 * Returns undefined if the batch has no inventory.
 * @throws SwarmkeepError `inventory-damaged`, and file errors
 */
export async function openInventoryFile(path: string, count: number): Promise<InventoryFile | undefined> {
  let handle: FileHandle;
  try {
    handle = await openLasting(path, "r");
  } catch (error) {
    if (systemCode(error) === "ENOENT") return undefined;
    throw fileError(path, error);
  }
  try {
    return await opened(handle, path, count);
  } catch (error) {
    await handle.close();
    throw fileError(path, error);
  }
}

async function opened(handle: FileHandle, path: string, count: number): Promise<InventoryFile> {
  const { size } = await handle.stat();
  const bytes = async (from: number, to: number): Promise<Buffer> => {
    if (!(from >= 0 && from <= to && to <= size && to - from <= MAXIMUM_PART)) throw damaged(path, "it is truncated");
    return (await handle.read(Buffer.alloc(to - from), 0, to - from, from)).buffer;
  };
  const part = async <Value>(schema: v.Schema<Value>, from: number, to: number): Promise<Value> => {
    const compressed = await bytes(from, to);
    let json: Buffer;
    try {
      json = gunzipSync(compressed, { maxOutputLength: MAXIMUM_PART });
    } catch (cause) {
      throw damaged(path, `its bytes ${from} to ${to} fail their checksum`, cause);
    }
    return v.readJson(
      schema,
      json,
      v.quoting((problem) => damaged(path, problem)),
    );
  };
  const summary = await part(SUMMARY, size - 4 - (await bytes(size - 4, size)).readUInt32BE(), size - 4);
  if (summary.count !== count) throw damaged(path, `it has ${summary.count} rows for ${count} devices`);
  const { columns, labelHeadings, ends, labels } = summary;
  const search = ends.at(-1) ?? 0;
  const entries = (from: number, to: number): Promise<Buffer> => bytes(search + 8 * from, search + 8 * to);
  const firstFrom = async (hash: number): Promise<number> => {
    let low = 0;
    for (let high = labels; low < high;) {
      const middle = (low + high) >>> 1;
      if ((await entries(middle, middle + 1)).readUInt32BE() < hash) low = middle + 1;
      else high = middle;
    }
    return low;
  };
  return {
    columns,
    labelHeadings,
    rows: (block) => part(ROWS, ends[block - 1] ?? 0, ends[block] ?? -1),
    async candidates(hashes) {
      const ranges: [number, number][] = [];
      if (hashes.size * LABELS_PER_SEARCH > labels) ranges.push([0, labels]);
      else for (const hash of hashes) ranges.push([await firstFrom(hash), await firstFrom(hash + 1)]);
      const found = new Map<number, number[]>();
      for (const [from, to] of ranges) {
        const read = await entries(from, to);
        for (let at = 0; at < to - from; at++) {
          const hash = read.readUInt32BE(8 * at);
          if (!hashes.has(hash)) continue;
          const position = read.readUInt32BE(8 * at + 4);
          if (position >= count) throw damaged(path, `its label ${from + at} belongs to no device`);
          if (found.get(hash)?.push(position) === undefined) found.set(hash, [position]);
        }
      }
      return found;
    },
    async labelHashes() {
      const all = await entries(0, labels);
      return Uint32Array.from({ length: labels }, (_, at) => all.readUInt32BE(8 * at));
    },
    close: () => handle.close(),
  };
}

function damaged(path: string, problem: string, cause?: unknown): SwarmkeepError {
  return new SwarmkeepError(`the inventory ${path} is damaged: ${problem}`, {
    kind: "environment",
    code: "inventory-damaged",
    advice: "Restore the file from a backup, or give the batch its list again with `swarmkeep fleet inventory`.",
    details: { path },
    cause,
  });
}
