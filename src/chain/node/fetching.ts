/** Brings geth to a decided block before CometBFT starts. geth fetches that block's ancestors from its peers. */
import * as v from "../../base/encoding/schema.js";
import type { Engine } from "../bridge/engine.js";
import type { Target } from "./comet.js";

/**
 * The target moves when it is this far behind. geth downloads the state of the 64th block before its target, and its
 * peers serve that of their last 128. Each move interrupts the download.
 */
const MOVE_BLOCKS = 30;
/** Snap sync fails on a chain of up to 64 blocks, and saves little on one that is twice as long. */
export const SNAP_SYNC_BLOCKS = 128;
const SYNCING = v.object({
  ...v.each(["currentBlock", "syncedAccounts", "syncedStorage", "healedTrienodes"], v.string()),
  txIndexRemainingBlocks: v.string(),
});

export interface FetchOptions {
  /** Returns the newest block that is known to be decided. */
  newest(): Promise<Target | undefined>;
  onProgress(progress: { block: number; target: number }): void;
  sleep(): Promise<void>;
}

/** Resolves when geth has the state of a block that `newest` has returned, or of a later one. */
export async function fetchChain(engine: Engine, options: FetchOptions): Promise<void> {
  // Confirm the current head first. Until then, a restarted geth ignores fork choices for blocks whose state it lost.
  await engine.makeFinal((await engine.head()).hash);
  let target: Target | undefined;
  for (let seen = ""; ; await options.sleep()) {
    if (target !== undefined && (await engine.head()).number >= target.number) return;
    const newest = await options.newest();
    if (target === undefined || (newest !== undefined && newest.number >= target.number + MOVE_BLOCKS)) target = newest;
    if (target === undefined) continue;
    if ((await engine.head()).number >= target.number) return;
    await engine.fetch(target.hash);
    const state = await syncing(engine);
    if (state === undefined || JSON.stringify(state) === seen) continue;
    seen = JSON.stringify(state);
    options.onProgress({ block: Number(state.currentBlock), target: target.number });
  }
}

/** After a download of the state, geth finds transactions by their hashes only once it has indexed all blocks. */
export async function hasIndexed(engine: Engine): Promise<boolean> {
  return Number((await syncing(engine))?.txIndexRemainingBlocks ?? 0) === 0;
}

/** geth answers `false` if it has nothing left to do. */
async function syncing(engine: Engine): Promise<v.InferOutput<typeof SYNCING> | undefined> {
  return v.tryRead(SYNCING, await engine.send("eth_syncing"));
}
