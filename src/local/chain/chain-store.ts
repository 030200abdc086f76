/**
 * The database of the persistent local chain. It stores all headers, recent blocks, older blocks with a lasting effect
 * (a successful transaction other than posting a revocation head or checkpoint that is now superseded), and one state
 * snapshot from which later blocks are replayed. A block is readable only after it is on disk.
 */
import { deflateRawSync, inflateRawSync } from "node:zlib";

import { BoundedMap } from "../../base/collections/bounded-map.js";
import { fromHex0x } from "../../base/encoding/hex.js";
import * as v from "../../base/encoding/schema.js";
import { SqliteStore } from "../../base/runtime/sqlite-store.js";
import { type KeptBlock, type RpcBlock, type SavedState, KEPT_BLOCK } from "./blocks.js";
import { packHeaders, unpackHeaders } from "./packed-headers.js";

/** Number of headers compressed together. Reading one header recomputes the hashes of its whole segment. */
export const SEGMENT = 128;
/** A packed segment is stored in parts, since rows of some kilobytes leave up to half of each SQLite page empty. */
const PART_BYTES = 384;
/** The multiplier in a part's id, which is `segment * PARTS + position`. */
export const PARTS = 1_024;
const CACHED = { blocks: 64, segments: 64 } as const;

/**
 * Topics of `HeadPosted` and `CheckpointPosted`. Each replaces the previous one, and an idle mesh posts both every ten seconds:
 * kept for good, they would take over 1 GB a month.
 */
export const SUPERSEDED_TOPICS: readonly string[] = [
  "0x05d6eebcac4a34f3a7b1a7757ef2ba2cb0b5137e886ae5a6f1c2fd88cf8aff41",
  "0x65c33015328a778246ad589cf65e7cd99285bfe5b3f665340e272ca1e7b13a3c",
];

const SCHEMA = `
  CREATE TABLE IF NOT EXISTS blocks (number INTEGER PRIMARY KEY, hash BLOB NOT NULL, content BLOB NOT NULL);
  CREATE INDEX IF NOT EXISTS blocksByHash ON blocks (hash);
  CREATE TABLE IF NOT EXISTS transactions (hash BLOB PRIMARY KEY, number INTEGER NOT NULL) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS events (number INTEGER, address TEXT, topic TEXT, PRIMARY KEY (number, address, topic)) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS headers (id INTEGER PRIMARY KEY, content BLOB NOT NULL);
  CREATE TABLE IF NOT EXISTS state (only INTEGER PRIMARY KEY, number INTEGER NOT NULL, accounts BLOB NOT NULL)`;

export class ChainStore {
  readonly #store: SqliteStore;
  readonly #blocks = new BoundedMap<number, KeptBlock>(CACHED.blocks);
  readonly #segments = new BoundedMap<number, readonly RpcBlock[]>(CACHED.segments);
  #newest: number;

  private constructor(store: SqliteStore) {
    this.#store = store;
    this.#newest = this.#number("SELECT max(number) AS number FROM blocks") ?? -1;
  }

  /**
   * Opens the SQLite database, and creates it if necessary.
   * @throws the errors of `SqliteStore.open`
   */
  static async open(path: string): Promise<ChainStore> {
    return new ChainStore(await SqliteStore.open(path, SCHEMA));
  }

  /** Number of the newest block on disk; -1 if there is none. */
  get newest(): number {
    return this.#newest;
  }

  /** The block number of the saved state; undefined until the store is fully initialised. */
  get savedAt(): number | undefined {
    return this.#number("SELECT number FROM state");
  }

