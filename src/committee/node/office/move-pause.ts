/**
 * Pauses the rotation while the mesh moves, so that the committee in office is the one that continues at the next
 * contracts (docs/protocol/ledger.md, section 1.9).
 */
import { blockTime } from "../../../ledger/block-time.js";
import { contractsAt } from "../../../ledger/contracts.js";
import type { LedgerSource } from "../../../ledger/source.js";
import type { MeshContext } from "../mesh-context.js";
import type { FinalisedBlock, SigningStatus } from "../signing-status.js";

/**
 * The maximum pause, counted from when the successor is named. Without a limit, an abandoned move would keep the
 * committee in office and its stake locked for ever.
 */
export const PAUSE_SECONDS = 7 * 86_400;

export interface PauseOptions {
  readonly context: MeshContext;
  readonly signingStatus: SigningStatus;
  readonly source: LedgerSource;
}

/** Returns whether a move has paused rotation. Members then neither end the epoch nor accept seats in a handover. */
export async function isPausedByMove(
  { context, signingStatus, source }: PauseOptions,
  { timestamp }: Pick<FinalisedBlock, "timestamp">,
): Promise<boolean> {
  if (context.places.next?.isUnderWay !== true) return false;
  // A renewed naming emits no event to measure from, but the successor contract enforces the same time limit.
  if (context.places.next.isRenewed === true) return true;
  const { successorNamedIn } = signingStatus.projection;
  // `places` can be ahead of the event stream, so the naming event may not have been read yet.
  if (successorNamedIn === undefined) return true;
  return timestamp < (await blockTime(signingStatus.projection, source, successorNamedIn)) + PAUSE_SECONDS;
}

/**
 * Returns whether this member declines a seat because of a move. A pending move pauses only handovers. A ceremony for
 * new group keys goes ahead, and the move waits for it.
 */
export async function declinesSeat(
  options: PauseOptions,
  finalised: Pick<FinalisedBlock, "timestamp">,
  isHandover: boolean,
): Promise<boolean> {
  const next = options.context.places.next?.addresses;
  const { endpoint } = options.source;
  if (next === undefined) return false;
  if (isHandover && (await isPausedByMove(options, finalised))) return true;
  // Check whether the move has completed in a block that is not final yet. A member that accepted a seat then would
  // miss its dealing and be slashed.
  return (await contractsAt(next, endpoint.provider).groupKeys.epoch()) !== 0n;
}
