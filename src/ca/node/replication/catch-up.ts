/**
 * Decides when a new or restored member has every replicated record that a quorum has acknowledged, and how long it
 * waits for that (docs/protocol/replication.md, section 4). To "read" a member is to fetch its records. A member is
 * "ready" for a term once it has the records of all earlier terms.
 */
import { type Clock, pause } from "../../../base/runtime/clock.js";
import { quorumOf } from "../../../base/statements/quorum.js";
import type { Source } from "./source.js";

/** Extra wait for the remaining members of the previous committee, once enough have been read. */
const GRACE_MILLISECONDS = 1_000;
/** The shortest wait, and the time without a new record after which a late member stops waiting. */
const QUIET_MILLISECONDS = 10_000;

export interface TermMembers {
  /** The number of the term. */
  readonly number: number;
  readonly seats: number;
  /** The members' accounts in lower case, without empty seats. */
  readonly accounts: readonly string[];
}

export interface CatchUpOptions {
  /** The current term, then the earlier ones that are known, newest first. */
  readonly terms: readonly TermMembers[];
  /** The other members of these terms, by account. */
  readonly sources: ReadonlyMap<string, Pick<Source, "summary" | "firstFetched" | "isFailing">>;
  readonly account: string;
  /**
   * The last term for which this validator was ready; undefined if its folder may lack records that it acknowledged.
   */
  readonly readyTerm: number | undefined;
  readonly isRestored: boolean;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

export class CatchUp {
  readonly #options: CatchUpOptions;
  readonly #enough = new AbortController();
  readonly #all = new AbortController();

  constructor(options: CatchUpOptions) {
    this.#options = options;
  }

  get isComplete(): boolean {
    return this.#enough.signal.aborted;
  }

  /** Whether more than f members of the current or the previous committee have not been read in this term. */
  get lacksAnswers(): boolean {
    const { terms, sources, isRestored } = this.#options;
    // This validator is not among the sources. It is treated as unread only if it was restored from a backup.
    const isUnread = (account: string): boolean =>
      sources.has(account) ? sources.get(account)?.summary === undefined : isRestored;
    return terms.slice(0, 2).some(({ seats, accounts }) => accounts.filter(isUnread).length > quorumOf(seats).f);
  }

  /** Ends the wait if enough members have been read. Called after each attempt to read a member. */
  update(): void {
    if (!this.#hasRecords()) return;
    this.#enough.abort();
    const { terms, sources } = this.#options;
    const previous = (terms[1]?.accounts ?? []).flatMap((account) => sources.get(account) ?? []);
    if (previous.every(({ summary, isFailing }) => summary !== undefined || isFailing)) this.#all.abort();
  }

  /** Resolves when enough members have been read, or after `milliseconds` (at least `QUIET_MILLISECONDS`). */
  async wait(milliseconds: number): Promise<void> {
    const { clock, signal } = this.#options;
    await pause(Math.max(QUIET_MILLISECONDS, milliseconds), AbortSignal.any([signal, this.#enough.signal]), clock);
    if (this.isComplete) await pause(GRACE_MILLISECONDS, AbortSignal.any([signal, this.#all.signal]), clock);
  }

  /** Waits like `wait`, and keeps waiting while the initial sync with any member is still storing records. */
  async waitForQuiet(milliseconds: number): Promise<void> {
    const { sources, signal } = this.#options;
    const count = (): number => [...sources.values()].reduce((sum, { firstFetched }) => sum + firstFetched, 0);
    for (let [before, time] = [-1, milliseconds]; count() !== before && !this.isComplete && !signal.aborted; time = 0) {
      before = count();
      await this.wait(time);
    }
  }

  #hasRecords(): boolean {
    const { terms, account, isRestored } = this.#options;
    for (const [age, { number, seats, accounts }] of terms.entries()) {
      const { n, f } = quorumOf(seats);
      const read = accounts.map((one) => this.#readyTermOf(one)).filter((term) => term !== undefined);
      // Any n - f members include an honest one of the t that acknowledged a record in this term.
      const needsTerm = age > 0 || (isRestored && accounts.includes(account));
      if (needsTerm && read.length < n - f) return false;
      // At most f members are faulty, so more than f ready members include an honest member, which holds the records of
      // all earlier terms.
      if (read.filter((term) => term >= number).length > f) return true;
    }
    return true;
  }

  /**
   * Returns the last term for which a validator was ready; undefined if it has not been read or cannot be relied on.
   */
  #readyTermOf(other: string): number | undefined {
    const { sources, account, readyTerm, isRestored } = this.#options;
    if (other === account) return readyTerm;
    const summary = sources.get(other)?.summary;
    // Disregard a restored member, unless this one was restored too: a wholly restored mesh would otherwise deadlock.
    return summary?.isRestored && !isRestored ? undefined : summary?.readyTerm;
  }
}
