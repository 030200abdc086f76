/**
 * A validator's view of the chain: one node of its own, or two or more endpoints that must agree (docs/protocol.md,
 * section 2.1, finality). Nothing above the finalised block is read. Headers are hashed here and storage words verified
 * by proofs, whichever endpoint answers.
 */
import { toBeHex } from "ethers";

import { BoundedMap } from "../collections/bounded-map.js";
import { Pace } from "../runtime/pace.js";
import type { Endpoint } from "./endpoint.js";
import { LedgerError } from "./errors.js";
import { timedBlock } from "./finality.js";
import { expectLogsServed, expectNotPruned } from "./node-history.js";
import { LAG_BLOCKS } from "./pruning.js";
import type { ProvenStorage } from "./proven-storage.js";
import { verifyAccount, verifyHeader, verifyStorage, type VerifiedHeader } from "./state-proof.js";

export interface SourceOptions {
  /** The validator's own node, or several endpoints that must agree. */
  readonly endpoints: readonly Endpoint[];
  /** Must be true for a single endpoint: another party's node alone is not trusted. */
  readonly ownNode: boolean;
  /** Genesis parameter: 0 for the `finalized` tag, else the number of blocks below the head. */
  readonly finalityBlocks: number;
}

/** A contract log from JSON-RPC with checked format; hex in lower case. */
export interface LedgerLog {
  readonly address: string;
  readonly topics: readonly string[];
  readonly data: string;
  readonly blockNumber: number;
  readonly blockHash: string;
  readonly transactionHash: string;
  /** Position in the block. */
  readonly logIndex: number;
}

export interface LedgerTransaction {
  readonly hash: string;
  readonly from: string;
  /** Missing if the transaction created a contract. */
  readonly to: string | undefined;
  readonly input: string;
}

/** Final headers in memory: those of a minute on a chain with a block a second. */
const REMEMBERED_HEADERS = 64;
/** A reader that continues within this time is ahead of the pruning of any node. */
const CONTINUES_MS = 10 * 60_000;

export class LedgerSource {
  readonly endpoints: readonly Endpoint[];
  /** Changes if the mesh moves to contracts with another value. */
  finalityBlocks: number;
  /** By number, the last read ones last. */
  readonly #headers = new BoundedMap<number, VerifiedHeader>(REMEMBERED_HEADERS);
  /** Blocks whose logs were read without a gap, and the time of the last reading. */
  #read: { readonly from: number; readonly to: number; readonly at: number } | undefined;

  constructor(options: SourceOptions) {
    const { endpoints, ownNode } = options;
    if (endpoints.length === 0 || (endpoints.length === 1 && !ownNode)) {
      const message = `a validator needs its own ledger node, or two or more endpoints that agree; ${endpoints.length} given`;
      throw new LedgerError("too-few-endpoints", message);
    }
    this.endpoints = endpoints;
    this.finalityBlocks = options.finalityBlocks;
  }

