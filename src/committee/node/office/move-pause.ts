/**
 * Pauses the rotation while the mesh moves, so that the committee in office is the one that continues at the next
 * contracts (docs/protocol.md, section 3.9).
 */
import { blockTime } from "../../../base/ledger/block-time.js";
import { contractsAt } from "../../../base/ledger/contracts.js";
import type { LedgerSource } from "../../../base/ledger/source.js";
import type { MeshContext } from "../mesh-context.js";
import type { FinalisedBlock, SigningStatus } from "../signing-status.js";

/**
 * Length of the pause, from the naming of the successor. A move that nobody completes
 * would otherwise keep the committee in office and its stake bound for ever.
 */
export const PAUSE_SECONDS = 7 * 86_400;

export interface PauseOptions {
  readonly context: MeshContext;
  readonly signingStatus: SigningStatus;
  readonly source: LedgerSource;
}

/** Returns whether members end no epoch and accept no seat in a handover. */
export async function isPausedByMove(
  { context, signingStatus, source }: PauseOptions,
  { timestamp }: Pick<FinalisedBlock, "timestamp">,
): Promise<boolean> {
  if (context.places.next?.isUnderWay !== true) return false;
  // A renewal has no event, and the successor limits it to the same length.
  if (context.places.next.isRenewed === true) return true;
  const { successorNamedIn } = signingStatus.projection;
  // Places are proven at a later block than the events have reached.
  if (successorNamedIn === undefined) return true;
  return timestamp < (await blockTime(signingStatus.projection, source, successorNamedIn)) + PAUSE_SECONDS;
}

/**
 * Returns whether this member declines a seat because of a move. New group keys never wait for one: the move waits for
 * their ceremony.
 */
export async function declinesSeat(
  options: PauseOptions,
  finalised: Pick<FinalisedBlock, "timestamp">,
  isHandover: boolean,
): Promise<boolean> {
  const next = options.context.places.next?.addresses;
  const [endpoint] = options.source.endpoints;
  if (next === undefined || endpoint === undefined) return false;
  if (isHandover && (await isPausedByMove(options, finalised))) return true;
  // The move may be in a block that is not final yet. The member would then miss its dealing, and lose stake.
  return (await contractsAt(next, endpoint.provider).groupKeys.epoch()) !== 0n;
}
