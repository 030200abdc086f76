/**
 * Keeps the index, the explorer's database of the mesh's blocks, transactions and events, in step with the chain. Each
 * block contains its parent's hash, so a reorganisation is detected with the next block: the index then returns to the
 * last common block and continues from there. A chain without a common block is treated as a new one.
 *
 * All data of a block is written in one transaction, so the process may stop at any moment.
 */
import { BlockRanges, type Part } from "../ledger/block-ranges.js";
import type { LedgerLog } from "../ledger/source.js";
import { loadWasmKeccak } from "../base/runtime/wasm-keccak.js";
import type { Chain, ChainBlock, ChainTransaction, Receipt } from "./chain.js";
import type { Database } from "./database.js";
import type { Decoder, Mention } from "./decoding.js";
import { keepCopy } from "./kept-index.js";
import { OTHER_LIMITS, otherRows, storeOthers, trimOthers } from "./other-transactions.js";
import { DEPLOYMENT, purposeOf } from "./purposes.js";
import { isRoutineEvent, isRoutineTransaction } from "./routine.js";
import { forgetAbove, rowNumber, EVENTS_FROM, eventsFrom, writeMeta } from "./schema.js";
import type { Value } from "../base/runtime/sqlite.js";
import type { IndexedEvent, ViewServer } from "./view.js";
import { USUAL_RETAINED, trimIndex } from "./retention.js";

export interface IndexerOptions {
  readonly chain: Pick<Chain, "head" | "hashOf" | "blocks" | "logs" | "receipts">;
  readonly database: Database;
  readonly decoder: Decoder;
  readonly views: readonly ViewServer[];
  /** First block that can have events of the mesh. */
  readonly firstBlock: number;
  /**
   * How many of the newest blocks, revocation heads and checkpoints the index keeps, counted separately for each. Older
   * blocks with other activity of the mesh are kept too.
   */
  readonly retained?: number | undefined;
}

/** A snapshot's state at the end of a block, expressed as synthetic event logs that would produce it. */
export interface IndexStart {
  readonly block: number;
  readonly logs: readonly LedgerLog[];
  timeOf(block: number): number;
}

/** The result of one call of `advance`. */
export interface Advance {
  /** Number of added blocks. */
  readonly blocks: number;
  readonly events: readonly IndexedEvent[];
  /** The newest added block, if any. */
  readonly newest: ChainBlock | undefined;
  /** After a reorganisation, the block to which the index returned; -1 if it was rebuilt. */
  readonly wentBackTo: number | undefined;
  /** Newest block of the node. */
  readonly head: number;
}

/** Maximum number of blocks in a step, if the node accepts as many. */
const MAXIMUM_RANGE = 512;
/**
 * Old rows are deleted this many times in every `retained` blocks. In between, the index may exceed its limit by an
 * eighth.
 */
const TRIMS = 8;
/** A rollback deeper than this many blocks is not an ordinary reorganisation. */
const DEEP = 1_000;
const SECONDS_PER_DAY = 86_400;

export class Indexer {
  readonly #options: IndexerOptions;
  readonly #ranges = new BlockRanges(MAXIMUM_RANGE);
  #requested: Requested | undefined;
  /** The tip at which old rows were last removed. */
  #trimmedAt = 0;
  /** Entries of transactions outside the mesh that were added since these were last trimmed; unknown after a start. */
  #addedOthers = Infinity;

  constructor(options: IndexerOptions) {
    this.#options = options;
  }

  /** The newest indexed block; undefined if there is none. */
  tip(): { readonly number: number; readonly hash: string; readonly time: number } | undefined {
    return this.#options.database.get("SELECT number, hash, time FROM blocks ORDER BY number DESC LIMIT 1");
  }

