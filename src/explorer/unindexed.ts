/**
 * Transactions that the index does not keep, such as calls of a user's own contract. They are read from the node when a
 * page needs them, so that the index does not grow with the traffic of a public chain. The index is the explorer's
 * SQLite database of the mesh's blocks, transactions and events.
 */
import { HttpError } from "../base/net/error-body.js";
import type { ChainBlock, SentTransaction } from "./chain.js";
import type { Database } from "./database.js";
import type { PlainTransaction, UnindexedLine } from "./lines.js";
import type { ViewContext } from "./view.js";

/** Length of `0x` and the four bytes that select a function. */
const SELECTOR_LENGTH = 10;

export function plainTransaction({ hash, from, to, value, input }: SentTransaction): PlainTransaction {
  const isCall = to !== undefined && input.length >= SELECTOR_LENGTH;
  const selector = isCall ? input.slice(0, SELECTOR_LENGTH) : null;
  return { hash, sender: from, recipient: to ?? null, value: value.toString(), selector };
}

/** Returns the transactions of a block that the index lacks, in the order of the block. */
export function unindexedIn(database: Database, { number, time, transactions }: ChainBlock): UnindexedLine[] {
  return transactions
    .filter(({ hash }) => database.get("SELECT 1 FROM transactions WHERE hash = ?", hash) === undefined)
    .map((transaction) => ({ ...plainTransaction(transaction), block: number, time }));
}

export function notOnChain({ endpoint }: ViewContext, what: string): HttpError {
  return new HttpError(`the node of chain ${endpoint.chainId} has no ${what}`, {
    status: 404,
    kind: "usage",
    code: "not-found",
    advice: "Check the value, and that it belongs to this chain. A development node may lose its blocks at a restart.",
  });
}
