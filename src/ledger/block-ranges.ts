/**
 * Reads data of many blocks in ranges that the endpoint accepts. Nodes and providers limit blocks, results, bytes or
 * time, and report it with different codes and messages, so any request that fails for several blocks is repeated with
 * fewer, down to one.
 */
import { backoff, retry } from "../base/runtime/retry.js";
import { LedgerError, type LedgerErrorCode } from "./errors.js";

/** Initial number of blocks in a request, which most public endpoints accept. */
export const USUAL_RANGE = 2_000;
/** Longest range: 24 days at 2 s blocks, with about 9,000 events of an idle mesh. */
const LONGEST_RANGE = 2 ** 20;
/** A timeout divides the range by this large number, because each further timeout would cost seconds. */
const TIMEOUT_DIVISOR = 16;
/**
 * Maximum number of successes before a longer range is tried, so that the endpoint's limit is not exceeded again and
 * again.
 */
const MAXIMUM_PATIENCE = 64;
/**
 * How many times in a row `read` waits for a rate-limited endpoint: half a minute in total if the endpoint gives no
 * time.
 */
const MAXIMUM_WAITS = 8;
const MAXIMUM_WAIT_SECONDS = 60;

/**
 * Errors that may mean that the range was too large. For an oversized response, some nodes and proxies close the
 * connection (`refused`) or return no result (`bad-answer`).
 */
const MAYBE_TOO_LARGE: ReadonlySet<LedgerErrorCode> = new Set([
  "bad-answer",
  "refused",
  "timeout",
  "not-json-rpc",
  "access-denied",
  "rate-limited",
  "rpc",
  "too-large",
]);
/** If even a single block fails with one of these errors, the node or the connection is at fault, and not the size. */
const NOT_ABOUT_SIZE: ReadonlySet<LedgerErrorCode> = new Set([
  "access-denied",
  "bad-answer",
  "refused",
  "timeout",
  "rate-limited",
]);

export interface Part<T> {
  /** The last block of `result`. */
  readonly to: number;
  readonly result: T;
}

export class BlockRanges {
  readonly #maximum: number;
  #size: number;
  #successes = 0;
  #patience = 1;

  /** @param maximum longest range, in blocks */
  constructor(maximum = LONGEST_RANGE) {
    this.#maximum = maximum;
    this.#size = Math.min(maximum, USUAL_RANGE);
  }

  /** Number of blocks in the next attempt. */
  get size(): number {
    return this.#size;
  }

  /**
   * Makes one request for the blocks from `from` to at most `last`.
   * @returns undefined if the range was too large: the next attempt requests less
   * @throws LedgerError `too-large` if a single block is refused; `rate-limited`, after which the caller should wait,
   * and the next attempt requests less as well; all others of `ask`
   */
  async attempt<T>(
    from: number,
    last: number,
    ask: (from: number, to: number) => Promise<T>,
  ): Promise<Part<T> | undefined> {
    const to = Math.min(last, from + this.#size - 1);
    try {
      const result = await ask(from, to);
      // Beyond the usual size, grow only after a full-length request. A range cut short by `last` does not test the
      // limit.
      if (this.#size < USUAL_RANGE || to - from + 1 === this.#size) this.#grow();
      return { to, result };
    } catch (error) {
      if (!(error instanceof LedgerError) || !MAYBE_TOO_LARGE.has(error.code)) throw error;
      if (to > from) {
        this.#shrink(to - from + 1, error.code);
        if (error.code === "rate-limited") throw error;
        return undefined;
      }
      if (NOT_ABOUT_SIZE.has(error.code)) throw error;
      throw new LedgerError(
        "too-large",
        `the endpoint refuses the events of the single block ${from}: ${error.message}`,
        { from },
        error,
      );
    }
  }

  /**
   * Reads all blocks from `from` to `last`, one range after another. Waits if the endpoint limits requests.
   * @throws LedgerError as `attempt` does, if waiting does not help
   */
  async *read<T>(
    from: number,
    last: number,
    ask: (from: number, to: number) => Promise<T>,
  ): AsyncGenerator<T, void, undefined> {
    for (let next = from; next <= last;) {
      const part = await retry(() => this.attempt(next, last, ask), {
        attempts: MAXIMUM_WAITS + 1,
        delayAfter: rateLimitDelay,
      });
      if (part === undefined) continue;
      yield part.result;
      next = part.to + 1;
    }
  }

  #grow(): void {
    this.#successes++;
    if (this.#successes < this.#patience) return;
    this.#successes = 0;
    this.#size = Math.min(this.#maximum, this.#size * 2);
  }

  #shrink(blocks: number, code: LedgerErrorCode): void {
    this.#successes = 0;
    this.#patience = Math.min(MAXIMUM_PATIENCE, this.#patience * 2);
    this.#size = Math.max(1, Math.floor(blocks / (code === "timeout" ? TIMEOUT_DIVISOR : 2)));
  }
}

function rateLimitDelay(error: unknown, failed: number): number | undefined {
  if (!(error instanceof LedgerError) || error.code !== "rate-limited") return undefined;
  const seconds = error.details["retryAfterSeconds"];
  return typeof seconds === "number" ? 1_000 * Math.min(seconds, MAXIMUM_WAIT_SECONDS) : backoff(failed - 1);
}
