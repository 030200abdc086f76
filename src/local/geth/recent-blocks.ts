/**
 * Stores each new block of a local chain on disk before geth appends it. geth holds the state of 128 blocks in memory
 * and does not synchronise its writes. After a crash it falls back, and expects the lost blocks from its consensus
 * client.
 */
import * as v from "../../base/encoding/schema.js";
import { MAXIMUM_RECORD } from "../../base/runtime/journal-format.js";
import { type Journal, openJournal } from "../../base/runtime/journal.js";

/**
 * Covers the blocks that geth may lose in a crash: the 128 in memory, plus half an hour's worth that the operating
 * system may not have flushed to disk.
 */
const KEPT_BLOCKS = 2_048;
const SEGMENT_BYTES = 1 << 20;
/**
 * A block may be split over several journal records. These flags, in each record's first byte, mark a block's first and
 * last record.
 */
const [BEGINS, ENDS] = [1, 2];
const PART_BYTES = MAXIMUM_RECORD - 1;

/** The other fields of a payload are kept, because geth gets them back. */
export const PAYLOAD = v.looseObject(v.each(["blockNumber", "blockHash", "parentHash", "timestamp"], v.string()));
const BLOCK = v.object({ executionPayload: PAYLOAD, blobHashes: v.strings, executionRequests: v.strings });

/** Arguments of `engine_newPayloadV4`, of which only the fields that this program reads are named. */
export type Block = v.InferOutput<typeof BLOCK>;

export class RecentBlocks {
  readonly #journal: Journal;
  readonly #kept: number;
  /** Number of the first record of each block. */
  readonly #beginnings: number[] = [];

  private constructor(journal: Journal, kept: number) {
    this.#journal = journal;
    this.#kept = kept;
  }

  /**
   * Opens the journal of recent blocks in `folder`.
   * @throws SwarmkeepError `journal-damaged`, and those of files
   */
  static async open(folder: string, kept = KEPT_BLOCKS): Promise<RecentBlocks> {
    return new RecentBlocks(await openJournal(folder, { segmentBytes: SEGMENT_BYTES }), kept);
  }

  /** Returns the complete blocks, oldest first. Call it once, before `add`. */
  async *replay(): AsyncGenerator<Block> {
    let block: { readonly sequence: number; readonly parts: Uint8Array[] } | undefined;
    for await (const { sequence, payload } of this.#journal.replay()) {
      const marks = payload[0] ?? 0;
      if (marks & BEGINS) block = { sequence, parts: [] };
      block?.parts.push(payload.subarray(1));
      if (block === undefined || !(marks & ENDS)) continue;
      this.#beginnings.push(block.sequence);
      yield v.readJson(BLOCK, Buffer.concat(block.parts), v.damagedFile("the journal of geth's recent blocks"));
    }
  }

  /** Resolves when the block is on disk. */
  async add(block: Block): Promise<void> {
    const bytes = Buffer.from(JSON.stringify(block));
    this.#beginnings.push(this.#journal.nextSequence);
    for (let from = 0; from < bytes.length; from += PART_BYTES) {
      const to = from + PART_BYTES;
      const marks = (from === 0 ? BEGINS : 0) | (to >= bytes.length ? ENDS : 0);
      await this.#journal.append(Buffer.concat([Uint8Array.of(marks), bytes.subarray(from, to)]));
    }
    if (this.#beginnings.length <= this.#kept) return;
    this.#beginnings.splice(0, this.#beginnings.length - this.#kept);
    await this.#journal.prune(this.#beginnings[0] as number);
  }

  close(): Promise<void> {
    return this.#journal.close();
  }
}
