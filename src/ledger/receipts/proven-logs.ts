/**
 * Reads logs so that no endpoint can omit, add or change one. The headers are linked by their hashes to a final block.
 * A header's bloom filter proves that its block has no logs of the contracts, or else its receipts are hashed to the
 * header's root. The cost depends on the blocks alone, and the contracts need not take part. A fork may
 * change the form of headers or receipts; `provenLogs` then reports which blocks it could not prove.
 */
import { ZeroHash } from "ethers";

import { inParallel } from "../../base/runtime/in-parallel.js";
import { isJsonObject } from "../../base/statements/json.js";
import { sendAll } from "../batch.js";
import { DEVELOPMENT_CHAINS } from "../development-chain.js";
import type { Endpoint } from "../endpoint.js";
import { LedgerError } from "../errors.js";
import type { HeaderLinks } from "../header-links.js";
import { type LedgerLog, type LedgerSource, hexNumber } from "../source.js";
import { type ChainHeader, claimedHeader, verifyHeader } from "../state-proof.js";
import { EMPTY_TRIE_ROOT } from "../trie-proof.js";
import { Unhashed, firstProven } from "./first-proven.js";
import { type CommittedReceipt, bloomTest, isKnownBloom, isOfUnknownForm, receiptsRoot } from "./receipts-root.js";

const HEADERS_AT_ONCE = 64;
const BLOCKS_AT_ONCE = 4;
/** The codes "method not found" and "method not supported" of EIP-1474. */
const NO_SUCH_METHOD: ReadonlySet<unknown> = new Set([-32_601, -32_004]);

export interface ProofOptions {
  /** Joins the range to the blocks before and after it. */
  readonly links?: HeaderLinks | undefined;
  /**
   * Called for a block with a part that cannot be hashed. For `receipts`, the block's logs are those on which the
   * endpoints agree, and the caller has to compare their effect with proven storage. Without this function, such
   * receipts are an error.
   */
  readonly onUnknownForm?: (part: "header" | "receipts", block: number) => void;
}

/**
 * Returns the logs of `addresses` in final blocks, both inclusive, in the order of the chain.
 * @throws LedgerError `logs-incomplete`; errors from `LedgerSource.block` and `LedgerSource.logs`
 */
export async function provenLogs(
  source: LedgerSource,
  addresses: readonly string[],
  from: number,
  to: number,
  { links, onUnknownForm }: ProofOptions = {},
): Promise<readonly LedgerLog[]> {
  const tests = addresses.map(bloomTest);
  const wanted = new Set(addresses.map((address) => address.toLowerCase()));
  const headers = await linkedHeaders(source, from, to);
  const [first, last] = [headers[0], headers.at(-1)] as [ChainHeader, ChainHeader];
  links?.add({ number: from - 1, hash: parentOf(source, first) }, last);
  source.noteLinked(headers);
  for (const { isUnhashed, number } of headers) if (isUnhashed) onUnknownForm?.("header", number);
  // A fork could also abolish the filter by setting it to zero. Development chains have no such fork.
  const mayBeAbolished = (bloom: string): boolean =>
    /^0x0+$/.test(bloom) && !DEVELOPMENT_CHAINS.includes(source.endpoint.chainId);
  const candidates = headers.filter(
    ({ logsBloom, receiptsRoot: root }) =>
      root !== EMPTY_TRIE_ROOT && (mayBeAbolished(logsBloom) || tests.some((mayHave) => mayHave(logsBloom))),
  );
  const read = async (linked: ChainHeader): Promise<readonly LedgerLog[]> => {
    const { number, hash } = linked;
    const askAll = blockReceipts(number);
    // With several endpoints, a quorum must confirm the transaction hashes, which the header check does not cover.
    // That takes the header from each endpoint, and is needless for the many blocks that match a filter by chance.
    const isSingle = source.endpoints.length === 1;
    if (!isSingle && (await lacksLogs(source, linked, askAll, wanted))) return [];
    const { transactions } = isSingle ? linked : await source.knownBlock(number);
    const header = { ...linked, transactions };
    const receipts = await provenReceipts(source, header, askAll);
    if (receipts !== undefined) return logsIn(receipts, header).filter(({ address }) => wanted.has(address));
    if (onUnknownForm === undefined) throw unknownReceipts(number);
    const logs = await source.logs(addresses, number, number);
    if (logs.some(({ blockHash }) => blockHash !== hash)) {
      throw new LedgerError("logs-incomplete", `${source.endpoint.label} returns logs of another block ${number}`);
    }
    onUnknownForm("receipts", number);
    return logs;
  };
  return (await inParallel(candidates, BLOCKS_AT_ONCE, read)).flat();
}

/** Returns the logs of one block from its verified receipts. @throws LedgerError `logs-incomplete` */
export async function logsOfBlock(
  source: LedgerSource,
  header: ChainHeader,
  isWanted: (address: string) => boolean,
): Promise<readonly LedgerLog[]> {
  const receipts = await provenReceipts(source, header, blockReceipts(header.number));
  if (receipts === undefined) throw unknownReceipts(header.number);
  return logsIn(receipts, header).filter(({ address }) => isWanted(address));
}

