/**
 * A validator's view of the chain: one node of its own, or a quorum of endpoints that agree
 * (docs/protocol/statements.md, section 2.1, finality). Nothing above the finalised block is read. Headers are hashed
 * here and storage words verified by proofs, whichever endpoint answers. A header that cannot be hashed counts only if
 * a quorum of at least two endpoints agrees on its fields.
 */
import { toBeHex } from "ethers";

import { BoundedMap } from "../base/collections/bounded-map.js";
import * as v from "../base/encoding/schema.js";
import { Pace } from "../base/runtime/pace.js";
import { transactionsIn } from "./block-transactions.js";
import type { Endpoint } from "./endpoint.js";
import { LedgerError } from "./errors.js";
import { timedBlock } from "./finality.js";
import { expectLogsServed, expectNotPruned } from "./node-history.js";
import { LAG_BLOCKS, isHistoryMissing } from "./pruning.js";
import type { ProvenStorage } from "./proven-storage.js";
import {
  claimedHeader,
  storageProofsOf,
  verifyAccount,
  verifyHeader,
  verifyStorage,
  type ChainHeader,
  type VerifiedHeader,
} from "./state-proof.js";
import type { TimedBlock } from "./ticks.js";
import { type EndpointGroup, groupOf } from "./endpoints/group.js";

export interface SourceOptions {
  /** The validator's own node, several endpoints, or one group of them, which has its own quorum. */
  readonly endpoints: readonly Endpoint[];
  /** Must be true for a single endpoint: another party's node alone is not trusted. */
  readonly ownNode: boolean;
  /** Genesis parameter: a block is final once this many blocks follow it. With 0, the `finalized` tag decides. */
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

/** The size of the header cache: about a minute at one block per second. */
const REMEMBERED_HEADERS = 64;
/**
 * A read that continues the previous range within this time skips the pruning check, because no node prunes that fast.
 */
const CONTINUES_MS = 10 * 60_000;

export class LedgerSource {
  /** All endpoints as one, for calls and transactions. */
  readonly endpoint: EndpointGroup;
  readonly endpoints: readonly Endpoint[];
  /** The confirmation depth, or 0 for the `finalized` tag. A move to new contracts can change it. */
  finalityBlocks: number;
  /** The number of the block that `finalised` has returned last. */
  lastFinal = 0;
  /** Recently read headers, by block number. */
  readonly #headers = new BoundedMap<number, ChainHeader>(REMEMBERED_HEADERS);
  /** The times of recent blocks, including those that only `noteLinked` has seen. */
  readonly #times = new BoundedMap<number, number>(REMEMBERED_HEADERS);
  /** The contiguous block range whose logs were read, and the time of the last read. */
  #read: { readonly from: number; readonly to: number; readonly at: number } | undefined;

  readonly #readHeader: HeaderReader;

  constructor(options: SourceOptions) {
    this.endpoint = groupOf(options.endpoints, options);
    this.endpoints = this.endpoint.members;
    this.#readHeader = this.endpoint.pool.quorum > 1 ? claimedHeader : verifyHeader;
    this.finalityBlocks = options.finalityBlocks;
  }

