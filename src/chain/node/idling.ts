/**
 * Slows the chain while nothing happens. The bridge delays its answer to Commit, so CometBFT starts no timer for the
 * next block, and begins it as soon as the wait ends. Consensus ignores the wait: a node that waits alone only
 * looks slow. Anything unusual ends the wait, so faults and recoveries have the normal pace.
 */
import { type Clock, pause, steadySeconds } from "../../base/runtime/clock.js";
import type { CommittedBlock } from "../bridge/bridge.js";
import type { PeerReport } from "./link.js";

/**
 * The longest wait. It is below the 8 s in which votes.ts expects a block. A block has the time of the previous one's
 * votes, so the newest can look twice as old, which must stay below the 20 s that suggest a halt.
 */
export const IDLE_SECONDS = 7;
/**
 * Blocks that follow a transaction at the normal pace. They pass the next tick, which makes a revocation's head due,
 * and give validators the time to withdraw their consent.
 */
export const BUSY_BLOCKS = 10;
/**
 * After a wait, CometBFT may drop a vote that came late. So a node that is missing from this many commits in a row ends
 * the waiting, long before votes.ts would call it silent.
 */
export const MISSED_COMMITS = 8;
/** The longest consent. A validator repeats it every 10 s. */
const CONSENT_SECONDS = 25;
const POLL_MILLISECONDS = 100;

/** Only the validator knows whether the mesh's heads and deadlines allow for idling. */
export class IdleConsent {
  readonly #clock: Clock;
  #until = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isGiven(): boolean {
    return steadySeconds(this.#clock) < this.#until;
  }

  /** @param seconds from now; 0 withdraws the consent */
  give(seconds: number): void {
    this.#until = steadySeconds(this.#clock) + Math.min(seconds, CONSENT_SECONDS);
  }
}

/** A session's latest look at its own node and the others. */
export interface Surroundings {
  /** Whether this node votes, has caught up, would hear of any transaction, and has nothing to propose. */
  readonly isFree: boolean;
  /** The reports of the other voting nodes; undefined if one does not answer. */
  readonly peers: readonly Pick<PeerReport, "height" | "isIdle">[] | undefined;
}

export interface IdleSources {
  hasTransactions(): Promise<boolean>;
  /** Returns the reports of the readers that answer. Never rejects. */
  readers(): Promise<readonly Pick<PeerReport, "height">[]>;
}

export class Idling {
  /** Resolves when the present wait has ended. */
  wait: Promise<void> = Promise.resolve();
  surroundings: Surroundings = { isFree: false, peers: undefined };
  readonly #consent: Pick<IdleConsent, "isGiven">;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  #emptyBlocks = 0;
  /** For each voter, the number of commits in a row that lack its vote. */
  #missed: readonly number[] = [];

  constructor(consent: Pick<IdleConsent, "isGiven">, clock: Clock, signal: AbortSignal) {
    this.#consent = consent;
    this.#clock = clock;
    this.#signal = signal;
  }

  /**
   * For this node's report. It leaves out the conditions that each node reads from the blocks, so that all begin to wait
   * after the same block.
   */
  get isIdle(): boolean {
    return this.#consent.isGiven && this.surroundings.isFree && !this.#signal.aborted;
  }

  /** Resolves when the block after this one is needed, or the signal is aborted. */
  async after({ number, isEmpty, votes }: CommittedBlock, sources: IdleSources): Promise<void> {
    this.#emptyBlocks = isEmpty ? this.#emptyBlocks + 1 : 0;
    this.#missed = votes.map((hasVoted, i) => (hasVoted ? 0 : (this.#missed[i] ?? 0) + 1));
    if (this.#emptyBlocks < BUSY_BLOCKS || this.#missed.some((count) => count >= MISSED_COMMITS)) return;
    if (this.#areAllIdle(number)) await (this.wait = this.#untilNeeded(number, sources));
  }

  async #untilNeeded(number: number, sources: IdleSources): Promise<void> {
    let end = steadySeconds(this.#clock) + IDLE_SECONDS;
    // A waiting CometBFT sends no older votes, which a reader needs to catch up.
    void sources.readers().then((readers) => {
      if (readers.some(({ height }) => height < number - 1)) end = -Infinity;
    });
    // A failure of geth ends the session by itself.
    const hasWork = (): Promise<boolean> => sources.hasTransactions().catch(() => true);
    while (steadySeconds(this.#clock) < end && this.#areAllIdle(number) && !(await hasWork())) {
      await pause(POLL_MILLISECONDS, this.#signal, this.#clock);
    }
  }

  /** Reports are up to two blocks old. A node that is ahead shows that the chain has gone on. */
  #areAllIdle(number: number): boolean {
    const { peers } = this.surroundings;
    const isLevel = (height: number): boolean => height <= number && height >= number - 2;
    return this.isIdle && peers !== undefined && peers.every(({ isIdle, height }) => isIdle && isLevel(height));
  }
}
