/**
 * Computes how much history the ledger state keeps (docs/protocol/ledger.md, section 2.2). The limits depend only on
 * the finalised chain and only move forward, so all members reach the same state however often they prune.
 */

export interface Horizon {
  /** Time of the block at which the state is pruned, seconds since 1970. */
  readonly time: number;
  /** The revocation list can be read as of this block and later ones. */
  readonly block: number;
  /** Committees that were in office at the end of this block or later are kept. */
  readonly officesFrom: number;
}

/**
 * The minimum number of past committees, measurement rounds, reputation updates per account and reward payments to
 * keep.
 */
export const KEPT_EPOCHS = 16;
/** How long past committees are kept: one day longer than former members keep their shares of an issuer key. */
const OFFICE_SECONDS = 8 * 86_400;
const LIST_SECONDS = 6 * 3_600;
/**
 * The revocation list's history must cover this many scheduled heads, because a delta CRL builds on a full CRL that is
 * up to seven scheduled heads older.
 */
const LIST_HEADS = 8;
/**
 * The revocation list's horizon is rounded down to a multiple of this many blocks, so that finding it needs few
 * timestamps.
 */
const GRID = 2_048;

export interface HorizonInputs {
  readonly genesisBlock: number;
  readonly headSeconds: number;
  readonly headLifetimeSeconds: number;
  /** That lifetime without an outage budget. */
  readonly freshnessSeconds: number;
  /** The block of the last move to other contracts; 0 if there was none. */
  readonly movedIn: number;
  /** Blocks in which committees took office, ascending. */
  readonly takeovers: readonly number[];
}

/**
 * Returns how far back history must be kept when the state is pruned at the given block.
 * @param timeOf returns the time of a final block; it is asked for no block before the horizon
 */
export async function horizonAt(
  { number, timestamp: time }: { readonly number: number; readonly timestamp: number },
  { genesisBlock, headSeconds, headLifetimeSeconds, freshnessSeconds, movedIn, takeovers }: HorizonInputs,
  timeOf: (block: number) => Promise<number>,
): Promise<Horizon> {
  const keptFor = (lifetime: number): number => Math.max(LIST_SECONDS, 2 * (LIST_HEADS * headSeconds + lifetime));
  const [seconds, withoutBudget] = [keptFor(headLifetimeSeconds), keptFor(freshnessSeconds)];
  let block = number - (number % GRID);
  // A move can lengthen the budget. That must not reach back to history that members and their nodes have dropped.
  for (let afterMove = time; block > genesisBlock; block -= GRID) {
    const at = await timeOf(block);
    if (block >= movedIn) afterMove = at;
    if (at <= Math.max(time - seconds, afterMove - withoutBudget)) break;
  }
  let first = Math.max(0, takeovers.length - KEPT_EPOCHS);
  while (first > 0 && (await timeOf(takeovers[first] ?? 0)) > time - OFFICE_SECONDS) first--;
  return { time, block: block > genesisBlock ? block : 0, officesFrom: takeovers[first] ?? 0 };
}

/** Returns the blocks up to `last` whose times the search for a later horizon can ask for. */
export function gridBlocks({ block }: Horizon, genesisBlock: number, last: number): number[] {
  const blocks: number[] = [];
  for (let at = last - (last % GRID); at >= block && at > genesisBlock; at -= GRID) blocks.push(at);
  return blocks;
}
