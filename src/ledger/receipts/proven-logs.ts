/**
 * Reads logs so that no endpoint can omit, add or change one. The headers are linked by their hashes to a final block.
 * A header's bloom filter proves that its block has no logs of the contracts, or else its receipts are hashed to the
 * header's root. The cost depends on the blocks alone, and the contracts need not take part.
 */
import { ZeroHash } from "ethers";

import { inParallel } from "../../base/runtime/in-parallel.js";
import { sendAll } from "../batch.js";
import { DEVELOPMENT_CHAINS } from "../development-chain.js";
import type { Endpoint } from "../endpoint.js";
import { LedgerError, type LedgerErrorCode } from "../errors.js";
import type { HeaderLinks } from "../header-links.js";
import { type LedgerLog, type LedgerSource, hexNumber } from "../source.js";
import { type ChainHeader, verifyHeader } from "../state-proof.js";
import { type CommittedReceipt, bloomTest, receiptsRoot } from "./receipts-root.js";

const HEADERS_AT_ONCE = 64;
const BLOCKS_AT_ONCE = 4;
/** The codes "method not found" and "method not supported" of EIP-1474. */
const NO_SUCH_METHOD: ReadonlySet<unknown> = new Set([-32_601, -32_004]);
/** Errors of an endpoint that answers, but not with the requested data. */
const WITHHELD: ReadonlySet<LedgerErrorCode> = new Set(["rpc", "too-large", "bad-header", "history-missing"]);

/**
 * Returns the logs of `addresses` in final blocks, both inclusive, in the order of the chain.
 * @param links joins the range to the blocks before and after it
 * @throws LedgerError `logs-incomplete`; errors from `LedgerSource.block`
 */
export async function provenLogs(
  source: LedgerSource,
  addresses: readonly string[],
  from: number,
  to: number,
  links?: HeaderLinks,
): Promise<readonly LedgerLog[]> {
  const tests = addresses.map(bloomTest);
  const wanted = new Set(addresses.map((address) => address.toLowerCase()));
  const headers = await linkedHeaders(source, from, to);
  const [first, last] = [headers[0], headers.at(-1)] as [ChainHeader, ChainHeader];
  links?.add({ number: from - 1, hash: parentOf(source, first) }, last);
  const candidates = headers.filter(({ logsBloom }) => tests.some((mayHave) => mayHave(logsBloom)));
  const read = async (linked: ChainHeader): Promise<readonly LedgerLog[]> => {
    // With several endpoints, a quorum must confirm the transaction hashes, which the header check does not cover.
    const { transactions } = source.endpoints.length === 1 ? linked : await source.knownBlock(linked.number);
    return logsOfBlock(source, { ...linked, transactions }, (address) => wanted.has(address));
  };
  return (await inParallel(candidates, BLOCKS_AT_ONCE, read)).flat();
}

/** Returns the logs of one block from its verified receipts. @throws LedgerError `logs-incomplete` */
export async function logsOfBlock(
  source: LedgerSource,
  header: ChainHeader,
  isWanted: (address: string) => boolean,
): Promise<readonly LedgerLog[]> {
  const { number: blockNumber, hash: blockHash } = header;
  const receipts = await fromAny(
    source,
    `the receipts of block ${blockNumber}`,
    (one) => receiptsOf(one, header),
    blockNumber,
  );
  return receipts
    .flatMap(({ logs }, position) => logs.map((log) => ({ log, position })))
    .map(({ log, position }, logIndex) => ({
      address: log.address.toLowerCase(),
      topics: log.topics.map((topic) => topic.toLowerCase()),
      data: log.data.toLowerCase(),
      blockNumber,
      blockHash,
      transactionHash: header.transactions[position] as string,
      logIndex,
    }))
    .filter(({ address }) => isWanted(address));
}

/** Returns undefined unless the endpoint has the receipts to which the header commits. */
async function receiptsOf(endpoint: Endpoint, header: ChainHeader): Promise<CommittedReceipt[] | undefined> {
  const receipts = (await askReceipts(endpoint, header)) as CommittedReceipt[];
  try {
    const isComplete = receipts.length === header.transactions.length && receiptsRoot(receipts) === header.receiptsRoot;
    return isComplete ? receipts : undefined;
  } catch {
    // The response is not a valid list of receipts.
    return undefined;
  }
}

/** Endpoints that lack `eth_getBlockReceipts`, as Hardhat and some providers do. */
const withoutBlockReceipts = new WeakSet<Endpoint>();

async function askReceipts(endpoint: Endpoint, { number, transactions }: ChainHeader): Promise<unknown> {
  try {
    if (!withoutBlockReceipts.has(endpoint)) return await endpoint.send("eth_getBlockReceipts", [hexNumber(number)]);
  } catch (error) {
    if (!(error instanceof LedgerError) || (error.code !== "rpc" && error.code !== "too-large")) throw error;
    if (NO_SUCH_METHOD.has(error.details["code"])) withoutBlockReceipts.add(endpoint);
  }
  const lists = transactions.map((hash) => [hash]);
  return sendAll(endpoint, "eth_getTransactionReceipt", lists);
}

/**
 * Returns the parent hash of a verified header; undefined for the blocks that one call of `hardhat_mine` adds, which have
 * none. A node of another chain cannot use that exception, since the hash in the child covers the parent hash.
 */
function parentOf({ endpoint, endpoints }: LedgerSource, { parentHash }: ChainHeader): string | undefined {
  const mayBeUnlinked = DEVELOPMENT_CHAINS.includes(endpoint.chainId) && endpoints.length === 1;
  return mayBeUnlinked && parentHash === ZeroHash ? undefined : parentHash;
}

/** Returns the headers of a range in ascending order, each verified by the hash in its child. */
async function linkedHeaders(source: LedgerSource, from: number, to: number): Promise<readonly ChainHeader[]> {
  const headers = [await source.knownBlock(to)];
  for (let top = to - 1; top >= from; top -= HEADERS_AT_ONCE) {
    const length = Math.min(HEADERS_AT_ONCE, top - from + 1);
    const lists = Array.from({ length }, (_, i) => [hexNumber(top - i), false]);
    const ask = async (endpoint: Endpoint): Promise<ChainHeader[] | undefined> => {
      const found: ChainHeader[] = [];
      for (const block of await sendAll(endpoint, "eth_getBlockByNumber", lists)) {
        if (block === null) return undefined;
        found.push(verifyHeader(block, parentOf(source, found.at(-1) ?? (headers.at(-1) as ChainHeader))));
      }
      return found;
    };
    headers.push(...(await fromAny(source, `the headers before block ${top + 1}`, ask, top)));
  }
  return headers.reverse();
}

/** Returns the first valid response. @param ask returns undefined if the response does not match the block header */
function fromAny<T>(
  source: LedgerSource,
  what: string,
  ask: (one: Endpoint) => Promise<T | undefined>,
  block: number,
): Promise<T> {
  return source.endpoint.pool.any(async (endpoint) => {
    let reason = "its answer does not match the chain's final headers";
    const found = await ask(endpoint).catch((error: unknown) => {
      if (!(error instanceof LedgerError) || !WITHHELD.has(error.code)) throw error;
      reason = error.message;
    });
    if (found !== undefined) return found;
    const { label } = endpoint;
    throw new LedgerError("logs-incomplete", `${label} does not return ${what}: ${reason}`, { endpoint: label });
  }, block);
}
