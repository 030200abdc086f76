/**
 * Lists the mesh's transactions, newest first, shows a single one with its events, and any other of the chain as the
 * node reports it.
 */
import * as v from "../../../base/encoding/schema.js";
import { readAnswer } from "../../../ledger/answers.js";
import { LedgerError } from "../../../ledger/errors.js";
import { isLibraryError, revertError } from "../../../ledger/reverts.js";
import { Chain, type SentTransaction } from "../../chain.js";
import { shownBytes, shownText } from "../../decoding.js";
import type { Page, TransactionLine } from "../../lines.js";
import { SHOW, TRANSACTION } from "../../parameters.js";
import { ProjectDecoder, addressesIn } from "../../project/project-decoder.js";
import { notFound } from "../../query.js";
import { mentioning, readPage } from "../../lists.js";
import { type EventRow, type TransactionRow, argsOf, transactionLine } from "../../records.js";
import { notOnChain, plainTransaction } from "../../unindexed.js";
import type { ViewContext, ViewServer } from "../../view.js";
import { eventLine } from "../events/line.js";
import { remarksOnArguments } from "../shards/remarks.js";
import { type Failure, type NodeTransaction, type TransactionDetail, manifest } from "./view.js";

const MOST = 500;

function rowOf({ database }: ViewContext, hash: string): TransactionRow | undefined {
  return database.get<TransactionRow>("SELECT * FROM transactions WHERE hash = ?", hash);
}

function explainedArguments(row: TransactionRow | EventRow): Pick<TransactionDetail, "args" | "remarks"> {
  const args = argsOf(row);
  return { args, remarks: remarksOnArguments(row.contract, args) };
}

async function fromNode(context: ViewContext, hash: string): Promise<NodeTransaction> {
  const chain = new Chain(context.endpoint);
  const [transaction, inclusion] = await Promise.all([chain.transaction(hash), chain.inclusion(hash)]);
  if (transaction === undefined) throw notOnChain(context, `transaction ${hash}`);
  const shown = inclusion && { ...inclusion, logs: inclusion.logs.slice(0, MOST) };
  const project = (await ProjectDecoder.open(context, addressesIn(transaction, shown))).activity(transaction, shown);
  const sent = { ...plainTransaction(transaction), input: shownBytes(transaction.input), project };
  if (inclusion === undefined) return { ...sent, mined: null };
  const { ok, gasPrice, created = null, logs } = inclusion;
  const mined = {
    ...inclusion,
    gasPrice: gasPrice.toString(),
    // Report the address only on success: the receipt of a failed deployment names one too.
    created: ok ? created : null,
    logs: logs.slice(0, MOST).map((log) => ({ ...log, data: shownBytes(log.data) })),
    logCount: logs.length,
  };
  return { ...sent, mined };
}

const SENT = v.object(v.each(["from", "to", "input", "value", "gas", "blockNumber"], v.nullish(v.string())));

/** Determines why a transaction failed: the node repeats its call on the previous block. */
async function reasonOf(context: ViewContext, hash: string): Promise<Failure> {
  const { endpoint } = context;
  const transaction = readAnswer(
    v.nullable(SENT),
    await endpoint.send("eth_getTransactionByHash", [hash]),
    endpoint.label,
  );
  if (transaction === null) throw notFound(`transaction ${hash} at the node`);
  const { from, to, input, value, gas, blockNumber } = transaction;
  const before = `0x${(BigInt(blockNumber ?? "0x1") - 1n).toString(16)}`;
  try {
    await endpoint.send("eth_call", [{ from, to, data: input, value, gas }, before]);
    return {
      reason:
        "it succeeds when repeated on the previous block, so an earlier transaction in the same block made it fail",
    };
  } catch (error) {
    if (!(error instanceof LedgerError) || error.code !== "rpc") throw error;
    const { data, message } = error.details as { readonly data?: string; readonly message?: string };
    // The replay itself failed, for example because the node has pruned the state. geth does so after 128 blocks.
    if (data === undefined && !/revert/i.test(String(message)))
      return { reason: `the node cannot repeat it: ${message}` };
    return explained(context, { to: to?.toLowerCase(), input: input ?? "0x" }, data);
  }
}

/**
 * Explains revert data. An error that the called contract declares comes first, since an error of the mesh may have the
 * same selector and another meaning. Then come the mesh's sentences, also for DeviceMessages, and last a guess.
 */
