/** Runs anvil as the persistent chain's execution engine: state in memory, mining on request, and no files. */
import { gunzipSync, gzipSync } from "node:zlib";

import { fromHex0x, toHex0x } from "../../base/encoding/hex.js";
import * as v from "../../base/encoding/schema.js";
import { readAnswer } from "../../ledger/answers.js";
import { LedgerError } from "../../ledger/errors.js";
import { type LocalNode, type LocalNodeOptions, startLocalNode } from "../../ledger/local-node.js";
import { JsonRpcSocket } from "../../ledger/socket.js";
import {
  type KeptBlock,
  type RpcBlock,
  type SavedState,
  quantity,
  HEADER_FIELDS,
  RPC_BLOCK,
  RPC_RECEIPT,
} from "./blocks.js";

/** A JSON-RPC response without its envelope. */
export type Outcome =
  | { readonly result: unknown }
  | { readonly error: { readonly code: number; readonly message: string; readonly data?: unknown } };

/** Timeout of a request to anvil. It is long, since the machine may be suspended during a request. */
const REQUEST_MILLISECONDS = 600_000;
/**
 * The contract of EIP-2935 is removed: no contract of a mesh reads it, and its 8,191 slots would be hashed for each block,
 * copied with each past state, and give each empty block another state root.
 */
const WITHOUT_BLOCK_HASHES = {
  "0x0000f90827f1c53a10cb7a02335b175320002935": { nonce: 1, balance: "0x0", code: "0x", storage: {} },
} as const;

const OUTCOME = v.object({
  result: v.optional(v.unknown()),
  error: v.optional(v.looseObject({ code: v.number(), message: v.string() })),
});

/** Transactions by status, sender and nonce. */
const POOL = v.record(v.record(v.record(v.object({ hash: v.string() }))));

export class Engine {
  readonly node: LocalNode;
  readonly #socket: JsonRpcSocket;
  readonly #requests = new Set<Promise<unknown>>();

  private constructor(node: LocalNode, socket: JsonRpcSocket) {
    this.node = node;
    this.#socket = socket;
  }

  /**
   * Starts an anvil process and connects to it.
   * @throws LedgerError `node-ended`
   */
  static async start(options: Pick<LocalNodeOptions, "loadFile" | "genesisTime" | "accounts">): Promise<Engine> {
    const node = await startLocalNode({ kind: "anvil", driven: true, ...options });
    try {
      return new Engine(node, await JsonRpcSocket.open(node.webSocketUrl, "anvil", REQUEST_MILLISECONDS));
    } catch (error) {
      await node.stop();
      throw error;
    }
  }

  /** Starts an engine with the state after `block`. @param unlocked number of accounts for which it signs */
  static async startAt(block: RpcBlock, { accounts }: SavedState, unlocked = 20): Promise<Engine> {
    const engine = await Engine.start({ genesisTime: Number(block.timestamp), accounts: unlocked });
    try {
      await engine.#load(block, { ...accounts, ...WITHOUT_BLOCK_HASHES });
      return engine;
    } catch (error) {
      await engine.stop();
      throw error;
    }
  }

  /** Passes a client's request on. */
  async ask(method: string, params: readonly unknown[]): Promise<Outcome> {
    const request = this.#socket.request(method, params, REQUEST_MILLISECONDS);
    this.#requests.add(request);
    try {
      const { result, error } = readAnswer(OUTCOME, await request, "anvil");
      return error === undefined ? { result } : { error };
    } finally {
      this.#requests.delete(request);
    }
  }

  /** Sends a JSON-RPC request to anvil and returns the result. @throws LedgerError `rpc` */
  async call(method: string, ...params: unknown[]): Promise<unknown> {
    const outcome = await this.ask(method, params);
    if ("result" in outcome) return outcome.result;
    throw new LedgerError("rpc", `anvil refused ${method}: ${outcome.error.message}`, { method });
  }

