/**
 * Predicts the next final block of a chain that finalises many blocks at once, as Ethereum does every 6.4 minutes, so
 * that a follower asks rarely in between. The prediction uses only the moments at which this process saw a quorum's
 * final block change, and no time that an endpoint states. A wrong prediction costs at most `RARE_MS`.
 */

/** The interval of requests while no final block is expected. Members report a lag of 15 s as a fault. */
const RARE_MS = 10_000;
/** The usual polling resumes this long before the expected time, since blocks take some seconds to spread. */
const EARLY_MS = 10_000;
/**
 * A checkpoint is a step of this many blocks after a standstill of this length. Chains that make blocks on demand, or
 * fewer while they are idle, finalise them one by one, and so are never predicted.
 */
const CHECKPOINT = { blocks: 8, standstillMs: 30_000 } as const;
/** Consecutive checkpoints that a prediction needs, and that it uses. */
const CHECKPOINTS = { needed: 3, kept: 4 } as const;

export class FinalityPace {
  /** The final block, and when it was seen first and last. */
  #final: { readonly number: number; readonly since: number; readonly until: number } | undefined;
  /** When each checkpoint was first seen, newest first. */
  #checkpoints: readonly number[] = [];

  /** Records the answer to a request for the final block. @param now monotonic milliseconds */
  note(number: number, now: number): void {
    const before = this.#final;
    this.#final = { number, since: before?.number === number ? before.since : now, until: now };
    if (before === undefined || before.number === number) return;
    const isCheckpoint =
      number - before.number >= CHECKPOINT.blocks && before.until - before.since >= CHECKPOINT.standstillMs;
    this.#checkpoints = isCheckpoint ? [now, ...this.#checkpoints].slice(0, CHECKPOINTS.kept) : [];
  }

  /** Returns the milliseconds for which no request is needed; 0 if a final block may come at any moment. */
  rest(now: number): number {
    const seen = this.#checkpoints;
    if (this.#final === undefined || seen.length < CHECKPOINTS.needed) return 0;
    // Take the earliest time that any checkpoint suggests, so that one that was seen late does not delay the next.
    const interval = Math.min(...seen.slice(1).map((at, i) => (seen[i] as number) - at));
    const expected = Math.min(...seen.map((at, i) => at + (i + 1) * interval));
    return Math.max(0, Math.min(this.#final.until + RARE_MS, expected - EARLY_MS) - now);
  }
}