function unknownReceipts(block: number): LedgerError {
  const message = `the receipts of block ${block} have a form that this program cannot hash`;
  return new LedgerError("logs-incomplete", message, { block }, undefined, "Install a newer version of this program.");
}

function logsIn(receipts: readonly CommittedReceipt[], header: ChainHeader): LedgerLog[] {
  const { number: blockNumber, hash: blockHash } = header;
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
    }));
}

/**
 * Whether the first answer proves that a block has no logs of these addresses. `provenReceipts` judges any other
 * answer.
 */
function lacksLogs(
  source: LedgerSource,
  header: ChainHeader,
  askAll: BlockReceipts,
  wanted: ReadonlySet<string>,
): Promise<boolean> {
  const ask = async (endpoint: Endpoint): Promise<boolean> => {
    const answer = await askAll(endpoint);
    return areCommitted(answer, header) && !logsIn(answer, header).some(({ address }) => wanted.has(address));
  };
  return source.endpoint.pool.any(ask, header.number).catch(() => false);
}

function areCommitted(answer: unknown, header: ChainHeader): answer is CommittedReceipt[] {
  try {
    return Array.isArray(answer) && receiptsRoot(answer as CommittedReceipt[]) === header.receiptsRoot;
  } catch {
    // A field of the known layout is missing or malformed.
    return false;
  }
}

/** Returns the receipts to which the header commits; undefined if they have an unknown form. */
function provenReceipts(
  source: LedgerSource,
  header: ChainHeader,
  askAll: BlockReceipts,
): Promise<CommittedReceipt[] | undefined> {
  const ask = async (endpoint: Endpoint): Promise<CommittedReceipt[] | Unhashed | undefined> => {
    const whole = await askAll(endpoint);
    const lists = header.transactions.map((hash) => [hash]);
    const answer = whole === undefined ? await sendAll(endpoint, "eth_getTransactionReceipt", lists) : whole;
    if (!Array.isArray(answer) || answer.length !== header.transactions.length) return undefined;
    if (answer.length === 0 || !answer.every(isJsonObject)) return undefined;
    const receipts = answer as unknown as CommittedReceipt[];
    if (areCommitted(answer, header)) return receipts;
    return new Unhashed(!isKnownBloom(header.logsBloom) || receipts.some(isOfUnknownForm));
  };
  return firstProven(source, `the receipts of block ${header.number}`, ask, header.number);
}

/** Endpoints that lack `eth_getBlockReceipts`, as Hardhat and some providers do. */
const withoutBlockReceipts = new WeakSet<Endpoint>();

/** Returns an endpoint's receipts of one block; undefined if it does not return them all at once. */
type BlockReceipts = (endpoint: Endpoint) => Promise<unknown>;

/** Asks each endpoint only once, so that none can follow a false answer with a true one and escape the blame. */
function blockReceipts(number: number): BlockReceipts {
  const answers = new Map<Endpoint, Promise<unknown>>();
  return (endpoint) => {
    const answer = answers.get(endpoint) ?? askReceipts(endpoint, number);
    answers.set(endpoint, answer);
    return answer;
  };
}

async function askReceipts(endpoint: Endpoint, number: number): Promise<unknown> {
  try {
    if (!withoutBlockReceipts.has(endpoint)) return await endpoint.send("eth_getBlockReceipts", [hexNumber(number)]);
  } catch (error) {
    if (!(error instanceof LedgerError) || (error.code !== "rpc" && error.code !== "too-large")) throw error;
    if (NO_SUCH_METHOD.has(error.details["code"])) withoutBlockReceipts.add(endpoint);
  }
  return undefined;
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
    const read = source.endpoint.pool.quorum > 1 ? claimedHeader : verifyHeader;
    const ask = async (endpoint: Endpoint): Promise<ChainHeader[] | Unhashed | undefined> => {
      const found: ChainHeader[] = [];
      for (const block of await sendAll(endpoint, "eth_getBlockByNumber", lists)) {
        if (block === null) return undefined;
        found.push(read(block, parentOf(source, found.at(-1) ?? (headers.at(-1) as ChainHeader))));
      }
      return found.some(({ isUnhashed }) => isUnhashed) ? new Unhashed(false) : found;
    };
    const proven = await firstProven(source, `the headers before block ${top + 1}`, ask, top);
    headers.push(...(proven ?? (await agreedHeaders(source, headers.at(-1) as ChainHeader, length))));
  }
  return headers.reverse();
}

/** Returns the headers below `child` in descending order, each from a quorum. */
async function agreedHeaders(source: LedgerSource, child: ChainHeader, length: number): Promise<ChainHeader[]> {
  const numbers = Array.from({ length }, (_, i) => child.number - 1 - i);
  const headers = await inParallel(numbers, BLOCKS_AT_ONCE, (number) => source.knownBlock(number));
  const unlinked = headers.find(({ hash }, i) => hash !== (headers[i - 1] ?? child).parentHash);
  if (unlinked === undefined) return headers;
  const message = `block ${unlinked.number} of ${source.endpoint.label} is not the parent of the next block`;
  throw new LedgerError("logs-incomplete", message, { block: unlinked.number });
}
