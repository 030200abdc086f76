/**
 * Detects how much history a node has pruned. Some nodes answer `eth_getLogs` for pruned blocks with an empty list
 * (reth before September 2026), so responses are compared with headers: a block with a non-zero logs bloom has at least
 * one log. Nodes prune the oldest blocks first, so checking the first such block in a range is enough.
 */
import { toQuantity } from "ethers";

import { sendAll } from "./batch.js";
import type { Endpoint } from "./endpoint.js";
import { LedgerError } from "./errors.js";
import { LAG_BLOCKS, historyMissing, isHistoryMissing } from "./pruning.js";
import { isKnownBloom } from "./receipts/receipts-root.js";

/**
 * History that a node has to keep: the blocks since the newest snapshot, with a margin. reth with `--full` keeps
 * 10,064.
 */
export const NEEDED_BLOCKS = 10_000;
/** The number of recent blocks whose events are read directly, without a snapshot. */
export const RECENT_BLOCKS = 8_192;
/** How many headers are sampled to find a block with logs. On a public chain the first sample is enough. */
const SAMPLES = 12;

/**
 * Checks that a node serves the logs from block `from` on, by a sample of the blocks up to `to`. On a chain with few
 * transactions the sample may have no logs, and then proves nothing: readers also compare with the contracts' state.
 * @throws LedgerError `history-missing`; connection errors
 */
export async function expectLogsServed(endpoint: Endpoint, from: number, to: number): Promise<void> {
  const block =
    (await firstWithLogs(endpoint, [from])) ?? (await firstWithLogs(endpoint, samplesAfter(from, to - from)));
  if (block === undefined) return;
  const range = { fromBlock: toQuantity(block), toBlock: toQuantity(block) };
  const logs = await endpoint.send("eth_getLogs", [range]).catch((error: unknown) => {
    // Some providers refuse a filter without an address.
    if (error instanceof LedgerError && (error.code === "rpc" || error.code === "too-large")) return undefined;
    throw error;
  });
  if (!Array.isArray(logs) || logs.length > 0) return;
  throw historyMissing(endpoint, block, "it returns no logs and no error, although the block's header shows logs");
}

/** Returns half of the samples directly after `from`, and the others at equal distances. */
function samplesAfter(from: number, blocks: number): readonly number[] {
  const half = SAMPLES / 2;
  const near = Array.from({ length: half }, (_, i) => i + 1);
  const distances = [...near, ...near.map((i) => half + Math.ceil((i * (blocks - half)) / half))];
  const within = distances.filter((distance) => distance > 0 && distance <= blocks);
  return [...new Set(within)].toSorted((a, b) => a - b).map((distance) => from + distance);
}

async function firstWithLogs(endpoint: Endpoint, blocks: readonly number[]): Promise<number | undefined> {
  const lists = blocks.map((number) => [toQuantity(number), false]);
  const headers = (await sendAll(endpoint, "eth_getBlockByNumber", lists)) as (Header | null)[];
  const absent = blocks[headers.indexOf(null)];
  if (absent !== undefined) await expectNotPruned(endpoint, absent, "it returns no such block");
  return blocks.find((_, i) => showsLogs(headers[i]));
}

interface Header {
  readonly logsBloom?: unknown;
  readonly transactions?: readonly unknown[];
}

/**
 * Whether a block must have logs. A non-zero bloom is not enough: the chain of `swarmkeep up` drops superseded
 * transactions from old blocks but keeps their headers, so the block must also still list a transaction.
 */
function showsLogs(header: Header | null | undefined): boolean {
  const bloom = String(header?.logsBloom);
  // A filter that is full or of an unknown form shows nothing.
  return isKnownBloom(bloom) && !/^0x(0+|f+)$/i.test(bloom) && header?.transactions?.length !== 0;
}

/**
 * Distinguishes data that a node has pruned from data that it has not received yet.
 * @throws LedgerError `history-missing` if the block is far below the node's newest block
 */
export async function expectNotPruned(
  endpoint: Endpoint,
  block: number,
  evidence: string,
  advice?: string,
): Promise<void> {
  const head = Number(await endpoint.send("eth_blockNumber"));
  if (block < head - LAG_BLOCKS)
    throw historyMissing(endpoint, block, `${evidence}, and is at block ${head}`, { advice });
}

export interface NodeHistory {
  readonly head: number;
  /** The oldest block, at or after the requested block, from which the node serves blocks and logs. */
  readonly firstBlock: number;
  /** The error `history-missing` for the block that was asked for; undefined if the node has it. */
  readonly lack: LedgerError | undefined;
}

/**
 * Returns the part of the history since block `from` that a node has, by bisection.
 * @throws LedgerError if the connection fails
 */
export async function historyOfNode(endpoint: Endpoint, from: number): Promise<NodeHistory> {
  const head = Number(await endpoint.send("eth_blockNumber"));
  const lack = from > head ? undefined : await lackAt(endpoint, from, head);
  if (lack === undefined) return { head, firstBlock: from, lack };
  const after = (found: LedgerError, asked: number): number => Math.max(asked, Number(found.details["block"] ?? 0)) + 1;
  let [low, high] = [after(lack, from), head];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    const found = await lackAt(endpoint, middle, head);
    if (found === undefined) high = middle;
    else low = after(found, middle);
  }
  return { head, firstBlock: Math.min(low, head), lack };
}

/** Blocks over which a sample is spread. */
const SAMPLED_BLOCKS = 64;

async function lackAt(endpoint: Endpoint, block: number, head: number): Promise<LedgerError | undefined> {
  try {
    // A node that refuses old logs does so for any filter, also in a block without logs.
    const filter = { address: `0x${"0".repeat(40)}`, fromBlock: toQuantity(block), toBlock: toQuantity(block) };
    await endpoint.send("eth_getLogs", [filter]);
    await expectLogsServed(endpoint, block, Math.min(head, block + SAMPLED_BLOCKS));
    return undefined;
  } catch (error) {
    if (isHistoryMissing(error)) return error;
    throw error;
  }
}