  /**
   * The newest block that a quorum of endpoints considers final.
   * @throws LedgerError `endpoints-disagree` if no quorum has the same block; other errors if too few answer
   */
  async finalised(): Promise<ChainHeader> {
    const { pool } = this.endpoint;
    const finalAt = (endpoint: Endpoint) => newestFinal(endpoint, this.finalityBlocks, this.#readHeader);
    const { number: highest, answers } = await pool.height("final", finalAt);
    // Try heights in descending order. A lying endpoint can raise the height to a block that too few honest endpoints
    // have finalised.
    const numbers = [...answers.values()].map(({ number }) => number).filter((number) => number <= highest);
    let failure: unknown;
    for (const number of new Set(numbers.sort((a, b) => b - a))) {
      const ask = async (endpoint: Endpoint): Promise<ChainHeader> => {
        const final = answers.get(endpoint) ?? (await finalAt(endpoint));
        if (final.number >= number)
          return final.number === number ? final : blockOf(endpoint, number, this.#readHeader);
        throw new LedgerError("behind", `${endpoint.label} has not finalised block ${number} yet`, { block: number });
      };
      try {
        const header = await this.#agreedBlock(number, ask);
        this.lastFinal = number;
        return this.#remember(header);
      } catch (error) {
        failure ??= error;
      }
    }
    throw failure;
  }

  /** Time of the newest block, final or not: seconds since 1970. */
  async newestTime(): Promise<number> {
    return (await timedBlock(this.endpoint, "latest")).timestamp;
  }

  /**
   * Returns a final block by number.
   * @throws LedgerError `endpoints-disagree`, `behind` if too few endpoints have it, `bad-header`
   */
  async block(number: number): Promise<ChainHeader> {
    return this.#remember(await this.#agreedBlock(number, (endpoint) => blockOf(endpoint, number, this.#readHeader)));
  }

  /**
   * Returns a finalised block, from the cache if possible. Detecting reorganisations is left to the follower.
   * @throws errors of `block`
   */
  async knownBlock(number: number): Promise<ChainHeader> {
    return this.#headers.get(number) ?? this.block(number);
  }

  /** Returns the time of a finalised block, from the cache if possible. @throws errors of `block` */
  async knownTime(number: number): Promise<TimedBlock> {
    return { number, timestamp: this.#times.get(number) ?? (await this.knownBlock(number)).timestamp };
  }

  /** Caches the times of headers whose hashes lead to a finalised block, in ascending order. */
  noteLinked(headers: readonly VerifiedHeader[]): void {
    for (const { number, timestamp } of headers) this.#times.set(number, timestamp);
  }

  /**
   * Returns logs of `addresses` from block `from` to block `to`, both inclusive and final, in the order of the chain.
   * @throws LedgerError `endpoints-disagree` if no quorum returns the same logs; `history-missing`
   */
  async logs(addresses: readonly string[], from: number, to: number): Promise<readonly LedgerLog[]> {
    const known = this.#read;
    const continues =
      known !== undefined && known.from <= from && from <= known.to + 1 && Date.now() - known.at < CONTINUES_MS;
    // With several endpoints, skip the pruning check for short ranges. Missing logs may only mean lag, which is retried
    // as a disagreement.
    const isExamined = !continues && (this.endpoints.length === 1 || to - from > LAG_BLOCKS);
    const ask = async (endpoint: Endpoint): Promise<readonly LedgerLog[]> => {
      const logs = await logsOf(endpoint, addresses, from, to);
      // A node that prunes silently omits the oldest logs, so check the blocks before the first returned log.
      const lastWithout = (logs[0]?.blockNumber ?? to + 1) - 1;
      if (isExamined && lastWithout >= from) await expectLogsServed(endpoint, from, lastWithout);
      return logs;
    };
    const what = `the logs of blocks ${from} to ${to}`;
    const agreed = await this.endpoint.pool.agreed({ what, ask, key: (logs) => JSON.stringify(logs), block: to });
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
    return this.endpoint.pool.any(async (endpoint) => {
      const keys = [...new Set(slots)].map((slot) => toBeHex(slot, 32));
      const result = await endpoint.send("eth_getProof", [address, keys, hexNumber(block.number)]);
      const account = verifyAccount(block.stateRoot, address, result);
      const entries = storageProofsOf(result);
      known?.proven(block.stateRoot, address, account.storageRoot);
      const [proven, pace] = [[] as bigint[], new Pace("urgent")];
      for (const [index, slot] of slots.entries()) {
        if (index > 0) await pace.step();
        proven.push(verifyStorage(account.storageRoot, slot, entries.get(slot), known?.nodes));
      }
      return proven;
    });
  }

  /**
   * Returns a transaction by hash. The caller has to verify its content (for example a dealing against its hash on the
   * ledger).
   * @param block its block, which nodes keep longer than their index of transactions
   * @param verify checks a copy on which no quorum has agreed. If it throws, the next endpoint is asked
   * @throws LedgerError `behind`, `history-missing`
   */
  async transaction(
    hash: string,
    block?: number,
    verify?: (copy: LedgerTransaction) => void,
  ): Promise<LedgerTransaction> {
    const ask = async (endpoint: Endpoint): Promise<LedgerTransaction> => {
      const answer = await transactionOf(endpoint, hash, block);
      const { from, to, input } = v.fieldsOf(answer);
      if (typeof from !== "string" || typeof input !== "string") {
        if (block !== undefined) await expectNotPruned(endpoint, block, `it does not return transaction ${hash}`);
        throw new LedgerError("behind", `${endpoint.label} does not have transaction ${hash}`, { hash });
      }
      return { hash, from: from.toLowerCase(), to: typeof to === "string" ? to.toLowerCase() : undefined, input };
    };
    const askVerified = async (endpoint: Endpoint): Promise<LedgerTransaction> => {
      const copy = await ask(endpoint);
      verify?.(copy);
      return copy;
    };
    const { pool } = this.endpoint;
    // Prefer a quorum, so that one false response cannot hide the real transaction. If too many nodes have pruned it,
    // accept any node's copy.
    return pool
      .agreed({ what: `transaction ${hash}`, ask, key: (found) => JSON.stringify(found) })
      .catch((error: unknown) =>
        isHistoryMissing(error) && pool.quorum > 1 ? pool.any(askVerified) : Promise.reject(error),
      );
  }

  close(): void {
    this.endpoint.close();
  }

  #remember(header: ChainHeader): ChainHeader {
    this.#headers.set(header.number, header);
    this.#times.set(header.number, header.timestamp);
    return header;
  }

  async #agreedBlock(number: number, ask: (endpoint: Endpoint) => Promise<ChainHeader>): Promise<ChainHeader> {
    const key = (header: ChainHeader): string => JSON.stringify({ ...header, isUnhashed: undefined });
    const answers = new Map<Endpoint, ChainHeader>();
    const agree = (): Promise<ChainHeader> =>
      this.endpoint.pool.agreed({
        what: `the hash of block ${number}`,
        ask: async (endpoint) => {
          const header = await ask(endpoint);
          answers.set(endpoint, header);
          return header;
        },
        key,
      });
    const agreed = await agree().catch((error: unknown) => {
      // Without the endpoints that a hashed header disproves, the reader's own node may suffice.
      const disproved = [...answers].filter(([, one]) => [...answers.values()].some((other) => disproves(other, one)));
      if (disproved.length === 0) throw error;
      for (const [endpoint] of disproved) this.endpoint.pool.blame(endpoint, `its header of block ${number} is false`);
      return agree();
    });
    if (agreed.isUnhashed !== true) return agreed;
    const equal = [...answers.values()].filter((one) => key(one) === key(agreed));
    // No endpoint is trusted alone with such a header, since it could state any state root under the true hash.
    if (equal.length > 1) return equal.find(({ isUnhashed }) => isUnhashed !== true) ?? agreed;
    const message = `the header of block ${number} cannot be hashed, and no second endpoint of ${this.endpoint.label} confirms it`;
    throw new LedgerError("endpoints-disagree", message, { block: number });
  }
}

type HeaderReader = (block: unknown) => ChainHeader;

/** Whether `claimed` states other fields than those that hash to its hash. No hash covers `transactions`. */
function disproves(hashed: ChainHeader, claimed: ChainHeader): boolean {
  if (hashed.isUnhashed === true || hashed.hash !== claimed.hash) return false;
  const fields = (header: ChainHeader): string =>
    JSON.stringify({ ...header, isUnhashed: undefined, transactions: [] });
  return fields(hashed) !== fields(claimed);
}

export function hexNumber(number: number): string {
  return `0x${number.toString(16)}`;
}

async function transactionOf(endpoint: Endpoint, hash: string, block: number | undefined): Promise<unknown> {
  const indexed = await endpoint.send("eth_getTransactionByHash", [hash]).catch((error: unknown) => {
    // geth rejects the request while it builds its transaction index, so fall back to reading the block.
    const isRefused = error instanceof LedgerError && (error.code === "rpc" || error.code === "history-missing");
    if (isRefused && block !== undefined) return null;
    throw error;
  });
  if (indexed !== null || block === undefined) return indexed;
  return (await transactionsIn(endpoint, block, { hash: hash.toLowerCase() }))[0];
}

/** The newest block that an endpoint considers final. */
async function newestFinal(endpoint: Endpoint, finalityBlocks: number, read: HeaderReader): Promise<ChainHeader> {
  if (finalityBlocks === 0) return headerOf(endpoint, "finalized", read);
  const head = quantity(await endpoint.send("eth_blockNumber"), endpoint, "the head's number");
  return blockOf(endpoint, Math.max(0, head - finalityBlocks), read);
}

async function blockOf(endpoint: Endpoint, number: number, read: HeaderReader): Promise<ChainHeader> {
  const header = await headerOf(endpoint, hexNumber(number), read);
  if (header.number === number) return header;
  throw new LedgerError("bad-answer", `${endpoint.label} returned block ${header.number} instead of block ${number}`);
}

/** @param tag a block number in hex, `finalized` or `latest` */
async function headerOf(endpoint: Endpoint, tag: string, read: HeaderReader): Promise<ChainHeader> {
  const answer = await endpoint.send("eth_getBlockByNumber", [tag, false]);
  if (answer !== null) return read(answer);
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
  const log = v.fieldsOf(entry);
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