  /** Replaces the index with a snapshot's state. Indexing continues at the next block. */
  async startAt({ block, logs, timeOf }: IndexStart): Promise<void> {
    const { database, views } = this.#options;
    await loadWasmKeccak();
    const rows = noRows();
    const events = logs.flatMap((log) => {
      return this.#addEvent(rows, { number: log.blockNumber, time: timeOf(log.blockNumber) }, log);
    });
    this.#requested = undefined;
    keepCopy(database);
    database.transaction(() => {
      this.#forgetAbove(-1);
      database.insert("INTO events", rows.events);
      database.insert("OR IGNORE INTO mentions", rows.mentions);
      for (const event of events) for (const view of views) view.apply?.(database, event);
      writeMeta(database, EVENTS_FROM, String(block + 1));
    });
  }

  /**
   * Indexes the next blocks, at most some hundred; `blocks` is 0 if there are none. The following ones are requested
   * before these are written, so that node and index work at the same time.
   * @throws LedgerError connection errors, after which the index is unchanged
   */
  async advance(): Promise<Advance> {
    const { chain, database, firstBlock } = this.#options;
    // Address checksums and draws need a fast Keccak.
    await loadWasmKeccak();
    const head = await chain.head();
    const tip = this.tip();
    const nothing = { blocks: 0, events: [], newest: undefined, head };
    const from = tip === undefined ? (eventsFrom(database) ?? firstBlock) : tip.number + 1;
    if (tip !== undefined && (head < tip.number || (head < from && (await chain.hashOf(tip.number)) !== tip.hash))) {
      return { ...nothing, wentBackTo: await this.#goBack() };
    }
    if (head < from) return { ...nothing, wentBackTo: undefined };
    const fetched = await this.#take(from, head);
    const [first] = fetched.blocks;
    if (tip !== undefined && first !== undefined && first.parent !== tip.hash) {
      const common = await this.#goBack();
      // If the node still has the newest indexed block, its answer was inconsistent and nothing was rolled back. Try
      // again at the next block.
      return { ...nothing, wentBackTo: common === tip.number ? undefined : common };
    }
    // After a reorganisation during the step, consistent blocks are stored, and the rest is read again.
    const linked = linkedPrefix(fetched.blocks);
    const next = from + linked.length;
    if (linked.length > 0 && linked.length === fetched.blocks.length && next <= head) this.#request(next, head);
    const events = this.#write(linked, fetched);
    this.#trim(next - 1);
    return { blocks: linked.length, events, newest: linked.at(-1), wentBackTo: undefined, head };
  }

  #trim(tip: number): void {
    const { database, views, retained = USUAL_RETAINED } = this.#options;
    if (this.#addedOthers >= OTHER_LIMITS.all / TRIMS) {
      this.#addedOthers = 0;
      trimOthers(database);
    }
    if (Math.abs(tip - this.#trimmedAt) < retained / TRIMS) return;
    this.#trimmedAt = tip;
    trimIndex(database, tip, retained);
    for (const view of views) view.trim?.(database, this.tip()?.time ?? 0);
  }

  /** Blocks from `from` on, which may have been requested in advance. */
  async #take(from: number, head: number): Promise<Fetched> {
    if (this.#requested?.from !== from) this.#request(from, head);
    const { fetched } = this.#requested as Requested;
    try {
      return await fetched;
    } finally {
      this.#requested = undefined;
    }
  }

  #request(from: number, head: number): void {
    const fetched = this.#fetch(from, Math.min(head, from + this.#ranges.size - 1));
    // Avoid an unhandled rejection. The step that awaits these blocks reports the error.
    fetched.catch(() => undefined);
    this.#requested = { from, fetched };
  }

  /** Returns the index to the last block in common with the chain. -1 if there is none; the index is then empty. */
  async #goBack(): Promise<number> {
    const { database, chain } = this.#options;
    const bounds = database.get<{ low: number | null; high: number | null }>(
      "SELECT min(number) AS low, max(number) AS high FROM blocks",
    );
    let [low, high] = [bounds?.low ?? 0, bounds?.high ?? -1];
    const tip = high;
    let common = -1;
    // Search backwards in doubling steps until a common block is found, and then bisect. Bisecting from the start could
    // ask for old blocks that the node has pruned.
    for (let step = 1; low <= high; step *= 2) {
      const middle = common < 0 ? Math.max(low, high + 1 - step) : low + ((high - low) >> 1);
      // Take the nearest stored block, since old blocks without activity have been deleted from the index.
      const sql = "SELECT number, hash FROM blocks WHERE number <= ? ORDER BY number DESC LIMIT 1";
      const known = database.get<{ number: number; hash: string }>(sql, middle);
      if (known !== undefined && (await chain.hashOf(known.number)) === known.hash) {
        common = known.number;
        low = middle + 1;
      } else high = middle - 1;
    }
    if (common < 0 || tip - common > DEEP) keepCopy(database);
    database.transaction(() => this.#forgetAbove(common));
    return common;
  }

  #forgetAbove(block: number): void {
    const { database, views } = this.#options;
    forgetAbove(database, block);
    for (const view of views) view.forgetAbove?.(database, block);
  }

