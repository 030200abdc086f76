/** Reads blocks, receipts and logs from the node and checks their format. */
import { ZeroAddress, ZeroHash } from "ethers";

import * as v from "../base/encoding/schema.js";
import { readAnswer } from "../ledger/answers.js";
import { sendAll } from "../ledger/batch.js";
import type { Endpoint } from "../ledger/endpoint.js";
import { LedgerError } from "../ledger/errors.js";
import { LedgerSource, type LedgerLog, hexNumber } from "../ledger/source.js";
import { expectNotPruned } from "../ledger/node-history.js";

export interface ChainTransaction {
  readonly hash: string;
  readonly position: number;
  readonly from: string;
  /** Missing if the transaction creates a contract. */
  readonly to: string | undefined;
  readonly input: string;
  /** The transferred amount, in wei. */
  readonly value: bigint;
}

/** A transaction that may not be in a block yet. */
export type SentTransaction = Omit<ChainTransaction, "position">;

export interface ChainBlock {
  readonly number: number;
  readonly hash: string;
  readonly parent: string;
  /** Seconds since 1970. */
  readonly time: number;
  readonly gasUsed: number;
  readonly gasLimit: number;
  readonly transactions: readonly ChainTransaction[];
}

export interface Receipt {
  readonly ok: boolean;
  readonly gasUsed: number;
  /** Wei per unit of gas. */
  readonly gasPrice: bigint;
  readonly created: string | undefined;
}

export type ChainLog = Pick<LedgerLog, "address" | "topics" | "data">;

/** The receipt of a transaction, with all of its logs. */
export interface Outcome extends Receipt {
  readonly logs: readonly ChainLog[];
}

/** The outcome of a transaction, with its block. */
export interface Inclusion extends Outcome {
  readonly block: number;
  readonly time: number;
}

export class Chain {
  readonly endpoint: Endpoint;
  readonly #source: LedgerSource;

  constructor(endpoint: Endpoint) {
    this.endpoint = endpoint;
    this.#source = new LedgerSource({ endpoints: [endpoint], ownNode: true, finalityBlocks: 0 });
  }

  /** Number of the newest block. */
  async head(): Promise<number> {
    return Number(await this.endpoint.send("eth_blockNumber"));
  }

  /** Returns blocks `from` to `to`, as far as they exist. @throws LedgerError `bad-answer` */
  async blocks(from: number, to: number): Promise<readonly ChainBlock[]> {
    const numbers = Array.from({ length: to - from + 1 }, (_, i) => from + i);
    const lists = numbers.map((number) => [hexNumber(number), true]);
    const answers = await sendAll(this.endpoint, "eth_getBlockByNumber", lists);
    const end = answers.indexOf(null);
    if (end >= 0) await expectNotPruned(this.endpoint, from + end, "it returns no such block");
    const blocks = answers.slice(0, end < 0 ? answers.length : end).map((answer, i) => {
      const block = blockOf(answer, this.endpoint.label);
      if (block.number === from + i) return block;
      throw new LedgerError(
        "bad-answer",
        `${this.endpoint.label} returned block ${block.number} instead of block ${from + i}`,
      );
    });
    // Hardhat omits the parent hash of most blocks that one call of `hardhat_mine` adds.
    const lacksParent = ({ number, parent }: ChainBlock): boolean => number > 0 && parent === ZeroHash;
    const before = blocks[0] !== undefined && lacksParent(blocks[0]) ? await this.hashOf(from - 1) : undefined;
    return blocks.map((block, i) =>
      lacksParent(block) ? { ...block, parent: blocks[i - 1]?.hash ?? before ?? ZeroHash } : block,
    );
  }

  /**
   * Fetches a block; undefined if the node does not know it.
   * @param id its hash, or its decimal number
   */
  async block(id: string): Promise<ChainBlock | undefined> {
    const answer = await (id.startsWith("0x")
      ? this.endpoint.send("eth_getBlockByHash", [id, true])
      : this.endpoint.send("eth_getBlockByNumber", [hexNumber(Number(id)), true]));
    return answer === null ? undefined : blockOf(answer, this.endpoint.label);
  }

  /** Returns a mined or pending transaction; undefined for an unknown one. */
  async transaction(id: string): Promise<SentTransaction | undefined> {
    const answer = await this.endpoint.send("eth_getTransactionByHash", [id]);
    return answer === null ? undefined : transactionOf(answer, 0, this.endpoint.label);
  }

  /** Returns transactions in order; undefined for each that the node lacks. */
  async transactions(hashes: readonly string[]): Promise<readonly (SentTransaction | undefined)[]> {
    const lists = hashes.map((hash) => [hash]);
    const answers = await sendAll(this.endpoint, "eth_getTransactionByHash", lists);
    return answers.map((answer) => (answer === null ? undefined : transactionOf(answer, 0, this.endpoint.label)));
  }

  /** Fetches a transaction's receipt, logs and block time; undefined if it is not mined. */
  async inclusion(id: string): Promise<Inclusion | undefined> {
    const { label } = this.endpoint;
    const receipt = readAnswer(
      v.nullable(v.anyObject),
      await this.endpoint.send("eth_getTransactionReceipt", [id]),
      this.endpoint.label,
    );
    if (receipt === null) return undefined;
    const header = await this.endpoint.send("eth_getBlockByHash", [receipt["blockHash"], false]);
    if (header === null) return undefined;
    return {
      ...outcomeOf(receipt, id, label),
      block: count(receipt["blockNumber"], label, "blockNumber"),
      time: count(v.fieldsOf(header)["timestamp"], label, "timestamp"),
    };
  }