  /** Returns a block; an old one without a lasting effect has no transactions. */
  block(number: number): KeptBlock | undefined {
    if (number > this.#newest) return undefined;
    const whole = this.#blocks.get(number) ?? this.#whole(number);
    if (whole !== undefined) return whole;
    const block = this.#segment(Math.floor(number / SEGMENT))?.[number % SEGMENT];
    return block && { block, receipts: [], signed: [] };
  }

  /** Finds a block by hash, unless the block has been pruned to its header. */
  blockWithHash(hash: string): KeptBlock | undefined {
    return this.block(this.#number("SELECT number FROM blocks WHERE hash = ?", fromHex0x(hash)) ?? Infinity);
  }

  blockWithTransaction(hash: string): KeptBlock | undefined {
    return this.block(this.#number("SELECT number FROM transactions WHERE hash = ?", fromHex0x(hash)) ?? Infinity);
  }

  /** Returns the numbers of the blocks with a log of one of the addresses and first topics; an empty list matches all. */
  blocksWithLogs(from: number, to: number, addresses: readonly string[], topics: readonly string[]): number[] {
    const [addressList, topicList] = [addresses.join(), topics.join()];
    const rows = this.#store
      .statement(
        `SELECT DISTINCT number FROM events WHERE number BETWEEN ? AND ?
          AND (? = '' OR instr(?, address)) AND (? = '' OR instr(?, topic)) ORDER BY number`,
      )
      .all(from, Math.min(to, this.#newest), addressList, addressList, topicList, topicList);
    return rows.map((row) => (row as { number: number }).number);
  }

  /** Adds the next blocks, and resolves when they are on disk. @param state saved in the same transaction */
  async append(blocks: readonly KeptBlock[], state?: SavedState): Promise<void> {
    await this.#store.write(() => {
      for (const kept of blocks) this.#insert(kept);
      if (state !== undefined)
        this.#run("INSERT OR REPLACE INTO state VALUES (1, ?, ?)", state.number, packed(state.accounts));
    });
    for (const kept of blocks) {
      this.#newest = Number(kept.block.number);
      this.#blocks.set(this.#newest, kept);
    }
  }

  state(): SavedState {
    const row = this.#store.statement("SELECT number, accounts FROM state").get();
    const { number, accounts } = row as { number: number; accounts: Uint8Array };
    return { number, accounts: unpacked(v.anyObject, accounts) };
  }

  save(state: SavedState): Promise<void> {
    return this.append([], state);
  }

  /** Removes the blocks left by an initialisation that was interrupted before it saved the first state. */
  async clear(): Promise<void> {
    const tables = ["blocks", "transactions", "events", "headers"];
    await this.#store.write(() => tables.forEach((table) => this.#run(`DELETE FROM ${table}`)));
    this.#newest = -1;
  }

  /**
   * Packs the headers of the next segment, and removes its blocks without a lasting effect.
   * @returns false if that segment does not end below block `end`
   */
  async thin(end: number): Promise<boolean> {
    const segment = Math.floor((this.#number("SELECT max(id) AS number FROM headers") ?? -1) / PARTS) + 1;
    if ((segment + 1) * SEGMENT > end) return false;
    const blocks = Array.from({ length: SEGMENT }, (_, i) => this.#whole(segment * SEGMENT + i) as KeptBlock);
    const headers = packHeaders(blocks.map(({ block }) => block));
    await this.#store.write(() => {
      for (let at = 0, id = segment * PARTS; at < headers.length; at += PART_BYTES, id++) {
        this.#run("INSERT INTO headers VALUES (?, ?)", id, headers.subarray(at, at + PART_BYTES));
      }
      for (const kept of blocks) if (!this.#isLasting(kept)) this.#remove(kept);
    });
    return true;
  }

  close(): Promise<void> {
    return this.#store.close();
  }

  #isLasting({ block, receipts }: KeptBlock): boolean {
    const later = "SELECT number FROM events WHERE number > ? AND address = ? AND topic = ? LIMIT 1";
    return receipts.some(({ status, logs }) => {
      if (logs.length === 0) return Number(status) !== 0;
      return logs.some(
        ({ address, topics: [topic = ""] }) =>
          !SUPERSEDED_TOPICS.includes(topic) || this.#number(later, Number(block.number), address, topic) === undefined,
      );
    });
  }

  #insert(kept: KeptBlock): void {
    const number = Number(kept.block.number);
    this.#run("INSERT INTO blocks VALUES (?, ?, ?)", number, fromHex0x(kept.block.hash), packed(kept));
    for (const { hash } of kept.block.transactions) {
      this.#run("INSERT OR REPLACE INTO transactions VALUES (?, ?)", fromHex0x(hash), number);
    }
    for (const { address, topics } of kept.receipts.flatMap(({ logs }) => logs)) {
      this.#run("INSERT OR IGNORE INTO events VALUES (?, ?, ?)", number, address, topics[0] ?? "");
    }
  }

  #remove({ block }: KeptBlock): void {
    this.#run("DELETE FROM blocks WHERE number = ?", Number(block.number));
    this.#run("DELETE FROM events WHERE number = ?", Number(block.number));
    for (const { hash } of block.transactions) this.#run("DELETE FROM transactions WHERE hash = ?", fromHex0x(hash));
  }

  #whole(number: number): KeptBlock | undefined {
    const [content] = this.#contents("blocks WHERE number = ?", number);
    return content && unpacked(KEPT_BLOCK, content);
  }

  #segment(segment: number): readonly RpcBlock[] | undefined {
    const known = this.#segments.get(segment);
    if (known !== undefined) return known;
    const parts = this.#contents(
      "headers WHERE id >= ? AND id < ? ORDER BY id",
      segment * PARTS,
      (segment + 1) * PARTS,
    );
    if (parts.length === 0) return undefined;
    const blocks = unpackHeaders(Buffer.concat(parts));
    this.#segments.set(segment, blocks);
    return blocks;
  }

  #contents(from: string, ...keys: number[]): Uint8Array[] {
    const rows = this.#store.statement(`SELECT content FROM ${from}`).all(...keys);
    return rows.map((row) => (row as { content: Uint8Array }).content);
  }

  #number(sql: string, ...values: (string | number | Uint8Array)[]): number | undefined {
    return (this.#store.statement(sql).get(...values) as { number: number | null } | undefined)?.number ?? undefined;
  }

  #run(sql: string, ...values: (string | number | Uint8Array)[]): void {
    this.#store.statement(sql).run(...values);
  }
}

function packed(value: unknown): Uint8Array {
  return deflateRawSync(JSON.stringify(value));
}

function unpacked<T>(schema: v.Schema<T>, content: Uint8Array): T {
  return v.readJson(schema, inflateRawSync(content), v.damagedFile("chain.sqlite"));
}
