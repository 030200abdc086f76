/**
 * Tracks whether members perform their duties (docs/protocol/committee.md, section 3.3), as a class from 0 to 15 for
 * each seat. There are several kinds: votes on decided statements, responses to signing requests, the duties of a
 * ceremony on the ledger, probes, and verdicts on evidence. All kinds have the same weight, however often they occur.
 * Memory is bounded: late votes are distinguished from repeated ones only for the last statements.
 */
import { BoundedMap } from "../../base/collections/bounded-map.js";
import { CLASSES } from "../../base/statements/classes.js";

/** Number of statements whose votes are remembered. Matches the capacity of `VoteStore`. */
const REMEMBERED_STATEMENTS = 64;

export type Duty = "vote" | "signature" | "ceremony" | "probe" | "verdict";

interface Share {
  owed: number;
  done: number;
}

export class Participation {
  readonly #seats: readonly number[];
  readonly #shares = new Map<string, Share>();
  /** Seats that voted, by statement. */
  readonly #votes = new BoundedMap<string, { readonly seats: Set<number>; isDecided: boolean }>(REMEMBERED_STATEMENTS);

  /** @param seats the other members' seats */
  constructor(seats: readonly number[]) {
    this.#seats = seats;
  }

  /** Records whether a seat performed a duty. */
  count(duty: Duty, seat: number, isDone: boolean): void {
    const name = `${duty} ${seat}`;
    const share = this.#shares.get(name) ?? { owed: 0, done: 0 };
    this.#shares.set(name, share);
    share.owed++;
    if (isDone) share.done++;
  }

  /** Records a seat's vote on a statement: it counts once, when or after the statement is decided. */
  voted(statement: string, seat: number): void {
    const { seats, isDecided } = this.#ballot(statement);
    if (!this.#seats.includes(seat) || seats.has(seat)) return;
    seats.add(seat);
    // The duty was counted when the statement was decided.
    const share = this.#shares.get(`vote ${seat}`);
    if (isDecided && share !== undefined) share.done++;
  }

  /** Removes a vote that was found invalid before the statement was decided. */
  withdraw(statement: string, seat: number): void {
    const ballot = this.#votes.get(statement);
    if (ballot !== undefined && !ballot.isDecided) ballot.seats.delete(seat);
  }

  /** Records that a statement has its signature, for which every seat should have voted. */
  decided(statement: string): void {
    const ballot = this.#ballot(statement);
    if (ballot.isDecided) return;
    ballot.isDecided = true;
    for (const seat of this.#seats) this.count("vote", seat, ballot.seats.has(seat));
  }

  /**
   * Returns the fraction of its duties that a seat performed, with the same weight for each kind: 0 to 15; 0 for a seat
   * without duties.
   */
  classOf(seat: number): number {
    const parts = (["vote", "signature", "ceremony", "probe", "verdict"] satisfies Duty[]).flatMap((duty) => {
      const share = this.#shares.get(`${duty} ${seat}`);
      return share === undefined ? [] : [share.done / share.owed];
    });
    if (parts.length === 0) return 0;
    // Rounded to the nearest, since sums of fractions are not exact.
    return Math.round((CLASSES.best * parts.reduce((sum, part) => sum + part, 0)) / parts.length);
  }

  #ballot(statement: string): { readonly seats: Set<number>; isDecided: boolean } {
    const known = this.#votes.get(statement);
    if (known !== undefined) return known;
    const ballot = { seats: new Set<number>(), isDecided: false };
    this.#votes.set(statement, ballot);
    return ballot;
  }
}
