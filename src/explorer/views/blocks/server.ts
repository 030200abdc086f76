/** Lists blocks, newest first, and shows a single one with its activity of the mesh. */
import { hexNumber } from "../../../ledger/source.js";
import { Chain } from "../../chain.js";
import type { Database } from "../../database.js";
import type { Found } from "../../found.js";
import type { Page } from "../../lines.js";
import { matching, oneOf } from "../../parameters.js";
import { notFound } from "../../query.js";
import { readPage } from "../../lists.js";
import { type EventRow, type TransactionRow, transactionLine } from "../../records.js";
import { rowNumber } from "../../schema.js";
import { notOnChain, unindexedIn, unindexedLines } from "../../unindexed.js";
import type { ViewContext, ViewServer } from "../../view.js";
import { eventLine } from "../events/line.js";
import { type BlockDetail, type BlockItem, type BlockLine, type NodeBlock, manifest } from "./view.js";

/** Maximum number of transactions and events on a block's page. */
const MOST = 500;

function find({ database }: ViewContext, id: string): BlockLine | undefined {
  return /^0x[0-9a-f]{64}$/i.test(id)
    ? database.get<BlockLine>("SELECT * FROM blocks WHERE hash = ?", id.toLowerCase())
    : database.get<BlockLine>("SELECT * FROM blocks WHERE number = ?", Number(id));
}

const SELECTIONS: Readonly<Record<string, string>> = {
  all: "",
  used: "WHERE transactions > 0",
  mesh: "WHERE ours > 0",
};

/** Counts the empty blocks that directly follow a block. Blocks that the index has deleted may not have been empty. */
function emptyAfter(database: Database, block: number): number {
  const first = (rest: string, number: number): number | undefined =>
    database.get<{ number: number }>(`SELECT number FROM blocks WHERE ${rest} LIMIT 1`, number)?.number;
  if (first("number = ? AND transactions = 0", block + 1) === undefined) return 0;
  const used = first("number > ? AND transactions > 0 ORDER BY number", block);
  return (used === undefined ? Number(first("number > ? ORDER BY number DESC", block)) : used - 1) - block;
}

function resultsFor(block: Pick<BlockLine, "number"> | undefined): Found[] {
  return block === undefined
    ? []
    : [{ kind: "Block", title: `Block ${block.number}`, path: `/blocks/${block.number}` }];
}

const ID = /^(\d{1,15}|0x[0-9a-fA-F]{64})$/;
const BLOCK = matching("number or hash of the block", {
  wanted: "a block's number or hash",
  pattern: ID,
  example(database) {
    const newest = database.get<{ number: number }>("SELECT number FROM blocks ORDER BY number DESC LIMIT 1");
    return newest === undefined ? undefined : String(newest.number);
  },
});

export const view: ViewServer = {
  manifest,
  routes: [
    {
      path: "/blocks",
      about: "Blocks of the chain: all, those with transactions, or those with activity of the mesh",
      parameters: {
        show: oneOf(
          "which blocks; `used` leaves out empty ones, and counts them in `emptyAfter`",
          Object.keys(SELECTIONS),
          "all",
        ),
      },
      list: {},
      answer({ database }, query): Page<BlockItem> {
        const show = query.required("show");
        return readPage<BlockLine, BlockItem>(database, query, {
          sql: `SELECT * FROM blocks ${SELECTIONS[show]}`,
          key: "number",
          counts: "blocks",
          item: (row) => (show === "used" ? { ...row, emptyAfter: emptyAfter(database, row.number) } : row),
        });
      },
    },
    {
      path: "/blocks/:id",
      about: "A block with up to 500 of the mesh's transactions and events",
      missing: "the block is not indexed",
      parameters: { id: BLOCK },
      answer(context, query): BlockDetail {
        const id = query.required("id");
        const block = find(context, id);
        if (block === undefined) throw notFound(`block ${id} in the index`);
        const { database } = context;
        const rows = <T>(table: "events" | "transactions"): T[] =>
          database.all<T>(
            `SELECT * FROM ${table} WHERE id >= ? AND id < ? ORDER BY id LIMIT ?`,
            rowNumber(block.number, 0, "transaction"),
            rowNumber(block.number + 1, 0, "transaction"),
            MOST,
          );
        const transactions = rows<TransactionRow>("transactions");
        const events = rows<EventRow>("events");
        return {
          ...block,
          ourTransactions: transactions.map(transactionLine),
          ourEvents: events.map((row) => eventLine(database, row)),
        };
      },
    },
    {
      path: "/blocks/:id/node",
      about: "Any block of the chain, with up to 500 of its transactions that the index lacks",
      missing: "the node does not know the block",
      parameters: { id: BLOCK },
      asksNode: true,
      async answer(context, query): Promise<NodeBlock> {
        const id = query.hex("id");
        const block = await new Chain(context.endpoint).block(id);
        if (block === undefined) throw notOnChain(context, `block ${id}`);
        const lines = unindexedIn(context.database, block);
        return {
          ...block,
          transactions: block.transactions.length,
          unindexed: await unindexedLines(context, lines.slice(0, MOST)),
          unindexedCount: lines.length,
        };
      },
    },
    {
      path: "/blocks/:id/raw",
      about: "A block as returned by the node",
      parameters: { id: BLOCK },
      asksNode: true,
      answer({ endpoint }, query) {
        const id = query.required("id");
        return id.startsWith("0x")
          ? endpoint.send("eth_getBlockByHash", [id, false])
          : endpoint.send("eth_getBlockByNumber", [hexNumber(Number(id)), false]);
      },
    },
  ],
  search: (context, text) => (ID.test(text) ? resultsFor(find(context, text)) : []),
  searchNode: async ({ endpoint }, hash) => resultsFor(await new Chain(endpoint).block(hash)),
};
