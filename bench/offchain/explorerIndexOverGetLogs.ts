/**
 * Time in which the explorer indexes a chain, relative to one plain `eth_getLogs` for the same blocks. The index also
 * contains each block, each transaction with its receipt, and the decoded events. Two more figures of the same run show
 * how much other ways of reading the chain can save.
 */
import { type Chain, type ChainBlock, blockOf } from "../../src/explorer/chain.js";
import type { IndexerOptions } from "../../src/explorer/indexer.js";
import { sendAll } from "../../src/ledger/batch.js";
import { hexNumber } from "../../src/ledger/source.js";
import type { OffchainFigure } from "../figure.js";
import { timeRatio } from "../ratio.js";
import { withIndexedChain } from "./indexing.js";

type Source = IndexerOptions["chain"];

function sourceOf(chain: Chain): Source {
  return {
    head: () => chain.head(),
    hashOf: (number) => chain.hashOf(number),
    blocks: (from, to) => chain.blocks(from, to),
    logs: (addresses, from, to) => chain.logs(addresses, from, to),
    receipts: (hashes, block) => chain.receipts(hashes, block),
  };
}

/** Asks the node only once for each answer. */
function remembering(chain: Chain): Source {
  const once = <A extends unknown[], R>(ask: (...args: A) => R): ((...args: A) => R) => {
    const known = new Map<string, R>();
    return (...args) => {
      // The first and last hash identify a list of receipts.
      const key = String(args.map((arg) => (Array.isArray(arg) ? [arg[0], arg.at(-1)] : arg)));
      if (!known.has(key)) known.set(key, ask(...args));
      return known.get(key) as R;
    };
  };
  const { head, hashOf, blocks, logs, receipts } = sourceOf(chain);
  return { head: once(head), hashOf, blocks: once(blocks), logs: once(logs), receipts: once(receipts) };
}

/** Reads only the hashes of transactions, as an index would that fetches calls on demand. Their receipts are read as usual. */
function withoutCalls(chain: Chain): Source {
  const { endpoint } = chain;
  const unknown = { from: `0x${"0".repeat(40)}`, input: "0x", value: "0x0" };
  const blocks = async (from: number, to: number): Promise<ChainBlock[]> => {
    const lists = Array.from({ length: to - from + 1 }, (_, i) => [hexNumber(from + i), false]);
    const answers = (await sendAll(endpoint, "eth_getBlockByNumber", lists)) as { transactions: string[] }[];
    return answers.map((block) =>
      blockOf({ ...block, transactions: block.transactions.map((hash) => ({ hash, ...unknown })) }, endpoint.label),
    );
  };
  return { ...sourceOf(chain), blocks };
}

const measure: OffchainFigure["measure"] = () =>
  withIndexedChain(async (bench) => {
    const ratio = (source: Source): Promise<number> =>
      timeRatio({
        measured: async () => void (await bench.index(source)),
        unit: () => bench.getLogs(),
        count: 1,
        turns: 5,
      });
    return {
      explorerIndexOverGetLogs: await ratio(bench.chain),
      explorerWithoutCallsOverGetLogs: await ratio(withoutCalls(bench.chain)),
      explorerWriteOverGetLogs: await ratio(remembering(bench.chain)),
    };
  });

const common = { goal: undefined, best: undefined, source: undefined, measure };

export const explorerIndexOverGetLogs: OffchainFigure = {
  ...common,
  operation: "explorerIndexOverGetLogs",
  goal: 5,
  unit: "x one eth_getLogs of the same blocks",
};

export const explorerWithoutCallsOverGetLogs: OffchainFigure = {
  ...common,
  operation: "explorerWithoutCallsOverGetLogs",
  unit: "x the same, for an index without the calls of transactions",
};

export const explorerWriteOverGetLogs: OffchainFigure = {
  ...common,
  operation: "explorerWriteOverGetLogs",
  unit: "x the same, to decode and write the index with the node's answers in memory",
};