  /** Outcomes of transactions, in order; undefined for each whose receipt the node lacks. */
  async outcomes(hashes: readonly string[]): Promise<readonly (Outcome | undefined)[]> {
    const lists = hashes.map((hash) => [hash]);
    const answers = await sendAll(this.endpoint, "eth_getTransactionReceipt", lists);
    const { label } = this.endpoint;
    return answers.map((answer, i) => (answer === null ? undefined : outcomeOf(answer, String(hashes[i]), label)));
  }

  /** Returns the hash of the block with this number; undefined if there is none. */
  async hashOf(number: number): Promise<string | undefined> {
    const answer = await this.endpoint.send("eth_getBlockByNumber", [hexNumber(number), false]);
    const hash = v.fieldsOf(answer)["hash"];
    return typeof hash === "string" ? hash.toLowerCase() : undefined;
  }

  async logs(addresses: readonly string[], from: number, to: number): Promise<readonly LedgerLog[]> {
    return this.#source.logs(addresses, from, to);
  }

  /**
   * Receipts of transactions, in order.
   * @param block the earliest that has one of them
   * @throws LedgerError `behind` if the node does not have one yet, `history-missing` if it has dropped it
   */
  async receipts(hashes: readonly string[], block: number): Promise<readonly Receipt[]> {
    const lists = hashes.map((hash) => [hash]);
    const answers = await sendAll(this.endpoint, "eth_getTransactionReceipt", lists);
    const absent = hashes[answers.indexOf(null)];
    if (absent !== undefined) await expectNotPruned(this.endpoint, block, `it returns no receipt for ${absent}`);
    return answers.map((answer, i) => receiptOf(answer, String(hashes[i]), this.endpoint.label));
  }
}

function outcomeOf(answer: unknown, hash: string, label: string): Outcome {
  const logs = list(v.fieldsOf(answer)["logs"], label, "logs").map((entry) => logOf(entry, label));
  return { ...receiptOf(answer, hash, label), logs };
}

function receiptOf(answer: unknown, hash: string, label: string): Receipt {
  if (answer === null) throw new LedgerError("behind", `${label} has no receipt for ${hash}`, { hash });
  const receipt = v.fieldsOf(answer);
  const created = receipt["contractAddress"];
  return {
    // Every supported chain reports `status`: it came with the Byzantium fork, long before the BLS precompiles
    // (EIP-2537) that a mesh needs.
    ok: receipt["status"] !== "0x0",
    gasUsed: count(receipt["gasUsed"], label, "gasUsed"),
    gasPrice: amount(receipt["effectiveGasPrice"] ?? "0x0", label, "effectiveGasPrice"),
    created: typeof created === "string" ? created.toLowerCase() : undefined,
  };
}

/** Parses a block from a JSON-RPC response. @throws LedgerError `bad-answer` */
export function blockOf(answer: unknown, label: string): ChainBlock {
  const block = v.fieldsOf(answer);
  const transactions = list(block["transactions"], label, "transactions");
  return {
    number: count(block["number"], label, "number"),
    hash: hash(block["hash"], label, "hash"),
    parent: hash(block["parentHash"], label, "parentHash"),
    time: count(block["timestamp"], label, "timestamp"),
    gasUsed: count(block["gasUsed"], label, "gasUsed"),
    gasLimit: count(block["gasLimit"], label, "gasLimit"),
    transactions: transactions.map((entry: unknown, position) => transactionOf(entry, position, label)),
  };
}

function transactionOf(entry: unknown, position: number, label: string): ChainTransaction {
  const transaction = v.fieldsOf(entry);
  // A system transaction, or a type of a later fork, may lack any field but its hash.
  const { to, from, input, value } = transaction;
  return {
    hash: hash(transaction["hash"], label, "hash"),
    position,
    from: matching(from ?? ZeroAddress, /^0x[0-9a-f]{40}$/i, label, "from"),
    to: typeof to === "string" ? matching(to, /^0x[0-9a-f]{40}$/i, label, "to") : undefined,
    input: matching(input ?? "0x", /^0x([0-9a-f]{2})*$/i, label, "input"),
    value: amount(value ?? "0x0", label, "value"),
  };
}

function logOf(entry: unknown, label: string): ChainLog {
  const log = v.fieldsOf(entry);
  return {
    address: matching(log["address"], /^0x[0-9a-f]{40}$/i, label, "address"),
    topics: list(log["topics"], label, "topics").map((topic) => hash(topic, label, "topic")),
    data: matching(log["data"], /^0x[0-9a-f]*$/i, label, "data"),
  };
}

function list(value: unknown, label: string, field: string): readonly unknown[] {
  if (!Array.isArray(value)) throw bad(label, field, value);
  return value;
}

function matching(value: unknown, pattern: RegExp, label: string, field: string): string {
  if (typeof value !== "string" || !pattern.test(value)) throw bad(label, field, value);
  return value.toLowerCase();
}

function hash(value: unknown, label: string, field: string): string {
  return matching(value, /^0x[0-9a-f]{64}$/i, label, field);
}

function count(value: unknown, label: string, field: string): number {
  return Number(matching(value, /^0x[0-9a-f]{1,13}$/i, label, field));
}

function amount(value: unknown, label: string, field: string): bigint {
  return BigInt(matching(value, /^0x[0-9a-f]{1,64}$/i, label, field));
}

function bad(label: string, field: string, value: unknown): LedgerError {
  const found = (JSON.stringify(value) ?? "nothing").slice(0, 80);
  return new LedgerError("bad-answer", `${label} returned ${found} as ${field} of a block or transaction`, { field });
}
