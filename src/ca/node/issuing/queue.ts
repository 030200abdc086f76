/**
 * The queue that every client's certificate request passes, whatever its protocol (docs/protocol/certificates.md,
 * section 3.1). Fleets take turns. A request enters after its proof was verified, so nobody can use another fleet's
 * turn. It enters before anything is recorded, so a full queue uses up neither a one-time code nor quota.
 *
 * Requests that other members forward bypass the queue: they have passed the sender's queue, and two members that
 * waited for each other would deadlock. Since few certificates are in progress at a time, votes, revocations and
 * ceremonies are not starved.
 *
 * If certificates take long, the committee is short of processor time, and more of them at once would only make each
 * one late. The queue then takes on fewer, down to one.
 */
import { RetrySpread, type RetrySpreadOptions } from "../../../base/net/retry-spread.js";
import { overloaded } from "../../../base/net/server-errors.js";
import { FairQueue } from "../../../base/runtime/work-queue.js";

/** Limit for the certificates in progress. */
const AT_ONCE = 8;
/**
 * The duration of a certificate above which fewer are begun. It allows for four round trips around the world, or for
 * the replacement of a silent signer, and leaves a slow one time to end before its client gives up.
 */
const TARGET_MILLISECONDS = 3_000;
/** A lowered limit lasts this long without a certificate: beyond the pause of small devices between two start times. */
const LIMIT_MILLISECONDS = 120_000;
/**
 * A certificate that takes longer than this is probably waiting for an unresponsive member. A fleet could provoke that,
 * so the certificate then stops counting against the limit that all fleets share.
 */
const PATIENCE_MILLISECONDS = 2_000;
/**
 * The queue holds as many requests as are served in `milliseconds`, which is well within clients' timeouts. The upper
 * bound leaves half of the server's request slots to other routes.
 */
const WAITING = { milliseconds: 4_000, leastForEachPlace: 3, most: 120 } as const;
/**
 * Parameters of the moving average of a certificate's duration: its initial value, the cap on a sample, and a sample's
 * weight.
 */
const DURATION = { first: 100, longest: 2_000, weight: 1 / 16 } as const;
/** The average describes the present load for this long after its last sample. */
const RECENT_MILLISECONDS = 10_000;
/**
 * Retry-After values are spaced so that refused clients would return this many times as fast as the queue serves them.
 * The factor exceeds 1 because many clients add a delay of their own.
 */
const OVERBOOKING = 1.25;
/**
 * A client that asks all members adds growing pauses of its own, and `join` has only five minutes. A rate that was measured
 * at the worst moment must not keep it away for that long.
 */
const RETRY_SECONDS = { least: 2, longest: 300, longestWithSeveralServers: 40 } as const;
/**
 * The lane for repeats of requests that were already signed. Anyone who saw a request can replay it, so repeats take no
 * fleet's turn.
 */
const REPEATS = "repeats";
const FULL = new Error("the queue is full");

export interface IssuanceQueueOptions extends Omit<RetrySpreadOptions, "longestSeconds"> {
  /** Returns the fleet of a registered device. */
  readonly fleetOf: (index: number) => bigint | undefined;
  readonly onRefusal?: () => void;
}

export interface QueuedRequest {
  /** The index of the device that is proven to have made the request. */
  readonly index: number;
  readonly isRepeat?: boolean;
  /** Aborted if the client no longer waits. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Whether the request waits even if the queue is full. Only for callers that limit their own concurrency. Their work
   * may wait for outside hosts, so its duration does not change the limit.
   */
  readonly stays?: boolean;
  /** Milliseconds after which the request is refused, since its client would not wait for the certificate. */
  readonly longestWait?: number;
  /** The number of members that the client asks in turn before it obeys Retry-After. They all serve its crowd. */
  readonly servers?: number;
}

