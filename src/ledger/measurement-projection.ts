/**
 * Tracks the committee's measurements from contract events: the rounds, each candidate's quality and each member's
 * reputation (docs/protocol/committee.md, section 3). A "class" is a grade from 0 to 15.
 */
import { keepLast, refill } from "../base/collections/maps.js";
import { CLASSES, classAt } from "../base/statements/classes.js";
import { WEIGHT } from "../base/statements/sortition.js";
import type { LedgerEvent, LedgerEventNamed } from "./events.js";
import { KEPT_EPOCHS } from "./horizon.js";

/**
 * The measurement round of an epoch: members first commit to their reports on a sample of candidates, and then reveal
 * them. Immutable: each event creates a new object.
 */
export interface Round {
  readonly epoch: bigint;
  /** The registry index of the first sampled candidate, and the sample size. */
  readonly first: number;
  readonly sampled: number;
  /** Seconds since 1970. */
  readonly commitDeadline: bigint;
  readonly revealDeadline: bigint;
  /** Seats that committed. */
  readonly committed: readonly number[];
  /** Reports by seat, packed as on the ledger. */
  readonly reports: ReadonlyMap<number, { readonly qualities: bigint; readonly participation: bigint }>;
  /** Undefined until the contract has evaluated ("settled") the reports. */
  readonly result: RoundResult | undefined;
}

export interface RoundResult {
  /** Whether there were enough reports; otherwise the round changes nothing. */
  readonly isMeasured: boolean;
  /** The sampled candidates' quality grades and each seat's participation grade, packed in 4 bits each. */
  readonly qualities: bigint;
  readonly participation: bigint;
  readonly settledIn: number;
}

/** An account's reputation update for one epoch on the committee. */
export interface Credit {
  readonly epoch: bigint;
  /** The account's participation grade in that epoch, and its resulting reputation score. Both range from 0 to 15. */
  readonly participated: number;
  readonly score: number;
  readonly blockNumber: number;
}

export class MeasurementProjection {
  readonly rounds = new Map<bigint, Round>();
  /** The last epoch whose members were credited; 0 initially. */
  lastCredited = 0n;
  #qualities: number[] = [];
  #credits = new Map<string, readonly Credit[]>();
  /** The scores that were set since a move reset them all. Before, each account's last credit counts. */
  #scores: Map<string, number> | undefined;

  apply(event: Extract<LedgerEvent, { contract: "measurement" | "reputation" }>): void {
    switch (event.name) {
      case "RoundOpened": {
        const { epoch, commitDeadline, revealDeadline, first, sampled } = event.args;
        const sample = { first: Number(first), sampled: Number(sampled) };
        const none = { committed: [], reports: new Map<number, never>(), result: undefined };
        this.rounds.set(epoch, { epoch, commitDeadline, revealDeadline, ...sample, ...none });
        return;
      }
      case "ReportCommitted": {
        const { epoch, seat } = event.args;
        this.#change(epoch, ({ committed }) => ({ committed: [...committed, Number(seat)] }));
        return;
      }
      case "ReportRevealed": {
        const { epoch, seat, qualities, participation } = event.args;
        const report = { qualities, participation };
        this.#change(epoch, ({ reports }) => ({ reports: new Map([...reports, [Number(seat), report]]) }));
        return;
      }
      case "RoundSettled":
        this.#recordResult(event);
        return;
      case "Credited": {
        const { account, epoch, participated, score } = event.args;
        const credit = { epoch, participated: Number(participated), score: Number(score) };
        const key = account.toLowerCase();
        const credits = this.#credits.get(key) ?? [];
        this.#credits.set(key, [...credits, { ...credit, blockNumber: event.blockNumber }]);
        this.#scores?.set(key, credit.score);
        this.lastCredited = epoch;
        return;
      }
      case "ScoresReset":
        this.#scores = new Map();
        return;
      case "ScoreAdopted":
        this.#scores?.set(event.args.account.toLowerCase(), Number(event.args.score));
        return;
      default:
    }
  }

  /** Resets the quality grades when the mesh moves, because the new contracts renumber candidates. */
  onMove(): void {
    this.#qualities.length = 0;
  }

  /** Returns the quality grade (0 to 15) of the candidate at this registry index, or 0 if it was never measured. */
  qualityOf(rank: number): number {
    return this.#qualities[rank] ?? 0;
  }

  /** Score of an account, 0 to 15; 8 if it was never in office. */
  scoreOf(account: string): number {
    const score = this.#scores ? this.#scores.get(account.toLowerCase()) : this.creditsOf(account).at(-1)?.score;
    return score ?? WEIGHT.neutral;
  }

  /** Returns an account's reputation updates, oldest first. */
  creditsOf(account: string): readonly Credit[] {
    return this.#credits.get(account.toLowerCase()) ?? [];
  }

  prune(): void {
    keepLast(this.rounds, KEPT_EPOCHS);
    for (const [account, credits] of this.#credits) this.#credits.set(account, credits.slice(-KEPT_EPOCHS));
  }

  save() {
    const { rounds, lastCredited } = this;
    // `scores` is omitted at older contracts, since the format of signed snapshots is fixed.
    const scores = this.#scores && { scores: this.#scores };
    return { rounds, lastCredited, qualities: this.#qualities, credits: this.#credits, ...scores };
  }

  restore({ rounds, lastCredited, qualities, credits, scores }: ReturnType<MeasurementProjection["save"]>): void {
    refill(this.rounds, rounds);
    [this.lastCredited, this.#qualities, this.#credits, this.#scores] = [lastCredited, qualities, credits, scores];
  }

  #recordResult({ args, blockNumber }: LedgerEventNamed<"RoundSettled">): void {
    const { epoch, isMeasured, qualities, participation } = args;
    const round = this.#change(epoch, () => ({
      result: { isMeasured, qualities, participation, settledIn: blockNumber },
    }));
    if (round === undefined || !isMeasured) return;
    const end = round.first + Math.min(round.sampled, CLASSES.inWord);
    while (this.#qualities.length < end) this.#qualities.push(0);
    for (let rank = round.first; rank < end; rank++) this.#qualities[rank] = classAt(qualities, rank - round.first);
  }

  #change(epoch: bigint, change: (round: Round) => Partial<Round>): Round | undefined {
    const before = this.rounds.get(epoch);
    if (before === undefined) return undefined;
    const round = { ...before, ...change(before) };
    this.rounds.set(epoch, round);
    return round;
  }
}
