/** Finds an address's newest transactions outside the mesh. Nodes have no index by address, so blocks are searched. */
import { Chain } from "../../chain.js";
import type { Database } from "../../database.js";
import { unindexedIn, unindexedLines } from "../../unindexed.js";
import type { ViewContext } from "../../view.js";
import type { RecentTransactions } from "./view.js";

/** Limits of the node's work for one request. The search ends with the block that reaches one of them. */
export const SEARCHED = { blocks: 100, transactions: 1_000 } as const;

export async function recentOf(context: ViewContext, address: string): Promise<RecentTransactions> {
  const { database, endpoint } = context;
  const chain = new Chain(endpoint);
  const { numbers, fromBlock } = blocksToSearch(database);
  const lines = (await chain.blocksAt(numbers)).flatMap((block) => unindexedIn(database, block).toReversed());
  const creations = lines.filter(({ to }) => to === undefined).map(({ hash }) => hash);
  const receipts = await chain.receipts(creations, fromBlock);
  const creation = creations[receipts.findIndex(({ created }) => created === address)];
  const transactions = lines.filter(({ hash, from, to }) => from === address || to === address || hash === creation);
  return { fromBlock, transactions: await unindexedLines(context, transactions) };
}

/** Returns the newest blocks that have other transactions than those of the mesh, newest first. */
function blocksToSearch(database: Database): { readonly numbers: readonly number[]; readonly fromBlock: number } {
  const rows = database.all<{ number: number; transactions: number }>(
    "SELECT number, transactions FROM blocks WHERE transactions > ours ORDER BY number DESC LIMIT ?",
    SEARCHED.blocks,
  );
  const first = firstContiguous(database);
  const numbers: number[] = [];
  let total = 0;
  for (const { number, transactions } of rows) {
    if (number < first) break;
    numbers.push(number);
    total += transactions;
    if (numbers.length === SEARCHED.blocks || total >= SEARCHED.transactions) return { numbers, fromBlock: number };
  }
  return { numbers, fromBlock: first };
}

/**
 * Returns the block from which the database has no gaps. Before it, blocks without activity of the mesh have been
 * deleted.
 */
function firstContiguous(database: Database): number {
  const sql =
    "SELECT number FROM blocks b WHERE NOT EXISTS (SELECT 1 FROM blocks WHERE number = b.number - 1) ORDER BY number DESC LIMIT 1";
  return database.get<{ number: number }>(sql)?.number ?? 0;
}