export class IssuanceQueue {
  readonly #options: IssuanceQueueOptions;
  readonly #now: () => number;
  readonly #spread: RetrySpread;
  readonly #shortSpread: RetrySpread;
  readonly #queue = new FairQueue(
    AT_ONCE,
    () => FULL,
    () => this.#room,
    PATIENCE_MILLISECONDS,
  );
  /** How many certificates end within the target if they are begun together, from 1 to `AT_ONCE`. Not an integer. */
  #limit = AT_ONCE;
  #limitMeasured = -Infinity;
  #duration: number = DURATION.first;
  #lastServed = -Infinity;

  constructor(options: IssuanceQueueOptions) {
    this.#options = options;
    this.#now = options.now ?? (() => performance.now());
    this.#spread = new RetrySpread({ ...options, longestSeconds: RETRY_SECONDS.longest });
    this.#shortSpread = new RetrySpread({ ...options, longestSeconds: RETRY_SECONDS.longestWithSeveralServers });
  }

  /** Mean milliseconds of recent certificates, without their wait in this queue; 0 if there were none. */
  get recentDuration(): number {
    return this.#now() - this.#lastServed < RECENT_MILLISECONDS ? this.#duration : 0;
  }

  /** Returns the name under which the requests of a device take turns. */
  laneOf(index: number): string {
    return `fleet ${this.#options.fleetOf(index)}`;
  }

  /**
   * Runs `work` when it is the turn of the device's fleet.
   * @throws HttpError `overloaded`, also after a wait; the signal's reason; the errors of `work`
   */
  async run<T>(request: QueuedRequest, work: () => Promise<T>): Promise<T> {
    const { index, isRepeat = false, signal, stays = false, longestWait, servers = 1 } = request;
    const timed = async (): Promise<T> => {
      signal?.throwIfAborted();
      const [begun, limit] = [this.#now(), this.#limit];
      let hasFailed = true;
      try {
        const result = await work();
        hasFailed = false;
        this.#duration += DURATION.weight * (Math.min(DURATION.longest, this.#now() - begun) - this.#duration);
        this.#lastServed = this.#now();
        return result;
      } finally {
        const took = this.#now() - begun;
        // A quick refusal says nothing about the load.
        if (!stays && (!hasFailed || took > TARGET_MILLISECONDS)) this.#adapt(limit, took);
      }
    };
    if (this.#now() - this.#limitMeasured > LIMIT_MILLISECONDS) this.#setLimit(AT_ONCE);
    const lane = isRepeat ? REPEATS : this.laneOf(index);
    try {
      return await this.#queue.run(lane, timed, { stays, longestWait });
    } catch (error) {
      throw error === FULL ? this.#refusal(lane, servers) : error;
    }
  }

  /**
   * Sets the limit with which a certificate would have met the target. One certificate adds at most one place, and
   * those that were begun together take away at most half, however long a signer stalls them.
   */
  #adapt(limitAtStart: number, milliseconds: number): void {
    const fitting = limitAtStart * Math.max(1 / 2, TARGET_MILLISECONDS / milliseconds);
    this.#setLimit(Math.min(this.#limit + 1, fitting));
    this.#limitMeasured = this.#now();
  }

  #setLimit(limit: number): void {
    this.#limit = Math.min(AT_ONCE, Math.max(1, limit));
    this.#queue.resize(Math.round(this.#limit));
  }

  /** Milliseconds between two certificates of a busy queue. */
  get #spacing(): number {
    return (this.#limit < AT_ONCE ? TARGET_MILLISECONDS : this.#duration) / this.#limit;
  }

  get #room(): number {
    const least = WAITING.leastForEachPlace * this.#limit;
    return Math.min(WAITING.most, Math.max(least, WAITING.milliseconds / this.#spacing));
  }

  #refusal(lane: string, servers: number): Error {
    this.#options.onRefusal?.();
    const spacing = (this.#spacing * Math.max(1, this.#queue.waitingKeys)) / servers / OVERBOOKING;
    const spread = servers > 1 ? this.#shortSpread : this.#spread;
    return overloaded(spread.next(lane, spacing, RETRY_SECONDS.least));
  }
}