  /**
   * Fetches blocks first, and then their logs and receipts. If a reorganisation happens in between, the stored block
   * hashes are those of the abandoned chain. The next step then detects that and rolls back, which also discards any
   * mismatched content.
   */
  async #fetch(from: number, to: number): Promise<Fetched> {
    const { chain, decoder } = this.#options;
    const fetched = await chain.blocks(from, to);
    const ask = async (first: number, last: number): Promise<readonly LedgerLog[]> =>
      decoder.withoutRetired(await chain.logs(decoder.contracts, first, last));
    let part: Part<readonly LedgerLog[]> | undefined;
    while (part === undefined) part = await this.#ranges.attempt(from, to, ask);
    const { to: last, result: logs } = part;
    const blocks = fetched.filter(({ number }) => number <= last);
    const withLogs = new Set(logs.map(({ transactionHash }) => transactionHash));
    const ours = blocks
      .flatMap(({ transactions }) => transactions)
      .filter(({ hash, to: called }) => called === undefined || withLogs.has(hash) || decoder.contractAt(called))
      .map(({ hash }) => hash);
    const receipts = await chain.receipts(ours, from);
    return { blocks, logs, receipts: new Map(receipts.map((receipt, i) => [String(ours[i]), receipt])) };
  }

  /** Writes the core tables first, and then the views' tables event by event. */
  #write(blocks: readonly ChainBlock[], { logs, receipts }: Fetched): IndexedEvent[] {
    const { database, views } = this.#options;
    const byBlock = Map.groupBy(logs, ({ blockHash }) => blockHash);
    const rows = noRows();
    const events = blocks.flatMap((block) => this.#addBlock(rows, block, byBlock.get(block.hash) ?? [], receipts));
    database.transaction(() => {
      database.insert("INTO blocks", rows.blocks);
      database.insert("INTO transactions", rows.transactions);
      database.insert("INTO events", rows.events);
      database.insert("OR IGNORE INTO mentions", rows.mentions);
      if (blocks[0] !== undefined) storeOthers(database, blocks[0].number, rows.others);
      for (const event of events) for (const view of views) view.apply?.(database, event);
      for (const view of views) view.noteSenders?.(database, rows.senders);
    });
    this.#addedOthers += rows.others.length;
    return events;
  }

  #addBlock(
    rows: CoreRows,
    block: ChainBlock,
    logs: readonly LedgerLog[],
    receipts: Fetched["receipts"],
  ): IndexedEvent[] {
    const { decoder } = this.#options;
    const events = logs.flatMap((log) => this.#addEvent(rows, block, log));
    const emitted = Map.groupBy(events, ({ hash }) => hash);
    let ours = 0;
    for (const transaction of block.transactions) {
      const receipt = receipts.get(transaction.hash);
      const created = decoder.contractAt(receipt?.created);
      const isOurs = created ?? decoder.contractAt(transaction.to) ?? emitted.get(transaction.hash);
      if (receipt === undefined || isOurs === undefined) {
        rows.others.push(...otherRows(block, transaction, receipt?.created));
        continue;
      }
      ours++;
      this.#addTransaction(rows, block, transaction, receipt, emitted.get(transaction.hash) ?? []);
    }
    const { number, hash, parent, time, gasUsed, gasLimit, transactions } = block;
    rows.blocks.push([number, hash, parent, time, gasUsed, gasLimit, transactions.length, ours, events.length]);
    return events;
  }

  #addTransaction(
    rows: CoreRows,
    block: ChainBlock,
    transaction: ChainTransaction,
    receipt: Receipt,
    events: readonly IndexedEvent[],
  ): void {
    const { decoder } = this.#options;
    const { hash, from, to, input, value, position } = transaction;
    const id = rowNumber(block.number, position, "transaction");
    rows.senders.set(from, id);
    const call = decoder.call(to, input);
    const created = decoder.contractAt(receipt.created);
    const creates = created !== undefined;
    const contract = created ?? call.contract;
    rows.transactions.push([
      id,
      hash,
      block.number,
      block.time,
      from,
      to ?? receipt.created ?? null,
      contract ?? null,
      creates ? "(deployment)" : (call.name ?? null),
      JSON.stringify(call.args),
      value.toString(),
      receipt.ok ? 1 : 0,
      receipt.gasUsed,
      receipt.gasPrice.toString(),
      creates ? DEPLOYMENT : purposeOf(contract, call.name),
      Math.floor(block.time / SECONDS_PER_DAY),
      Number(isRoutineTransaction({ ok: receipt.ok, creates, events })),
    ]);
    const parties = [from, to ?? receipt.created].flatMap((key) => (key === undefined ? [] : { kind: "address", key }));
    addMentions(rows, [...parties, ...call.mentions], id, "transaction", block.number);
  }

  #addEvent(
    rows: CoreRows,
    { number: block, time }: Pick<ChainBlock, "number" | "time">,
    log: LedgerLog,
  ): IndexedEvent[] {
    const { decoder } = this.#options;
    const { contract, name: known, args, mentions } = decoder.log(log);
    if (contract === undefined) return [];
    const { topics, data, transactionHash: hash, logIndex } = log;
    const id = rowNumber(block, logIndex, "event");
    const name = known ?? `(unknown ${topics[0]?.slice(0, 10) ?? "event"})`;
    const isRoutine = Number(isRoutineEvent({ name, args }));
    rows.events.push([id, block, time, logIndex, hash, contract, name, JSON.stringify(args), isRoutine]);
    addMentions(rows, mentions, id, "event", block);
    const release = decoder.releaseAt(log.address);
    return [{ id, block, time, hash, contract, release, name, args, raw: { topics, data } }];
  }
}

