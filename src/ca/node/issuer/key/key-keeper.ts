/**
 * Keeps the P-256 issuer's keys with the committee in office (docs/protocol.md, section 27.3). Each member that lacks a share or
 * its signed record proposes in its turn. The keeper only reads the ledger, so no rotation waits for it.
 */
import { when } from "../../../../base/statements/time.js";
import { placeInTurn } from "../../../../committee/core/turns.js";
import { Turns } from "../../../../committee/node/published.js";
import type { IssuerKeyState, IssuerKeyStatus, IssuerStatus } from "../signing.js";
import { openAdmission } from "./errors.js";
import type { KeyFiles } from "./key-files.js";
import { type ProposingOptions, fetchRecords, obtainKey } from "./proposing.js";
import type { IssuerTerm } from "./terms.js";

export interface KeyKeeperOptions extends ProposingOptions {
  readonly files: KeyFiles;
}

/** Seconds between the turns of two members. */
export const TURN_SECONDS = 3;
/**
 * Seconds after a step of another's proposal at which the turns begin again, and the longest delay of a turn. On busy machines a proposal
 * outlasts a turn, and each further one slows all others down. The limit keeps a dishonest proposer from holding it back.
 */
export const YIELD_SECONDS = { afterStep: 6, atMost: 20 } as const;
/** Longest pause between two attempts of a member, and between two questions of a former one, in seconds. */
export const LONGEST_PAUSE = 300;
/** Seconds after which a missing share is reported: all turns of the largest committee, and one more attempt. */
export const LATE_SECONDS = 120;

/** This validator's work on one issuer number in one term. */
interface Task {
  readonly office: IssuerTerm;
  /** Counts in seconds. */
  readonly turns: Turns;
  attempts: number;
  running: Promise<void> | undefined;
  /** Time of the last step of another member's proposal in this term. */
  lastStep?: number;
  /** Time at which the turn for the next attempt came. */
  turnCame?: number | undefined;
  /** Whether a search has found only records whose shares are erased. */
  isLost: boolean;
  /** Whether this member's last signature found too few holders of each record. */
  isShort?: boolean;
}

export class KeyKeeper {
  readonly #options: KeyKeeperOptions;
  readonly #tasks = new Map<number, Task>();
  #keys: readonly IssuerKeyStatus[] = [];
  #erasing: Promise<void> | undefined;
  /** Whether the last erasure failed, which is logged once. */
  #hasFailed = false;

  constructor(options: KeyKeeperOptions) {
    this.#options = options;
  }

  /** Starts the work that is due, and resolves when all work under way has ended. Never rejects. */
  async advance(): Promise<void> {
    const { book, terms, seats, metrics } = this.#options;
    const office = terms.current;
    if (office === undefined) return;
    // Also while an erasure waits for the ledger: nonces must not.
    seats.sweep();
    this.#erasing ??= this.#erase().finally(() => (this.#erasing = undefined));
    const numbers = book.numbers();
    for (const number of this.#tasks.keys()) if (!numbers.includes(number)) this.#tasks.delete(number);
    for (const number of numbers) this.#start(office, number);
    const { keys, oldShares } = this.status();
    metrics.oldShares.set(oldShares);
    metrics.keys.reset();
    for (const { state } of keys) metrics.keys.inc({ state });
    await this.idle();
  }

  /**
   * Makes this member propose a handover although it has a share, or ends that. A dishonest proposer can give each honest member
   * a share of some record, so that none asks for a repair, and no record t honest holders.
   */
  noteHolders(number: number, areEnough: boolean): void {
    const task = this.#tasks.get(number);
    if (task !== undefined) task.isShort = !areEnough;
  }

  /** Notes a step of another member's proposal. */
  noteProposal(): void {
    for (const task of this.#tasks.values()) task.lastStep = this.#options.nowSeconds();
  }

  async idle(): Promise<void> {
    await Promise.all([this.#erasing, ...[...this.#tasks.values()].map(({ running }) => running)]);
  }

  status(): IssuerStatus {
    const { book, terms, files, nowSeconds } = this.#options;
    const [office, now] = [terms.current, nowSeconds()];
    const oldShares = files.shares().filter(({ record }) => record.epoch !== office?.epoch).length;
    if (office === undefined) return { keys: [], oldShares, warnings: [] };
    if (terms.isOpenAdmission)
      return { keys: [], oldShares, warnings: [`the P-256 issuer is off: ${openAdmission().message}`] };
    const numbers = new Set([...book.certified().map(({ number }) => number), ...book.numbers()]);
    this.#keys = [...numbers].map((number) => {
      const state = this.#stateOf(office, number);
      const since = this.#keys.find((key) => key.number === number && key.state === state)?.since ?? now;
      return { number, state, since, epoch: book.records(number)[0]?.epoch };
    });
    return {
      keys: this.#keys,
      oldShares,
      warnings: this.#keys.flatMap((key) => this.#warningOf(office, key, now) ?? []),
    };
  }

  async #erase(): Promise<void> {
    const { book, seats, log } = this.#options;
    try {
      await book.erase();
      this.#hasFailed = false;
    } catch (error) {
      if (!this.#hasFailed) log.warn({ error }, "old shares of the P-256 issuer's key are not erased yet");
      this.#hasFailed = true;
    }
    seats.sweep();
  }

  #stateOf(office: IssuerTerm, number: number): IssuerKeyState {
    const { book } = this.#options;
    if (book.isWanted(number)) return book.records(number).length > 0 ? "uncertified" : "generating";
    if (!book.numbers().includes(number)) return "lost";
    if (office.seat === undefined) return "out-of-office";
    if (book.held(number).length > 0) return "ready";
    return this.#tasks.get(number)?.isLost === true ? "lost" : "handing-over";
  }

  #warningOf(office: IssuerTerm, { number, state, since }: IssuerKeyStatus, now: number): string | undefined {
    const isReplaced = this.#keys.some((key) => key.number > number && key.state !== "lost");
    if (state === "lost" && !isReplaced) {
      return `the key of P-256 issuer ${number} has ended with its shares: the founder has to run \`swarmkeep mesh issuer renew\``;
    }
    if (office.seat === undefined || now < since + LATE_SECONDS) return undefined;
    if (state === "generating") {
      return `no key for P-256 issuer ${number} since ${when(since)}: ${office.sharing.t} members have to be online, with a version that has the issuer`;
    }
    if (state !== "handing-over") return undefined;
    return `no share of P-256 issuer ${number} since ${when(since)}, and so no twins from this member: check that the previous committee's members are online, since they erase their shares after seven days`;
  }

