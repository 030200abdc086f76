/**
 * Follows the finalised chain and returns the logs of some contracts, each once and in order, starting at a cursor that
 * the consumer stores. Temporary errors are retried and reported in `health`; a change of finalised history ends the
 * follower.
 */
import { type Clock, pause, steadySeconds, systemClock } from "../base/runtime/clock.js";
import { backoff } from "../base/runtime/retry.js";
import { BlockRanges, type Part } from "./block-ranges.js";
import { LedgerError, isTransientLedgerError } from "./errors.js";
import { FinalityPace } from "./finality-pace.js";
import { HeaderLinks } from "./header-links.js";
import { HeadSignal } from "./heads.js";
import type { LedgerLog, LedgerSource } from "./source.js";
import type { VerifiedHeader } from "./state-proof.js";
import { SOON } from "./when-reachable.js";

/** The last processed block. */
export interface Cursor {
  readonly number: number;
  /** The block hash, used to detect a reorganisation. Absent only before the first block is processed. */
  readonly hash?: string;
}

/**
 * The events that the follower yields in one step: those after the previous cursor, up to and including the block
 * `through`. There may be none.
 */
export interface Batch<Event> {
  readonly events: readonly Event[];
  /** The next cursor: store it together with the results of the events. */
  readonly through: VerifiedHeader;
  /** Whether `through` is the newest known finalised block; false while catching up. */
  readonly upToDate: boolean;
}

export interface FollowerHealth {
  /** Whether the last request to the chain succeeded. A validator does not sign while it is false. */
  readonly ok: boolean;
  /** The newest known finalised block. */
  readonly finalised: VerifiedHeader | undefined;
  readonly error: LedgerError | undefined;
}

export interface FollowerOptions<Event> {
  readonly source: LedgerSource;
  /**
   * Reads the relevant logs of final blocks, from and to inclusive, in the order in which they apply.
   * @param links takes the ends of each range of headers on which the result relies
   */
  readonly logs: (from: number, to: number, links: HeaderLinks) => Promise<readonly LedgerLog[]>;
  readonly cursor: Cursor;
  /** @throws LedgerError `bad-log`, which ends the follower. */
  readonly decode: (log: LedgerLog) => Event;
  readonly onHealth?: (health: FollowerHealth) => void;
  /** Whether to try again after an error; by default `isTransientLedgerError`. */
  readonly waitsFor?: (error: LedgerError) => boolean;
  readonly signal?: AbortSignal;
  /**
   * Ends each `Batch` of events at the newest final block whose number is a multiple of this, if it is still unread.
   */
  readonly stride?: number;
  /** Maximum range of a request. Ranges begin with 2,000 blocks, and grow until the endpoint refuses one. */
  readonly rangeBlocks?: number;
  /** Polling interval in milliseconds if no WebSocket announces blocks and a final one may be due, default 1000. */
  readonly pollMs?: number;
  readonly clock?: Clock;
}

export class Follower<Event> implements AsyncIterable<Batch<Event>> {
  readonly #options: FollowerOptions<Event>;
  readonly #ranges: BlockRanges;
  readonly #pace = new FinalityPace();
  #health: FollowerHealth = { ok: false, finalised: undefined, error: undefined };
  /** The target block while catching up over several requests. */
  #goal: VerifiedHeader | undefined;
  #isUpToDate = false;

  constructor(options: FollowerOptions<Event>) {
    this.#options = options;
    this.#ranges = new BlockRanges(options.rangeBlocks);
  }

  get health(): FollowerHealth {
    return this.#health;
  }