/** Rows for the core tables, in column order. */
type CoreRows = Readonly<Record<"blocks" | "transactions" | "events" | "mentions" | "others", Value[][]>> & {
  /** Row id of each sender's newest transaction. */
  readonly senders: Map<string, number>;
};

function noRows(): CoreRows {
  return { blocks: [], transactions: [], events: [], mentions: [], others: [], senders: new Map() };
}

function addMentions(
  { mentions: rows }: CoreRows,
  mentions: readonly Mention[],
  id: number,
  source: "event" | "transaction",
  block: number,
): void {
  for (const { kind, key } of mentions) rows.push([kind, key, id, source, block]);
}

interface Requested {
  readonly from: number;
  readonly fetched: Promise<Fetched>;
}

interface Fetched {
  readonly blocks: readonly ChainBlock[];
  readonly logs: readonly LedgerLog[];
  /** Receipts of transactions that may concern the mesh, by hash. */
  readonly receipts: ReadonlyMap<string, Receipt>;
}

/** Returns the leading blocks that form a chain, by number and parent hash. */
function linkedPrefix(blocks: readonly ChainBlock[]): readonly ChainBlock[] {
  const end = blocks.findIndex((block, i) => {
    const before = blocks[i - 1];
    return before !== undefined && (block.parent !== before.hash || block.number !== before.number + 1);
  });
  return end < 0 ? blocks : blocks.slice(0, end);
}
