/**
 * Keeps the P-256 issuer's keys with the committee in office (docs/protocol/issuer.md, section 3). To sign, a member
 * needs a share and the matching issuer record, which is the committee's signed description of that sharing. Members
 * that lack either stagger their attempts to lead a key generation or a handover; such an attempt is called a proposal
 * here. The keeper writes nothing to the ledger, so no rotation waits for it.
 */
import { when } from "../../../base/statements/time.js";
import { staggerPosition } from "../../../committee/core/stagger.js";
import { Stagger } from "../../../committee/node/published.js";
import type { IssuerKeyState, IssuerKeyStatus, IssuerStatus } from "../signing.js";
import { openAdmission } from "./errors.js";
import type { KeyFiles } from "./key-files.js";
import { type ProposingOptions, fetchRecords, obtainKey } from "./proposing.js";
import type { IssuerTerm } from "./terms.js";

export interface KeyKeeperOptions extends ProposingOptions {
  readonly files: KeyFiles;
}

/** Seconds between the attempts of two members. */
export const STAGGER_SECONDS = 3;
/**
 * A member postpones its own proposal while another member's is running, because on busy machines concurrent proposals
 * slow each other down. The stagger restarts `afterStep` seconds after that proposal's last step. `atMost` limits the
 * delay, so that a dishonest proposer cannot stall the others.
 */
export const YIELD_SECONDS = { afterStep: 6, atMost: 20 } as const;
/** Longest pause in seconds between a member's attempts, or between a former member's requests for records. */
export const LONGEST_PAUSE = 300;
/**
 * Seconds after which a missing share is reported: the whole stagger of the largest committee, and one more attempt.
 */
export const LATE_SECONDS = 120;

/** This validator's work on one issuer number in one term. */
interface Task {
  readonly office: IssuerTerm;
  /** Schedules this member's attempts; its times are in seconds. */
  readonly stagger: Stagger;
  attempts: number;
  running: Promise<void> | undefined;
  /** Time of the last step of another member's proposal in this term. */
  lastStep?: number;
  /** Time at which the delay for the next attempt ended. */
  delayEnded?: number | undefined;
  /** Whether a search has found only records whose shares are erased. */
  isLost: boolean;
  /**
   * Whether this member's last signing attempt failed because no sharing of the key had enough responding shareholders.
   */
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
    const { lifecycle, terms, seats, metrics } = this.#options;
    const office = terms.current;
    if (office === undefined) return;
    // Expired nonces are erased even while the erasure of shares is waiting for the ledger.
    seats.sweep();
    this.#erasing ??= this.#erase().finally(() => (this.#erasing = undefined));
    const numbers = lifecycle.numbers();
    for (const number of this.#tasks.keys()) if (!numbers.includes(number)) this.#tasks.delete(number);
    for (const number of numbers) this.#start(office, number);
    const { keys, oldShares } = this.status();
    metrics.oldShares.set(oldShares);
    metrics.keys.reset();
    for (const { state } of keys) metrics.keys.inc({ state });
    await this.idle();
  }

