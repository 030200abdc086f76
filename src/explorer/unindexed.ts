/**
 * Transactions that the index does not keep, such as calls of a user's own contract. They are read from the node when a
 * page needs them, so that the index does not grow with the traffic of a public chain. The index is the explorer's
 * SQLite database of the mesh's blocks, transactions and events.
 */
import { HttpError } from "../base/net/error-body.js";
import { Chain, type ChainBlock, type SentTransaction } from "./chain.js";
import type { Database } from "./database.js";
import type { PlainTransaction, Source, UnindexedLine } from "./lines.js";
import { ProjectDecoder, SELECTOR_LENGTH, addressesIn } from "./project/project-decoder.js";
import type { ViewContext } from "./view.js";

/** Transactions that one list decodes, and logs of each. */
const DECODED = { transactions: 100, logs: 8 } as const;

export function plainTransaction({ hash, from, to, value, input }: SentTransaction): PlainTransaction {
  const isCall = to !== undefined && input.length >= SELECTOR_LENGTH;
  const selector = isCall ? input.slice(0, SELECTOR_LENGTH) : null;
  return { hash, sender: from, recipient: to ?? null, value: value.toString(), selector };
}

export type Unindexed = SentTransaction & Source;

/** Returns the transactions of a block that the index lacks, in the order of the block. */
export function unindexedIn(database: Database, { number, time, transactions }: ChainBlock): Unindexed[] {
  return transactions
    .filter(({ hash }) => database.get("SELECT 1 FROM transactions WHERE hash = ?", hash) === undefined)
    .map((transaction) => ({ ...transaction, block: number, time }));
}

/** Converts transactions to the lines of a list, and decodes the first ones with the project's artifacts. */
export async function unindexedLines(context: ViewContext, all: readonly Unindexed[]): Promise<UnindexedLine[]> {
  const first = context.artifacts === undefined ? [] : all.slice(0, DECODED.transactions);
  const outcomes = (await new Chain(context.endpoint).outcomes(first.map(({ hash }) => hash))).map(
    (outcome) => outcome && { ...outcome, logs: outcome.logs.slice(0, DECODED.logs) },
  );
  const project = await ProjectDecoder.open(
    context,
    first.flatMap((one, i) => addressesIn(one, outcomes[i])),
  );
  return all.map((one, i) => ({
    ...plainTransaction(one),
    block: one.block,
    time: one.time,
    project: outcomes[i] && project.activity(one, outcomes[i]),
  }));
}

export function notOnChain({ endpoint }: ViewContext, what: string): HttpError {
  return new HttpError(`the node of chain ${endpoint.chainId} has no ${what}`, {
    status: 404,
    kind: "usage",
    code: "not-found",
    advice: "Check the value, and that it belongs to this chain. A development node may lose its blocks at a restart.",
  });
}