  /**
   * The newest block that every endpoint considers final.
   * @throws LedgerError `endpoints-disagree` if they have different blocks there; other errors if an endpoint is
   * unreachable
   */
  async finalised(): Promise<VerifiedHeader> {
    const newest = await Promise.all(this.endpoints.map((endpoint) => newestFinal(endpoint, this.finalityBlocks)));
    const number = Math.min(...newest.map((header) => header.number));
    const agreed = await this.#agreed(
      `the hash of block ${number}`,
      async (endpoint, index) => {
        const header = newest[index];
        return header?.number === number ? header : blockOf(endpoint, number);
      },
      (header) => header.hash,
    );
    return this.#remember(agreed);
  }

  /** Time of the newest block, final or not, from the first endpoint that answers: seconds since 1970. */
  async newestTime(): Promise<number> {
    return this.#any(async (endpoint) => (await timedBlock(endpoint, "latest")).timestamp);
  }

  /**
   * Returns a final block by number.
   * @throws LedgerError `endpoints-disagree`, `behind` if an endpoint does not have it, `bad-header`
   */
  async block(number: number): Promise<VerifiedHeader> {
    return this.#agreed(
      `the hash of block ${number}`,
      (endpoint) => blockOf(endpoint, number),
      (block) => block.hash,
    );
  }

  /**
   * Returns a final block by number, from memory if it was read recently: a changed history is the follower's to
   * detect.
   * @throws errors of `block`
   */
  async knownBlock(number: number): Promise<VerifiedHeader> {
    return this.#headers.get(number) ?? this.#remember(await this.block(number));
  }

  /**
   * Returns logs of `addresses` from block `from` to block `to`, both inclusive and final, in the order of the chain.
   * @throws LedgerError `endpoints-disagree` if one omits, adds or changes a log; `history-missing`
   */
  async logs(addresses: readonly string[], from: number, to: number): Promise<readonly LedgerLog[]> {
    const known = this.#read;
    const continues =
      known !== undefined && known.from <= from && from <= known.to + 1 && Date.now() - known.at < CONTINUES_MS;
    // An endpoint that lags omits the newest logs too; among several, it is waited for as one that disagrees.
    const isExamined = !continues && (this.endpoints.length === 1 || to - from > LAG_BLOCKS);
    const ask = async (endpoint: Endpoint): Promise<readonly LedgerLog[]> => {
      const logs = await logsOf(endpoint, addresses, from, to);
      // A node that prunes in silence omits the beginning.
      const lastWithout = (logs[0]?.blockNumber ?? to + 1) - 1;
      if (isExamined && lastWithout >= from) await expectLogsServed(endpoint, from, lastWithout);
      return logs;
    };
    const agreed = await this.#agreed(`the logs of blocks ${from} to ${to}`, ask, (logs) => JSON.stringify(logs));
    this.#read = { from: continues ? known.from : from, to: Math.max(to, continues ? known.to : to), at: Date.now() };
    return agreed;
  }

  /**
   * Reads words of a contract's storage at a block and verifies each against the block's state root, so a single
   * endpoint is enough.
   * @param known earlier proofs, to which the new ones are added
   * @throws LedgerError `bad-proof` if an endpoint returns a wrong value
   */
  async storage(
    address: string,
    slots: readonly bigint[],
    block: VerifiedHeader,
    known?: ProvenStorage,
  ): Promise<readonly bigint[]> {
    return this.#any(async (endpoint) => {
      const keys = slots.map((slot) => toBeHex(slot, 32));
      const result = await endpoint.send("eth_getProof", [address, keys, hexNumber(block.number)]);
      const account = verifyAccount(block.stateRoot, address, result);
      const entries = (result as { storageProof?: unknown }).storageProof;
      if (!Array.isArray(entries) || entries.length !== slots.length) {
        throw new LedgerError("bad-proof", `${endpoint.label} did not prove the ${slots.length} requested slots`);
      }
      known?.proven(block.stateRoot, address, account.storageRoot);
      const [proven, pace] = [[] as bigint[], new Pace("urgent")];
      for (const [index, slot] of slots.entries()) {
        if (index > 0) await pace.step();
        proven.push(verifyStorage(account.storageRoot, slot, entries[index], known?.nodes));
      }
      return proven;
    });
  }

  /**
   * Returns a transaction by hash. The caller has to verify its content (for example a dealing against its hash on the
   * ledger).
   * @param block its block, which nodes keep longer than their index of transactions
   * @throws LedgerError `behind`, `history-missing`
   */
  async transaction(hash: string, block?: number): Promise<LedgerTransaction> {
    return this.#any(async (endpoint) => {
      const answer = await transactionOf(endpoint, hash, block);
      const { from, to, input } = (answer ?? {}) as { from?: unknown; to?: unknown; input?: unknown };
      if (typeof from !== "string" || typeof input !== "string") {
        if (block !== undefined) await expectNotPruned(endpoint, block, `it does not return transaction ${hash}`);
        throw new LedgerError("behind", `${endpoint.label} does not have transaction ${hash}`, { hash });
      }
      return { hash, from: from.toLowerCase(), to: typeof to === "string" ? to.toLowerCase() : undefined, input };
    });
  }

  close(): void {
    for (const endpoint of this.endpoints) endpoint.close();
  }

  #remember(header: VerifiedHeader): VerifiedHeader {
    this.#headers.set(header.number, header);
    return header;
  }

  /** Asks all endpoints and compares their answers. */
  async #agreed<T>(
    what: string,
    ask: (endpoint: Endpoint, index: number) => Promise<T>,
    key: (answer: T) => string,
  ): Promise<T> {
    const answers = await Promise.all(this.endpoints.map(ask));
    const [first, ...others] = answers;
    if (first === undefined) throw new LedgerError("refused", "there is no ledger endpoint");
    for (const [index, other] of others.entries()) {
      if (key(first) === key(other)) continue;
      const labels = [this.endpoints[0]?.label, this.endpoints[index + 1]?.label];
      throw new LedgerError("endpoints-disagree", `the endpoints ${labels[0]} and ${labels[1]} disagree on ${what}`, {
        endpoints: labels,
        what,
      });
    }
    return first;
  }

  /** Asks one endpoint after another for data that is verified by itself; throws the last error. */
  async #any<T>(ask: (endpoint: Endpoint) => Promise<T>): Promise<T> {
    let last: unknown;
    for (const endpoint of this.endpoints) {
      try {
        return await ask(endpoint);
      } catch (error) {
        last = error;
      }
    }
    throw last;
  }
}

export function hexNumber(number: number): string {
  return `0x${number.toString(16)}`;
}