  async #read<T>(schema: v.Schema<T>, method: string, ...params: unknown[]): Promise<T> {
    return readAnswer(schema, await this.call(method, ...params), "anvil");
  }

  /** Mines block `number` with the pending transactions. */
  async mine(number: number, timestamp: number): Promise<KeptBlock> {
    await this.call("evm_mine", { timestamp });
    const { block, receipts } = await this.block(number);
    const signed = block.transactions.map(({ hash }) => this.#read(v.string(), "eth_getRawTransactionByHash", hash));
    return { block, receipts, signed: await Promise.all(signed) };
  }

  /** Returns a block without its encoded transactions. */
  async block(number: number): Promise<KeptBlock> {
    const block = await this.#read(v.nullable(RPC_BLOCK), "eth_getBlockByNumber", quantity(number), true);
    if (block === null) throw new LedgerError("node-ended", `the local chain lacks block ${number}`, { number });
    const receipts = block.transactions.map(({ hash }) => this.#read(RPC_RECEIPT, "eth_getTransactionReceipt", hash));
    return { block, receipts: await Promise.all(receipts), signed: [] };
  }

  /**
   * Executes a stored block again. Another version of anvil may compute the same receipts but a different state root.
   * In that case the stored header is loaded, and the chain continues from it.
   * @returns whether the header is the same, so that proofs for this block are valid
   * @throws LedgerError `node-ended` if the receipts differ
   */
  async repeat({ block, signed }: KeptBlock): Promise<boolean> {
    for (const transaction of signed) await this.call("eth_sendRawTransaction", transaction);
    await this.call("evm_mine", { timestamp: Number(block.timestamp) });
    const again = await this.#read(v.looseObject(HEADER_FIELDS), "eth_getBlockByNumber", block.number, false);
    if (again.hash === block.hash) return true;
    if (["transactionsRoot", "receiptsRoot"].some((root) => again[root] !== block[root])) {
      const number = Number(block.number);
      const advice =
        "Start and stop the mesh once with the version of this program that ran last, or restore a backup.";
      const message = `the stored block ${number} of the local chain has another result when it is executed again`;
      throw new LedgerError("node-ended", message, { number }, undefined, advice);
    }
    await this.#load(block, {});
    return false;
  }

  async accounts(): Promise<SavedState["accounts"]> {
    const dump = gunzipSync(fromHex0x(await this.#read(v.string(), "anvil_dumpState")));
    return accountsOfDump(dump) as SavedState["accounts"];
  }

  /** Returns the encoded transactions that wait, such as for an earlier nonce. */
  async waiting(): Promise<string[]> {
    const senders = Object.values(await this.#read(POOL, "txpool_content")).flatMap((part) => Object.values(part));
    const all = senders.flatMap((byNonce) => Object.values(byNonce));
    return Promise.all(all.map(({ hash }) => this.#read(v.string(), "eth_getRawTransactionByHash", hash)));
  }

  /** Stops after the requests that have begun. */
  async stop(): Promise<void> {
    await Promise.allSettled(this.#requests);
    this.#socket.abandon();
    await this.node.stop();
  }

  /** Makes `header` the newest block, and sets these accounts. */
  async #load(header: RpcBlock, accounts: SavedState["accounts"]): Promise<void> {
    const block = {
      number: header.number,
      beneficiary: header["miner"],
      timestamp: header.timestamp,
      gas_limit: Number(header["gasLimit"]),
      basefee: Number(header["baseFeePerGas"]),
      difficulty: "0x0",
      prevrandao: header["mixHash"],
      blob_excess_gas_and_price: { excess_blob_gas: 0, blob_gasprice: 1 },
      slot_num: 0,
    };
    const blocks = [{ header: { ...header, transactions: undefined }, transactions: [], ommers: [] }];
    const state = { block, accounts, best_block_number: Number(header.number), blocks, transactions: [] };
    await this.call("anvil_loadState", toHex0x(gzipSync(JSON.stringify(state), { level: 1 })));
  }
}

/**
 * Reads the accounts from the start of anvil's JSON, without parsing the blocks after them. Returns undefined if the
 * accounts do not end within `start`.
 */
export function accountsOfDump(start: Buffer): SavedState["accounts"] | undefined {
  const end = start.indexOf(',"best_block_number"');
  if (end < 0) return undefined;
  const text = `${start.toString("utf8", 0, end)}}`;
  return v.readJson(v.object({ accounts: v.anyObject }), text, v.unexpected("the state of anvil")).accounts;
}
