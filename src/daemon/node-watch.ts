/** Follows the votes on a consortium's ledger, if the validator's folder has one of its nodes. */
import { type Clock, pause } from "../base/runtime/clock.js";
import type { Logger } from "../base/runtime/log.js";
import { hasNode, openNodeFolder } from "../chain/node-folder.js";
import { type NodeCount, describeNodes, isComplete } from "../committee/core/margin.js";

const MILLISECONDS = { betweenReadings: 10_000, duringHalt: 1_000 } as const;

export interface NodeWatchOptions {
  /** The path of the validator's data folder. */
  readonly data: string;
  /** The chain of the validator's mesh. */
  readonly chainId: bigint;
  readonly clock: Clock;
  readonly log: Logger;
  readonly signal: AbortSignal;
  /** Receives each reading; undefined if there is none. */
  onCount(count: NodeCount | undefined): void;
}

/** Reads the votes until the signal is aborted, and logs each change. Never rejects. */
export async function watchNodes({ data, chainId, clock, log, signal, onCount }: NodeWatchOptions): Promise<void> {
  if (!hasNode(data)) return;
  // Loaded on demand: most validators have no node.
  const { chainStatus } = await import("../chain/operation.js");
  for (let logged = ""; !signal.aborted;) {
    let count: NodeCount | undefined;
    let words: string;
    try {
      const status = await chainStatus(await openNodeFolder(data), { clock, signal });
      if (BigInt(status.chainId) !== chainId) throw new RangeError(`its node belongs to chain ${status.chainId}`);
      words = describeNodes((count = status.ledgerNodes));
    } catch (error) {
      words = `the ledger's votes are unknown: ${error instanceof Error ? error.message : String(error)}`;
    }
    if (signal.aborted) return;
    if (words !== logged) log[count !== undefined && isComplete(count) ? "info" : "warn"]((logged = words));
    onCount(count);
    await pause(count?.isHalted === true ? MILLISECONDS.duringHalt : MILLISECONDS.betweenReadings, signal, clock);
  }
}
