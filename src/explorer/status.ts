/**
 * Status of the index, as shown on every page. The index is the explorer's SQLite database of the mesh's blocks,
 * transactions and events.
 */

/**
 * - `connecting`: no answer from the node yet.
 * - `indexing`: catching up with the chain; shown data may be outdated.
 * - `live`: up to date.
 * - `rpc-gone`: the node does not answer; the last known data is shown.
 * - `wrong-network`: the node serves another chain than that of the index.
 * - `no-mesh`: there is no mesh at the anchor's address, possibly because the chain was reset.
 */
export type Phase = "connecting" | "indexing" | "live" | "rpc-gone" | "wrong-network" | "no-mesh";

export interface IndexStatus {
  readonly phase: Phase;
  /** The problem in one sentence, and what to do about it. */
  readonly problem?: { readonly message: string; readonly advice: string };
  readonly chainId: string;
  readonly anchor: string;
  /** Address of the node, without credentials. */
  readonly node: string;
  /** The newest indexed block; -1 for none. */
  readonly block: number;
  readonly blockTime: number;
  /**
   * The first block with indexed events, if the node had pruned earlier blocks. Earlier state comes from a snapshot.
   */
  readonly eventsFrom?: number;
  /** The newest block reported by the node. */
  readonly head: number;
  /** Number of reorganisations and resets since the start. */
  readonly reorganisations: number;
  readonly resets: number;
}

/** Seconds without a block after which the ledger is at a standstill. */
const STANDSTILL_SECONDS = 120;

export function isAtStandstill({ now, status }: { readonly now: number; readonly status: IndexStatus }): boolean {
  return status.phase === "live" && now - status.blockTime > STANDSTILL_SECONDS;
}

/**
 * The standing of a request's access key. `unneeded`: the explorer has no private data. `refused`: the key is not that of
 * this start.
 */
export type Access = "unneeded" | "missing" | "refused" | "accepted";

/** Notification for open pages. */
export interface News {
  readonly status: IndexStatus;
  /** Names of the new blocks' events, without duplicates. */
  readonly events: readonly string[];
}
