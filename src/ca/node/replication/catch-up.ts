/**
 * Decides when a new or restored member has every record that was acknowledged without it, and how long it waits for
 * that (docs/protocol/replication.md, section 30.4).
 */
import { type Clock, pause } from "../../../base/runtime/clock.js";
import { quorumOf } from "../../../base/statements/quorum.js";
import type { Source } from "./source.js";

/** For the remaining members of the previous committee, once enough have been read. */
const GRACE_MILLISECONDS = 1_000;
/** The shortest wait, and the time without a new record after which a late member stops waiting. */
const QUIET_MILLISECONDS = 10_000;

export interface TermMembers {
  /** The number of the term. */
  readonly number: number;
  readonly seats: number;
  /** In lower case; an empty seat has no account. */
  readonly accounts: readonly string[];
}

export interface CatchUpOptions {
  /** The current term, then the earlier ones that are known, newest first. */
  readonly terms: readonly TermMembers[];
  /** The other members of these terms, by account. */
  readonly sources: ReadonlyMap<string, Pick<Source, "summary" | "firstFetched" | "isFailing">>;
  readonly account: string;
  /** The last term for which this validator was ready; undefined if its folder may lack records that it acknowledged. */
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
    // This validator is no source: it counts as unread if it was restored.
    const isUnread = (account: string): boolean =>
      sources.has(account) ? sources.get(account)?.summary === undefined : isRestored;
    return terms.slice(0, 2).some(({ seats, accounts }) => accounts.filter(isUnread).length > quorumOf(seats).f);
  }

  /** Called after each reading. */
  update(): void {
    if (!this.#hasRecords()) return;
    this.#enough.abort();
    const { terms, sources } = this.#options;
    const previous = (terms[1]?.accounts ?? []).flatMap((account) => sources.get(account) ?? []);
    if (previous.every(({ summary, isFailing }) => summary !== undefined || isFailing)) this.#all.abort();
  }

  /** Resolves when the records are complete, or after this time. */
  async wait(milliseconds: number): Promise<void> {
    const { clock, signal } = this.#options;
    await pause(Math.max(QUIET_MILLISECONDS, milliseconds), AbortSignal.any([signal, this.#enough.signal]), clock);
    if (this.isComplete) await pause(GRACE_MILLISECONDS, AbortSignal.any([signal, this.#all.signal]), clock);
  }

  /** As `wait`, and longer for as long as a first reading still brings records. */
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
      // More than f ready members include an honest one, which has the records of all terms before this one.
      if (read.filter((term) => term >= number).length > f) return true;
    }
    return true;
  }

  /** Returns undefined for a validator that has not been read, or does not count. */
  #readyTermOf(other: string): number | undefined {
    const { sources, account, readyTerm, isRestored } = this.#options;
    if (other === account) return readyTerm;
    const summary = sources.get(other)?.summary;
    // The members of a mesh that was restored as a whole would otherwise wait for one another.
    return summary?.isRestored && !isRestored ? undefined : summary?.readyTerm;
  }
}