  /**
   * Records whether a signature found enough share holders. If not, this member proposes a handover although it has a
   * share. A dishonest proposer can spread honest members over several sharings of the key, so that each has a share
   * but no sharing has t honest shareholders.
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
    const { lifecycle, terms, files, nowSeconds } = this.#options;
    const [office, now] = [terms.current, nowSeconds()];
    const oldShares = files.shares().filter(({ record }) => record.epoch !== office?.epoch).length;
    if (office === undefined) return { keys: [], oldShares, warnings: [] };
    if (terms.isOpenAdmission)
      return { keys: [], oldShares, warnings: [`the P-256 issuer is off: ${openAdmission().message}`] };
    const numbers = new Set([...lifecycle.certified().map(({ number }) => number), ...lifecycle.numbers()]);
    this.#keys = [...numbers].map((number) => {
      const state = this.#stateOf(office, number);
      const since = this.#keys.find((key) => key.number === number && key.state === state)?.since ?? now;
      return { number, state, since, epoch: lifecycle.records(number)[0]?.epoch };
    });
    return {
      keys: this.#keys,
      oldShares,
      warnings: this.#keys.flatMap((key) => this.#warningOf(office, key, now) ?? []),
    };
  }

  async #erase(): Promise<void> {
    const { lifecycle, seats, log } = this.#options;
    try {
      await lifecycle.erase();
      this.#hasFailed = false;
    } catch (error) {
      if (!this.#hasFailed) log.warn({ error }, "old shares of the P-256 issuer's key are not erased yet");
      this.#hasFailed = true;
    }
    seats.sweep();
  }

  #stateOf(office: IssuerTerm, number: number): IssuerKeyState {
    const { lifecycle } = this.#options;
    if (lifecycle.isWanted(number)) return lifecycle.records(number).length > 0 ? "uncertified" : "generating";
    if (!lifecycle.numbers().includes(number)) return "lost";
    if (office.seat === undefined) return "out-of-office";
    if (lifecycle.held(number).length > 0) return "ready";
    return this.#tasks.get(number)?.isLost === true ? "lost" : "handing-over";
  }

  #warningOf(office: IssuerTerm, { number, state, since }: IssuerKeyStatus, now: number): string | undefined {
    const isReplaced = this.#keys.some((key) => key.number > number && key.state !== "lost");
    if (state === "lost" && !isReplaced) {
      return `the key of P-256 issuer ${number} has ended with its shares: the founder has to run \`swarmkeep mesh issuer renew\``;
    }
    if (office.seat === undefined || now < since + LATE_SECONDS) return undefined;
    if (state === "generating") {
      return `no key for P-256 issuer ${number} since ${when(since)}: ${office.sharing.t} members have to be online`;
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
        : { office, stagger: new Stagger(1), attempts: 0, running: undefined, isLost: known?.isLost ?? false };
    this.#tasks.set(number, task);
    if (task.running !== undefined) return;
    const due = this.#dueOf(task, number);
    if (due === undefined) return task.stagger.rest();
    const pause = Math.min(2 ** task.attempts, LONGEST_PAUSE);
    if (!task.stagger.isDue(String(task.attempts), pause + due.position * STAGGER_SECONDS, nowSeconds())) return;
    const until = Math.min(
      (task.lastStep ?? -Infinity) + YIELD_SECONDS.afterStep + due.position * STAGGER_SECONDS,
      (task.delayEnded ??= nowSeconds()) + YIELD_SECONDS.atMost,
    );
    if (nowSeconds() < until) return;
    task.delayEnded = undefined;
    task.attempts++;
    task.running = due
      .work()
      .catch((error: unknown) =>
        log.info({ error, number }, "no share of the P-256 issuer's key yet; trying again later"),
      )
      .finally(() => (task.running = undefined));
  }

  #dueOf(task: Task, number: number): { readonly position: number; work(): Promise<void> } | undefined {
    const { lifecycle, files, signingStatus } = this.#options;
    const { office } = task;
    const maySign =
      signingStatus.signer !== undefined && signingStatus.silence === undefined && signingStatus.doubts() === undefined;
    if (office.seat !== undefined && maySign) {
      if (this.#isServed(task, number)) return undefined;
      return {
        position: staggerPosition(office.seat, office.epoch + number, office.sharing.n),
        work: () => this.#obtain(task, number),
      };
    }
    // A former member keeps its share until an issuer record proves that the current committee has received the key.
    const isKnown = lifecycle.records(number)[0]?.epoch === office.epoch;
    if (isKnown || !files.shares().some(({ record }) => record.number === number)) return undefined;
    return { position: 1, work: () => fetchRecords(this.#options, office, number) };
  }

  #isServed({ isShort }: Task, number: number): boolean {
    return isShort !== true && this.#options.lifecycle.held(number).length > 0;
  }

  async #obtain(task: Task, number: number): Promise<void> {
    const { lifecycle } = this.#options;
    try {
      await obtainKey(this.#options, task.office, number, () => this.#isServed(task, number));
      task.isShort = false;
    } finally {
      task.isLost = lifecycle.records(number).length > 0 && !(await lifecycle.hasKey(number));
    }
  }
}
