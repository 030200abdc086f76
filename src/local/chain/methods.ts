/** JSON-RPC methods of the persistent chain: history comes from the store, state from the engine. */
import * as v from "../../base/encoding/schema.js";
import { isJsonObject } from "../../base/statements/json.js";
import { METADATA_METHOD, hardhatMetadata } from "../hardhat-metadata.js";
import { type KeptBlock, type RpcLog, quantity } from "./blocks.js";
import type { ChainStore } from "./chain-store.js";
import type { Outcome } from "./engine.js";
import { FINALITY_LAG, type Producer } from "./producer.js";

/** Error codes of JSON-RPC 2.0 and EIP-1474. */
export const RPC_ERROR = {
  parse: -32_700,
  request: -32_600,
  method: -32_601,
  params: -32_602,
  internal: -32_603,
  limit: -32_005,
} as const;
/** Maximum number of blocks with matching logs in one response to `eth_getLogs`. */
const MAXIMUM_LOG_BLOCKS = 10_000;

/**
 * The suggested priority fee, in wei per gas. At anvil's 1 gwei, posting revocation heads would use up the validators'
 * funds within months.
 */
const TIP = 1_000;

// Each machine of a spread mesh reaches this port, so no method may change code, storage or a nonce except by a signed
// transaction.
/** The engine signs only for the public development accounts, which have no role in a mesh. */
const SUBMITS = /^eth_send(Raw)?Transaction$/;
const FUNDS = /^(anvil|hardhat)_setBalance$/;
/** Methods that change no state. Whole name spaces would also admit a later engine's `debug_setHead` and the like. */
const READS = [
  /^(eth|debug|ots)_get[A-Z]/,
  /^eth_(call|callMany|estimateGas|createAccessList|simulateV1|fillTransaction|gasPrice|blobBaseFee|feeHistory)$/,
  /^eth_(chainId|networkId|config|syncing|protocolVersion|coinbase|hashrate|accounts|requestAccounts)$/,
  /^eth_(sign|signTransaction|signTypedData(_v[34])?|(new|newBlock|newPendingTransaction|uninstall)Filter)$/,
  /^(net_|web3_|trace_|debug_trace|ots_(has|search|trace))/,
  /^(debug_(codeByHash|dbGet)|txpool_(content|inspect|status)|anvil_(dumpState|nodeInfo))$/,
];