async function explained(
  context: ViewContext,
  call: Pick<SentTransaction, "to" | "input">,
  data: string | undefined,
): Promise<Failure> {
  const known = revertError(data, "carry out the call");
  const project = await ProjectDecoder.open(context, call.to === undefined ? [] : [call.to]);
  const error = data === undefined ? undefined : project.error(call, data);
  const isOwn = error?.match === "code" && !isLibraryError(String(data));
  if (error === undefined || (!isOwn && "error" in known.details)) return { reason: shownText(known.message) };
  const reason = isOwn
    ? `the project's ${error.contract.name} reverted with ${error.name}`
    : `the call reverted with an error that has the selector of ${error.name}`;
  return { reason, project: error };
}

export const view: ViewServer = {
  manifest,
  routes: [
    {
      path: "/transactions",
      about: "Transactions that called a contract of the mesh or emitted one of its events",
      parameters: { show: SHOW },
      list: { sorts: { gas: "gasUsed" }, filters: ["account", "fleet"] },
      answer: ({ database }, query): Page<TransactionLine> =>
        readPage<TransactionRow, TransactionLine>(database, query, {
          ...mentioning<TransactionRow>(database, "transactions", query),
          item: transactionLine,
        }),
    },
    {
      path: "/transactions/:hash",
      about: "A transaction with its decoded call and events",
      missing: "the transaction is unknown, or does not concern the mesh",
      parameters: { hash: TRANSACTION },
      answer(context, query): TransactionDetail {
        const hash = query.hex("hash");
        const row = rowOf(context, hash);
        if (row === undefined) throw notFound(`transaction ${hash} that concerns this mesh`);
        const events = context.database.all<EventRow>(
          "SELECT * FROM events WHERE hash = ? ORDER BY id LIMIT ?",
          hash,
          MOST,
        );
        return {
          ...transactionLine(row),
          ...explainedArguments(row),
          events: events.map((event) => ({ ...eventLine(context.database, event), ...explainedArguments(event) })),
        };
      },
    },
    {
      path: "/transactions/:hash/node",
      about:
        "Any transaction of the chain, also a pending one, with its outcome and up to 500 events, which only the project's artifacts decode",
      missing: "the node does not know the transaction",
      parameters: { hash: TRANSACTION },
      asksNode: true,
      answer: (context, query) => fromNode(context, query.hex("hash")),
    },
    {
      path: "/transactions/:hash/raw",
      about: "Any transaction of the chain and its receipt, as returned by the node",
      missing: "the node does not know the transaction",
      parameters: { hash: TRANSACTION },
      asksNode: true,
      async answer({ endpoint }, query) {
        const hash = query.hex("hash");
        const [transaction, receipt] = await Promise.all([
          endpoint.send("eth_getTransactionByHash", [hash]),
          endpoint.send("eth_getTransactionReceipt", [hash]),
        ]);
        if (transaction === null) throw notFound(`transaction ${hash} at the node`);
        return { transaction, receipt };
      },
    },
    {
      path: "/transactions/:hash/reason",
      about: "Why a transaction failed: the node repeats it on the previous block",
      missing: "the node does not know the transaction",
      parameters: { hash: TRANSACTION },
      asksNode: true,
      answer: (context, query) => reasonOf(context, query.hex("hash")),
    },
  ],
  search(context, text) {
    // A complete hash, or its beginning as displayed on pages.
    const [, digits] = /^0x([0-9a-f]{6,64})$/i.exec(text) ?? /^([0-9a-f]{64})$/i.exec(text) ?? [];
    if (digits === undefined) return [];
    const key = `0x${digits.toLowerCase()}`;
    const rows = context.database.all<{ hash: string }>(
      "SELECT hash FROM transactions WHERE hash >= ? AND hash < ? ORDER BY hash LIMIT 5",
      key,
      `${key}g`,
    );
    return rows.map(({ hash }) => ({ kind: "Transaction", title: hash, path: `/transactions/${hash}` }));
  },
  async searchNode({ endpoint }, hash) {
    const found = await new Chain(endpoint).transaction(hash);
    return found === undefined ? [] : [{ kind: "Transaction", title: hash, path: `/transactions/${hash}` }];
  },
};
