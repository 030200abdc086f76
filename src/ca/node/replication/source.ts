/**
 * Schedules the fetching of records from one other validator during a term, and tracks the results. One pass over that
 * validator's records is called a reading.
 */
import { type Clock, pause, seconds } from "../../../base/runtime/clock.js";
import type { Logger } from "../../../base/runtime/log.js";
import { backoff } from "../../../base/runtime/retry.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { Peers } from "../../../committee/node/published.js";
import { CA_PATH } from "../../core/paths.js";
import { REPLICATION_LIMITS, type RecordSummary, decodeRecordSummary } from "../../core/replication.js";
import { type Ask, Intake, readRecords } from "./reading.js";
import type { ReplicatedStore } from "./replicated-store.js";

const MILLISECONDS = {
  firstRetry: 100,
  longestRetry: 300_000,
  /** The longest pause between readings during a handover. `refresh` cannot shorten a pause below this either. */
  urgent: 1_000,
  request: 15_000,
  /** Time per kind that useless records may waste before throttling starts: in the first reading, and in later ones. */
  firstWaste: 200,
  laterWaste: 5,
} as const;

export interface SourceOptions {
  readonly account: string;
  readonly peers: Peers;
  /** The validator's number in `peers`. */
  readonly seat: number;
  readonly stores: readonly ReplicatedStore<unknown>[];
  /** The number of the term that the reader follows. */
  readonly term: number;
  /** Milliseconds between complete readings; Infinity if one is enough. */
  readonly interval: number;
  /** Whether requests wait for the handover. */
  readonly isUrgent: () => boolean;
  /** Called after each reading, also a failed one. */
  readonly onRead: () => void;
  readonly rest: Clock["sleep"];
  readonly clock: Clock;
  readonly log: Logger;
  readonly signal: AbortSignal;
}

export class Source {
  /** The validator's summary from the last reading that succeeded after the validator had entered the term. */
  summary: Pick<RecordSummary, "readyTerm" | "isRestored"> | undefined;
  /** Whether the last reading failed. */
  isFailing = false;
  /** The reading in progress, or the last one. Never rejects. */
  reading: Promise<unknown> = Promise.resolve();
  readonly #options: SourceOptions;
  /** The intakes of the initial sync: the last reading that began before any had succeeded. */
  #firstIntakes: readonly Intake[] | undefined;
  /** Aborted to end the pause before the next reading. */
  #wake = new AbortController();
  #requested: { readonly done: Promise<void>; readonly resolve: () => void } | undefined;

  constructor(options: SourceOptions) {
    this.#options = options;
    options.signal.addEventListener("abort", () => this.#wake.abort(), { once: true });
  }

  /** The number of records that the first reading has stored so far. */
  get firstFetched(): number {
    return (this.#firstIntakes ?? []).reduce((sum, { stored }) => sum + stored, 0);
  }

  /** Reads until the signal is aborted. A reading that fails or leaves a record out is repeated without limit. */
  async run(): Promise<void> {
    const { interval, isUrgent, onRead, clock, signal } = this.#options;
    for (let failures = 0; !signal.aborted;) {
      const requested = this.#requested;
      [this.#requested, this.#wake] = [undefined, new AbortController()];
      const reading = this.#attempt().finally(onRead);
      this.reading = reading;
      failures = (await reading) ? 0 : failures + 1;
      requested?.resolve();
      const longest = isUrgent() ? MILLISECONDS.urgent : Math.min(interval, MILLISECONDS.longestRetry);
      const range = { firstMilliseconds: MILLISECONDS.firstRetry, longestMilliseconds: longest };
      // Keep polling during a handover, since the other validator may yet become ready itself.
      const afterSuccess = isUrgent() ? MILLISECONDS.urgent : interval;
      const delay = failures === 0 ? afterSuccess : backoff(failures - 1, range, 0.5);
      if (delay === Infinity) return;
      await Promise.all([
        pause(Math.min(delay, MILLISECONDS.urgent), signal, clock),
        pause(delay, this.#wake.signal, clock),
      ]);
    }
  }

  /** Brings the next reading forward, and resolves when it has ended. */
  refresh(): Promise<void> {
    if (this.#requested === undefined) {
      let resolve = (): void => undefined;
      const done = new Promise<void>((end) => (resolve = end));
      this.#requested = { done, resolve };
    }
    this.#wake.abort();
    return this.#requested.done;
  }

  /**
   * Performs one reading.
   * @returns whether this validator now has all records of the other
   */
  async #attempt(): Promise<boolean> {
    const { account, log, signal } = this.#options;
    try {
      const isComplete = await this.#read();
      this.isFailing = false;
      return isComplete;
    } catch (error) {
      const isAway = error instanceof SwarmkeepError && error.kind === "network";
      const level = isAway || this.isFailing || signal.aborted ? "debug" : "warn";
      log[level]({ account, error }, "the records of another validator could not be read");
      this.isFailing = true;
      return false;
    }
  }

  async #read(): Promise<boolean> {
    const { stores, term, clock, signal } = this.#options;
    const rest = (milliseconds: number): Promise<void> => this.#options.rest(milliseconds, signal);
    const free = this.#firstIntakes === undefined ? MILLISECONDS.firstWaste : MILLISECONDS.laterWaste;
    const intakes = stores.map((store) => new Intake(store, () => seconds(clock), rest, free));
    if (this.summary === undefined) this.#firstIntakes = intakes;
    const summary = decodeRecordSummary(await this.#ask(CA_PATH.replicationSummary));
    await readRecords(this.#ask, summary, intakes, this.#options.account);
    // A validator that still follows an earlier term may acknowledge further records for that term.
    if (summary.term < term) return false;
    this.summary = summary;
    return !summary.isRestored && intakes.every(({ isClean }) => isClean);
  }

  readonly #ask: Ask = async (path, body) => {
    const { peers, seat, signal } = this.#options;
    const maximumAnswerBytes = REPLICATION_LIMITS.answerBytes;
    signal.throwIfAborted();
    return body === undefined
      ? peers.get(seat, path, { signal, maximumAnswerBytes })
      : peers.post(seat, path, body, signal, { maximumAnswerBytes, timeoutMilliseconds: MILLISECONDS.request });
  };
}