async function transactionOf(endpoint: Endpoint, hash: string, block: number | undefined): Promise<unknown> {
  const indexed = await endpoint.send("eth_getTransactionByHash", [hash]).catch((error: unknown) => {
    // geth refuses while it builds its index.
    const isRefused = error instanceof LedgerError && (error.code === "rpc" || error.code === "history-missing");
    if (isRefused && block !== undefined) return null;
    throw error;
  });
  if (indexed !== null || block === undefined) return indexed;
  const whole = (await endpoint.send("eth_getBlockByNumber", [hexNumber(block), true])) as {
    transactions?: unknown;
  } | null;
  const all = Array.isArray(whole?.transactions) ? (whole.transactions as ({ hash?: unknown } | null)[]) : [];
  return all.find((one) => one?.hash === hash);
}

/** The newest block that an endpoint considers final. */
async function newestFinal(endpoint: Endpoint, finalityBlocks: number): Promise<VerifiedHeader> {
  if (finalityBlocks === 0) return headerOf(endpoint, "finalized");
  const head = quantity(await endpoint.send("eth_blockNumber"), endpoint, "the head's number");
  return blockOf(endpoint, Math.max(0, head - finalityBlocks));
}

async function blockOf(endpoint: Endpoint, number: number): Promise<VerifiedHeader> {
  const header = await headerOf(endpoint, hexNumber(number));
  if (header.number === number) return header;
  throw new LedgerError("bad-answer", `${endpoint.label} returned block ${header.number} instead of block ${number}`);
}

/** @param tag a block number in hex, `finalized` or `latest` */
async function headerOf(endpoint: Endpoint, tag: string): Promise<VerifiedHeader> {
  const answer = await endpoint.send("eth_getBlockByNumber", [tag, false]);
  if (answer !== null) return verifyHeader(answer);
  if (tag.startsWith("0x")) await expectNotPruned(endpoint, Number(tag), "it returns no such block");
  throw new LedgerError("behind", `${endpoint.label} does not have block ${tag} yet`, { block: tag });
}

export async function logsOf(
  endpoint: Endpoint,
  addresses: readonly string[],
  from: number,
  to: number,
  /** First topics of the wanted events; by default all. */
  events?: readonly string[],
): Promise<readonly LedgerLog[]> {
  const range = { fromBlock: hexNumber(from), toBlock: hexNumber(to) };
  const filter = { address: addresses, ...range, ...(events && { topics: [events] }) };
  const answer = await endpoint.send("eth_getLogs", [filter]);
  if (!Array.isArray(answer))
    throw new LedgerError("bad-answer", `${endpoint.label} answered eth_getLogs without a list`);
  const wanted = new Set(addresses.map((address) => address.toLowerCase()));
  const logs = answer.map((entry: unknown) => logOf(entry, endpoint));
  logs.sort((a, b) => a.blockNumber - b.blockNumber || a.logIndex - b.logIndex);
  for (const [index, log] of logs.entries()) {
    const before = logs[index - 1];
    const twice = before?.blockNumber === log.blockNumber && before.logIndex === log.logIndex;
    if (twice || log.blockNumber < from || log.blockNumber > to || !wanted.has(log.address)) {
      throw new LedgerError("bad-answer", `${endpoint.label} sent a log that was not requested, or a duplicate`, {
        log,
      });
    }
  }
  return logs;
}

function logOf(entry: unknown, endpoint: Endpoint): LedgerLog {
  const log = (entry ?? {}) as Record<string, unknown>;
  const topics = log["topics"];
  if (!Array.isArray(topics) || topics.length > 4 || log["removed"] === true) {
    throw new LedgerError("bad-answer", `${endpoint.label} sent a log without topics, or one that was removed`);
  }
  return {
    address: hex(log["address"], endpoint, 20),
    topics: topics.map((topic: unknown) => hex(topic, endpoint, 32)),
    data: hex(log["data"], endpoint),
    blockNumber: quantity(log["blockNumber"], endpoint, "a log's block"),
    blockHash: hex(log["blockHash"], endpoint, 32),
    transactionHash: hex(log["transactionHash"], endpoint, 32),
    logIndex: quantity(log["logIndex"], endpoint, "a log's index"),
  };
}

function quantity(value: unknown, endpoint: Endpoint, what: string): number {
  const number = typeof value === "string" && /^0x[0-9a-f]{1,13}$/i.test(value) ? Number(value) : undefined;
  if (number === undefined) {
    throw new LedgerError("bad-answer", `${endpoint.label} returned ${String(value)} as ${what}`, { value });
  }
  return number;
}

function hex(value: unknown, endpoint: Endpoint, bytes?: number): string {
  if (typeof value !== "string" || !/^0x([0-9a-f]{2})*$/i.test(value) || (bytes && value.length !== 2 + 2 * bytes)) {
    throw new LedgerError("bad-answer", `${endpoint.label} sent a log with malformed bytes`, { value });
  }
  return value.toLowerCase();
}
