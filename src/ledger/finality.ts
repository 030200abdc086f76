/**
 * Measures how long a chain takes to finalise a block. If the chain's `finalized` tag decides, the distance between the
 * newest and the finalised block grows until the tag advances. That takes minutes on chains that finalise many blocks
 * at once, such as Ethereum. The longest distance is the one just before the tag advances.
 */
import * as v from "../base/encoding/schema.js";
import type { ChainPace } from "../base/statements/mesh-times.js";
import { type Clock, systemClock } from "../base/runtime/clock.js";
import { readAnswer } from "./answers.js";
import type { Endpoint } from "./endpoint.js";
import { LedgerError } from "./errors.js";
import type { TimedBlock } from "./ticks.js";

export interface PaceOptions {
  /** Genesis parameter: a block is final once this many blocks follow it. With 0, the `finalized` tag decides. */
  readonly finalityBlocks: number;
  readonly clock?: Clock;
  /** Called once if the measurement takes longer than some seconds. */
  readonly onWait?: () => void;
}

export interface MeasuredPace extends ChainPace {
  /** The greatest distance in blocks from the newest block to the final one. */
  readonly deepestFinal: number;
}

type Lag = Omit<MeasuredPace, "blockSeconds">;
type JsonRpc = Pick<Endpoint, "send" | "label">;

/** How many advances of the `finalized` tag to observe. After `SOON_SECONDS`, one advance is enough. */
const MOVES = 3;
const SOON_SECONDS = 10;
/** If the tag does not move for this long, the chain does not finalise blocks. */
const PATIENCE_SECONDS = 3_600;
/** Seconds between two queries: half a block, within these bounds. */
const LOOK = { least: 0.25, most: 6 } as const;
/** How many past block intervals to sample, and the least number of blocks between samples. */
const SAMPLES = 9;
const STRIDE = 4;
/** Timestamps are whole seconds, so a chain with several blocks a second is measured over this many blocks. */
const FAST_BLOCKS = 100;

/** @throws LedgerError `behind` if the tag does not move, and connection errors */
export async function measurePace(endpoint: JsonRpc, options: PaceOptions): Promise<MeasuredPace> {
  const blockSeconds = await measureBlockSeconds(endpoint);
  const { finalityBlocks } = options;
  if (finalityBlocks === 0) return { blockSeconds, ...(await longestLag(endpoint, blockSeconds, options)) };
  const depth = median(await distances(endpoint, (await timedBlock(endpoint, "latest")).number, finalityBlocks));
  // If the chain is too short to sample, estimate finality from the block time.
  return { blockSeconds, finalitySeconds: depth ?? finalityBlocks * blockSeconds, deepestFinal: finalityBlocks };
}

/** Returns the usual interval between recent blocks; 0 if the chain is too short to tell. */
export async function measureBlockSeconds(endpoint: JsonRpc): Promise<number> {
  const { number } = await timedBlock(endpoint, "latest");
  const usual = median(await distances(endpoint, number, 1)) ?? 0;
  return usual > 0 ? usual : (median(await distances(endpoint, number, FAST_BLOCKS)) ?? 0) / FAST_BLOCKS;
}

/** Returns the present distance from the finalised block to the newest. */
export async function finalityLag(endpoint: JsonRpc): Promise<Lag> {
  return lagOf(endpoint, await timedBlock(endpoint, "finalized"));
}

async function lagOf(endpoint: JsonRpc, final: TimedBlock): Promise<Lag> {
  const newest = await timedBlock(endpoint, "latest");
  return { finalitySeconds: newest.timestamp - final.timestamp, deepestFinal: newest.number - final.number };
}

export function longerLag(a: Lag, b: Lag): Lag {
  return {
    finalitySeconds: Math.max(a.finalitySeconds, b.finalitySeconds),
    deepestFinal: Math.max(a.deepestFinal, b.deepestFinal),
  };
}

/** Times between pairs of recent blocks whose numbers differ by `blocks`, in seconds. */
async function distances(endpoint: JsonRpc, newest: number, blocks: number): Promise<number[]> {
  // The samples overlap only if the chain is short, so that few of them contain the same pause.
  // The chain's block 0 is excluded, because it may have any timestamp.
  const stride = Math.min(Math.max(STRIDE, blocks), Math.max(1, Math.floor((newest - blocks) / SAMPLES)));
  const ends = Array.from({ length: SAMPLES }, (_, i) => newest - i * stride).filter((end) => end > blocks);
  const found: number[] = [];
  // Sequential, since public nodes limit concurrent requests.
  for (const end of ends) {
    const from = await timedBlock(endpoint, end - blocks);
    found.push((await timedBlock(endpoint, end)).timestamp - from.timestamp);
  }
  return found;
}

/**
 * The median, so that a pause of a development chain does not count. Undefined if there are too few values: the chain
 * has just started.
 */
function median(values: readonly number[]): number | undefined {
  return values.length < 3 ? undefined : values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)];
}

async function longestLag(
  endpoint: JsonRpc,
  blockSeconds: number,
  { clock = systemClock, onWait }: PaceOptions,
): Promise<Lag> {
  const look = 1000 * Math.min(LOOK.most, Math.max(LOOK.least, blockSeconds / 2));
  const begun = clock.now();
  let [final, moves, isTold] = [await timedBlock(endpoint, "finalized"), 0, false];
  let longest: Lag = { finalitySeconds: 0, deepestFinal: 0 };
  for (;;) {
    const passed = (clock.now() - begun) / 1000;
    if (moves >= MOVES || (moves > 0 && passed > SOON_SECONDS)) return longest;
    if (passed > PATIENCE_SECONDS) {
      const message = `${endpoint.label} has not finalised a block for ${PATIENCE_SECONDS} s; the last one is ${final.number}`;
      throw new LedgerError("behind", message, { finalised: final.number });
    }
    if (passed > SOON_SECONDS && !isTold) {
      onWait?.();
      isTold = true;
    }
    await clock.sleep(look);
    const next = await timedBlock(endpoint, "finalized");
    if (next.number === final.number) continue;
    // The block after the previously finalised one has waited for this long.
    longest = longerLag(longest, await lagOf(endpoint, final));
    [final, moves] = [next, moves + 1];
  }
}

/**
 * Reads a block's number and time, without verification. @throws LedgerError `behind`, `bad-answer` and connection
 * errors
 */
export async function timedBlock(endpoint: JsonRpc, block: number | "latest" | "finalized"): Promise<TimedBlock> {
  const tag = typeof block === "number" ? `0x${block.toString(16)}` : block;
  const answer = readAnswer(
    v.nullable(v.anyObject),
    await endpoint.send("eth_getBlockByNumber", [tag, false]),
    endpoint.label,
  );
  if (answer === null) throw new LedgerError("behind", `${endpoint.label} does not have block ${block} yet`, { block });
  const [number, timestamp] = [Number(answer["number"]), Number(answer["timestamp"])];
  if (Number.isSafeInteger(number) && Number.isSafeInteger(timestamp)) return { number, timestamp };
  throw new LedgerError("bad-answer", `${endpoint.label} returned block ${block} without a number or a time`, {
    block,
  });
}