  /**
   * Batches in the order of finalisation; the next one is fetched when the consumer asks for it. Ends when the signal
   * is aborted.
   * @throws LedgerError `reorganised`, `wrong-chain`, `bad-log`, `bad-header`: these need an operator
   */
  async *[Symbol.asyncIterator](): AsyncGenerator<Batch<Event>, void, undefined> {
    const { source, signal, pollMs, clock = systemClock, waitsFor = isTransientLedgerError } = this.#options;
    const heads = new HeadSignal(source.endpoints, pollMs, clock);
    // Close the subscription on abort. If the consumer never requests another batch, the cleanup below never runs.
    signal?.addEventListener("abort", () => heads.close(), { once: true });
    let failures = 0;
    let { cursor } = this.#options;
    try {
      for (;;) {
        if (signal?.aborted === true) return;
        let batch: Batch<Event> | undefined;
        try {
          batch = await this.#next(cursor);
        } catch (error) {
          const failure = asLedgerError(error);
          this.#report({ ok: false, finalised: this.#health.finalised, error: failure });
          if (!waitsFor(failure)) throw failure;
          await pause(backoff(failures++, failure.code === "rate-limited" ? undefined : SOON), signal, clock);
          continue;
        }
        failures = 0;
        this.#report({ ok: true, finalised: this.#health.finalised, error: undefined });
        if (batch !== undefined) {
          cursor = batch.through;
          this.#isUpToDate = batch.upToDate;
          yield batch;
        }
        if (batch !== undefined && !batch.upToDate) continue;
        // With a fixed depth, each new block makes another one final.
        const rest = source.finalityBlocks === 0 ? this.#pace.rest(this.#now) : 0;
        await (rest > 0 ? pause(rest, signal, clock) : heads.wait(signal));
      }
    } finally {
      heads.close();
    }
  }

  get #now(): number {
    return 1_000 * steadySeconds(this.#options.clock ?? systemClock);
  }

  async #next(cursor: Cursor): Promise<Batch<Event> | undefined> {
    const { source, logs, decode, stride = 1 } = this.#options;
    const goal = this.#goal;
    this.#goal = undefined;
    const finalised = goal ?? (await this.#look(cursor));
    if (finalised.number === cursor.number) {
      return this.#isUpToDate ? undefined : { events: [], through: finalised, upToDate: true };
    }
    // If the only new block has no transactions, it has no logs either, so skip the request for them.
    if (goal === undefined && finalised.number === cursor.number + 1 && finalised.isEmpty === true) {
      return { events: [], through: finalised, upToDate: true };
    }

    const multiple = finalised.number - (finalised.number % stride);
    const last = multiple > cursor.number ? multiple : finalised.number;
    const links = new HeaderLinks(cursor);
    const read = (from: number, to: number): Promise<readonly LedgerLog[]> => logs(from, to, links);
    let part: Part<readonly LedgerLog[]> | undefined;
    while (part === undefined) part = await this.#ranges.attempt(cursor.number + 1, last, read);
    const through = part.to === finalised.number ? finalised : await source.block(part.to);
    links.add(through);
    const events = part.result.map(decode);
    if (part.to < last) this.#goal = finalised;
    // A catch-up target may be hours old, so only the next poll can report that the follower is up to date.
    return { events, through, upToDate: goal === undefined && part.to === finalised.number };
  }

  /** Returns the finalised block, if its chain contains the cursor. */
  async #look(cursor: Cursor): Promise<VerifiedHeader> {
    const finalised = await this.#options.source.finalised();
    if (finalised.number < cursor.number) {
      throw new LedgerError(
        "behind",
        `the ledger endpoint's finalised block ${finalised.number} is below block ${cursor.number}, which was already processed`,
        { finalised: finalised.number, cursor: cursor.number },
      );
    }
    if (cursor.hash !== undefined) {
      const hash = await this.#hashAt(cursor.number, finalised);
      if (hash !== cursor.hash) throw reorganised(cursor, hash);
    }
    this.#health = { ...this.#health, finalised };
    this.#pace.note(finalised.number, this.#now);
    return finalised;
  }

  /**
   * Hash of the block with this number on the chain that ends with `finalised`, whose header contains its parent's
   * hash.
   */
  async #hashAt(number: number, finalised: VerifiedHeader): Promise<string> {
    if (number === finalised.number) return finalised.hash;
    if (number === finalised.number - 1) return finalised.parentHash;
    return (await this.#options.source.block(number)).hash;
  }

  #report(health: FollowerHealth): void {
    this.#health = health;
    this.#options.onHealth?.(health);
  }
}

function reorganised(cursor: Cursor, hash: string): LedgerError {
  return new LedgerError(
    "reorganised",
    `block ${cursor.number} was final with hash ${cursor.hash}, and now has hash ${hash}`,
    {
      number: cursor.number,
      before: cursor.hash,
      now: hash,
    },
  );
}

function asLedgerError(error: unknown): LedgerError {
  if (error instanceof LedgerError) return error;
  throw error;
}