export class RpcError extends Error {
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

export interface LogFilter {
  /** The contract addresses to match. An empty list matches all, here and at each position of `topics`. */
  readonly addresses: readonly string[];
  readonly topics: readonly (readonly string[])[];
}

/** Answers a JSON-RPC request, from the stored history if possible. @throws RpcError */
export async function answer(
  store: ChainStore,
  producer: Producer,
  method: string,
  params: readonly unknown[],
): Promise<Outcome> {
  const result = fromHistory(store, method, params);
  if (result !== undefined) return { result };
  if (method === "eth_maxPriorityFeePerGas") return { result: quantity(TIP) };
  // Each transaction gets a block at once, and none is undone, so Ignition need not wait for five confirmations.
  if (method === "hardhat_getAutomine") return { result: true };
  if (SUBMITS.test(method)) return producer.submit(method, params);
  if (FUNDS.test(method)) return producer.alter(method, params);
  if (READS.some((names) => names.test(method))) return producer.read(method, params);
  if (method === "evm_mine" && params.length === 0) return producer.mine().then(() => ({ result: "0x0" }));
  throw new RpcError(
    RPC_ERROR.method,
    `a chain that is kept does not offer ${method.slice(0, 64)}; for that, run your own node and \`swarmkeep up --rpc\``,
  );
}

/**
 * Answers the methods that read blocks, transactions, receipts or logs from the store. Returns undefined for other
 * methods.
 */
function fromHistory(store: ChainStore, method: string, [first, second]: readonly unknown[]): unknown {
  const named = (): KeptBlock | undefined =>
    isHash(first) ? store.blockWithHash(first.toLowerCase()) : store.block(numberOf(store, first));
  switch (method) {
    case "eth_blockNumber":
      return quantity(store.newest);
    case "eth_getBlockByHash":
    case "eth_getBlockByNumber": {
      const block = named()?.block;
      if (block === undefined) return null;
      return second === true ? block : { ...block, transactions: block.transactions.map(({ hash }) => hash) };
    }
    case "eth_getBlockTransactionCountByHash":
    case "eth_getBlockTransactionCountByNumber": {
      const count = named()?.receipts.length;
      return count === undefined ? null : quantity(count);
    }
    case "eth_getBlockReceipts":
      return named()?.receipts ?? null;
    case "eth_getTransactionByHash":
    case "eth_getTransactionReceipt": {
      if (!isHash(first)) throw invalid("a hash", first);
      const kept = store.blockWithTransaction(first.toLowerCase());
      const index = kept?.block.transactions.findIndex(({ hash }) => hash === first.toLowerCase()) ?? -1;
      // Returning undefined forwards the request to the engine, which knows pending transactions.
      return method === "eth_getTransactionByHash" ? kept?.block.transactions[index] : (kept?.receipts[index] ?? null);
    }
    case "eth_getLogs":
      return logsOf(store, first);
    case METADATA_METHOD:
      return hardhatMetadata((store.block(0) as KeptBlock).block.hash, (store.block(store.newest) as KeptBlock).block);
    default:
      return undefined;
  }
}

function logsOf(store: ChainStore, given: unknown): readonly RpcLog[] {
  const filter = logFilter(given);
  const { fromBlock, toBlock, blockHash } = v.fieldsOf(given);
  if (blockHash !== undefined && blockHash !== null) {
    const kept = isHash(blockHash) ? store.blockWithHash(blockHash.toLowerCase()) : undefined;
    if (kept === undefined) throw invalid("the hash of a kept block", blockHash);
    return matchingLogs(kept, filter);
  }
  const [from, to] = [numberOf(store, fromBlock ?? "latest"), numberOf(store, toBlock ?? "latest")];
  const numbers = store.blocksWithLogs(from, to, filter.addresses, filter.topics[0] ?? []);
  if (numbers.length > MAXIMUM_LOG_BLOCKS) {
    throw new RpcError(
      RPC_ERROR.limit,
      `more than ${MAXIMUM_LOG_BLOCKS} blocks have such logs; request a shorter range`,
    );
  }
  return numbers.flatMap((number) => matchingLogs(store.block(number) as KeptBlock, filter));
}

/** Parses a JSON-RPC log filter. @throws RpcError */
export function logFilter(given: unknown): LogFilter {
  if (!isJsonObject(given)) throw invalid("a filter", given);
  const topics = given["topics"] ?? [];
  if (!Array.isArray(topics) || topics.length > 4) throw invalid("up to four topics", topics);
  return { addresses: hexList(given["address"], 20), topics: topics.map((choice: unknown) => hexList(choice, 32)) };
}

export function matchingLogs({ receipts }: KeptBlock, { addresses, topics }: LogFilter): readonly RpcLog[] {
  const admits = (choice: readonly string[], value = ""): boolean => choice.length === 0 || choice.includes(value);
  return receipts
    .flatMap(({ logs }) => logs)
    .filter((log) => admits(addresses, log.address) && topics.every((choice, i) => admits(choice, log.topics[i])));
}

function hexList(given: unknown, bytes: number): string[] {
  return [given ?? []].flat().map((value: unknown) => {
    if (isHex(value, bytes)) return value.toLowerCase();
    throw invalid(`${bytes} bytes`, value);
  });
}

function numberOf({ newest }: ChainStore, tag: unknown): number {
  if (tag === "latest" || tag === "pending") return newest;
  if (tag === "safe") return newest - FINALITY_LAG / 2;
  if (tag === "finalized") return newest - FINALITY_LAG;
  if (tag === "earliest") return 0;
  if (typeof tag === "string" && /^0x[0-9a-f]{1,13}$/i.test(tag)) return Number(tag);
  throw invalid("a block's number or tag", tag);
}

function isHash(value: unknown): value is string {
  return isHex(value, 32);
}

function isHex(value: unknown, bytes: number): value is string {
  return typeof value === "string" && value.length === 2 + 2 * bytes && /^0x[0-9a-fA-F]*$/.test(value);
}

function invalid(expected: string, found: unknown): RpcError {
  return new RpcError(
    RPC_ERROR.params,
    `expected ${expected}, not ${(JSON.stringify(found) ?? "nothing").slice(0, 80)}`,
  );
}