  #start(office: IssuerTerm, number: number): void {
    const { nowSeconds, log } = this.#options;
    const known = this.#tasks.get(number);
    const task: Task =
      known?.office === office
        ? known
        : { office, turns: new Turns(1), attempts: 0, running: undefined, isLost: known?.isLost ?? false };
    this.#tasks.set(number, task);
    if (task.running !== undefined) return;
    const due = this.#dueOf(task, number);
    if (due === undefined) return task.turns.rest();
    const pause = Math.min(2 ** task.attempts, LONGEST_PAUSE);
    if (!task.turns.hasCome(String(task.attempts), pause + due.place * TURN_SECONDS, nowSeconds())) return;
    const until = Math.min(
      (task.lastStep ?? -Infinity) + YIELD_SECONDS.afterStep + due.place * TURN_SECONDS,
      (task.turnCame ??= nowSeconds()) + YIELD_SECONDS.atMost,
    );
    if (nowSeconds() < until) return;
    task.turnCame = undefined;
    task.attempts++;
    task.running = due
      .work()
      .catch((error: unknown) =>
        log.info({ error, number }, "no share of the P-256 issuer's key yet; trying again later"),
      )
      .finally(() => (task.running = undefined));
  }

  #dueOf(task: Task, number: number): { readonly place: number; work(): Promise<void> } | undefined {
    const { book, files, signingStatus } = this.#options;
    const { office } = task;
    const maySign =
      signingStatus.signer !== undefined && signingStatus.silence === undefined && signingStatus.doubts() === undefined;
    if (office.seat !== undefined && maySign) {
      if (this.#isServed(task, number)) return undefined;
      return {
        place: placeInTurn(office.seat, office.epoch + number, office.sharing.n),
        work: () => this.#obtain(task, number),
      };
    }
    // A former member waits for the record that lets it erase its share.
    const isKnown = book.records(number)[0]?.epoch === office.epoch;
    if (isKnown || !files.shares().some(({ record }) => record.number === number)) return undefined;
    return { place: 1, work: () => fetchRecords(this.#options, office, number) };
  }

  #isServed({ isShort }: Task, number: number): boolean {
    return isShort !== true && this.#options.book.held(number).length > 0;
  }

  async #obtain(task: Task, number: number): Promise<void> {
    const { book } = this.#options;
    try {
      await obtainKey(this.#options, task.office, number, () => this.#isServed(task, number));
      task.isShort = false;
    } finally {
      task.isLost = book.records(number).length > 0 && !(await book.hasKey(number));
    }
  }
}
