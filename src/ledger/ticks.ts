/**
 * Ticks: the clock by which all members make the same heads and checkpoints (docs/protocol/ledger.md, section 1.7).
 * Tick k is at T_k = start + k * tickSeconds. Its reference block B(k) is the last block with timestamp <= T_k, which
 * is known once a finalised block is later than T_k. The machine's clock is not used.
 */
import { BoundedMap } from "../base/collections/bounded-map.js";

export interface TickParameters {
  /** Timestamp of the block in which the mesh's genesis was accepted, in seconds since 1970. */
  readonly start: number;
  readonly tickSeconds: number;
  /** A multiple of `tickSeconds`. */
  readonly headSeconds: number;
  readonly headLifetimeSeconds: number;
}

/** The required fields of a block. */
export interface TimedBlock {
  readonly number: number;
  /** Seconds since 1970; never less than that of an earlier block. */
  readonly timestamp: number;
}

/** T_k in seconds. */
export function tickTime(parameters: TickParameters, k: number): number {
  return parameters.start + k * parameters.tickSeconds;
}

/** The last tick at or before `time`; 0 or less before the first. */
export function tickAt(parameters: Pick<TickParameters, "start" | "tickSeconds">, time: number): number {
  return Math.floor((time - parameters.start) / parameters.tickSeconds);
}

/** The last tick whose reference block is known: T_k is before the timestamp of the finalised block. */
export function lastKnownTick(parameters: TickParameters, finalised: TimedBlock): number {
  return tickAt(parameters, finalised.timestamp - 1);
}

/** Whether tick k has a scheduled head (and a checkpoint). */
export function isScheduled(parameters: TickParameters, k: number): boolean {
  return k >= 1 && (k * parameters.tickSeconds) % parameters.headSeconds === 0;
}

/** `issued` and `expires` of head k, seconds. */
export function headTimes(parameters: TickParameters, k: number): { issued: number; expires: number } {
  const issued = tickTime(parameters, k);
  return { issued, expires: issued + parameters.headLifetimeSeconds };
}

export interface DueHead {
  readonly number: number;
  /** The head's reference block, B(number). */
  readonly blockNumber: number;
  readonly scheduled: boolean;
}

/** Number of cached reference blocks: a day of ticks of 30 seconds. */
const CACHE_SIZE = 2880;
/** Blocks below the finalised one that are searched first. */
const FIRST_STEP = 32;

/** Finds reference blocks. Only finalised blocks are read, so cached results stay valid. */
export class TickClock {
  readonly parameters: TickParameters;
  readonly #genesisBlock: number;
  readonly #read: (blockNumber: number) => Promise<TimedBlock>;
  readonly #cache = new BoundedMap<number, number>(CACHE_SIZE);

  /**
   * @param genesisBlock number of the block of the genesis, whose timestamp is `start`: it is B(0)
   * @param read returns a finalised block by number
   */
  constructor(parameters: TickParameters, genesisBlock: number, read: (blockNumber: number) => Promise<TimedBlock>) {
    this.parameters = parameters;
    this.#genesisBlock = genesisBlock;
    this.#read = read;
  }

  /**
   * Finds the number of B(k), k >= 0, by binary search.
   * @throws RangeError if `finalised` is not later than T_k: B(k) is not known yet
   */
  async referenceBlock(k: number, finalised: TimedBlock): Promise<number> {
    const time = tickTime(this.parameters, k);
    if (k < 0 || finalised.timestamp <= time) {
      throw new RangeError(`the reference block of tick ${k} is not known at block ${finalised.number}`);
    }
    const cached = this.#cache.get(k);
    if (cached !== undefined) return cached;
    // Invariant: the block `low` is at or before T_k, the block `high` is after it.
    let low = this.#genesisBlock;
    let high = finalised.number;
    const below = this.#cache.get(k - 1);
    const above = this.#cache.get(k + 1);
    if (below !== undefined) low = Math.max(low, below);
    // The block after B(k + 1) exists and is later than T_(k + 1).
    if (above !== undefined) high = Math.min(high, above + 1);
    // Search backwards in doubling steps, because nodes prune old blocks and recent blocks are cached.
    for (let step = FIRST_STEP; high - low > 1; step *= 2) {
      const middle =
        finalised.number - step > low ? Math.min(high - 1, finalised.number - step) : Math.floor((low + high) / 2);
      const block = await this.#read(middle);
      if (block.timestamp <= time) low = middle;
      else high = middle;
    }
    this.#cache.set(k, low);
    return low;
  }

  /**
   * Returns the newest head that is due, or undefined if there is none after `after`.
   * @param after number of the last head known to exist; earlier ticks are skipped
   * @param changed whether the set of revoked or held devices, or the number of allocated indexes, differs between two
   *   blocks (first < second)
   */
  async newestDueHead(
    after: number,
    finalised: TimedBlock,
    changed: (fromBlock: number, toBlock: number) => boolean | Promise<boolean>,
  ): Promise<DueHead | undefined> {
    for (let k = lastKnownTick(this.parameters, finalised); k > Math.max(after, 0); k--) {
      const blockNumber = await this.referenceBlock(k, finalised);
      if (isScheduled(this.parameters, k)) return { number: k, blockNumber, scheduled: true };
      const before = await this.referenceBlock(k - 1, finalised);
      if (before !== blockNumber && (await changed(before, blockNumber))) {
        return { number: k, blockNumber, scheduled: false };
      }
    }
    return undefined;
  }
}
