/**
 * The queue that every client's certificate request passes, whatever its protocol (docs/protocol/certificates.md,
 * section 3.1). Fleets take turns. A request enters after its proof was verified, so nobody can use another fleet's
 * turn. It enters before anything is recorded, so a full queue uses up neither a one-time code nor quota.
 *
 * Requests that other members forward bypass the queue: they have passed the sender's queue, and two members that
 * waited for each other would deadlock. Since few certificates are in progress at a time, votes, revocations and
 * ceremonies are not starved.
 */
import { RetrySpread, type RetrySpreadOptions } from "../../../base/net/retry-spread.js";
import { overloaded } from "../../../base/net/server-errors.js";
import { FairQueue } from "../../../base/runtime/work-queue.js";

/** Limit for the certificates in progress. */
const AT_ONCE = 8;
/**
 * A certificate that takes longer than this is probably waiting for an unresponsive member. A fleet could provoke that,
 * so the certificate then stops counting against the limit that all fleets share.
 */
const PATIENCE_MILLISECONDS = 2_000;
/**
 * The queue holds as many requests as are served in `milliseconds`, which is well within clients' timeouts. The upper
 * bound leaves half of the server's request slots to other routes.
 */
const WAITING = { milliseconds: 4_000, least: 24, most: 120 } as const;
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
const RETRY_SECONDS = { least: 2, longest: 300 } as const;
/**
 * The lane for repeats of requests that were already signed. Anyone who saw a request can replay it, so repeats take no
 * fleet's turn.
 */
const REPEATS = "repeats";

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
  /** Whether the request waits even if the queue is full. Only for callers that limit their own concurrency. */
  readonly stays?: boolean;
}

export class IssuanceQueue {
  readonly #options: IssuanceQueueOptions;
  readonly #now: () => number;
  readonly #spread: RetrySpread;
  readonly #queue = new FairQueue(
    AT_ONCE,
    (lane) => this.#refusal(lane),
    () => Math.min(WAITING.most, Math.max(WAITING.least, WAITING.milliseconds / this.#spacing)),
    PATIENCE_MILLISECONDS,
  );
  #duration: number = DURATION.first;
  #lastServed = -Infinity;

  constructor(options: IssuanceQueueOptions) {
    this.#options = options;
    this.#now = options.now ?? (() => performance.now());
    this.#spread = new RetrySpread({ ...options, longestSeconds: RETRY_SECONDS.longest });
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
  run<T>({ index, isRepeat = false, signal, stays = false }: QueuedRequest, work: () => Promise<T>): Promise<T> {
    const timed = async (): Promise<T> => {
      signal?.throwIfAborted();
      const begun = this.#now();
      const result = await work();
      this.#duration += DURATION.weight * (Math.min(DURATION.longest, this.#now() - begun) - this.#duration);
      this.#lastServed = this.#now();
      return result;
    };
    return this.#queue.run(isRepeat ? REPEATS : this.laneOf(index), timed, stays);
  }

  /** Milliseconds between two certificates of a busy queue. */
  get #spacing(): number {
    return this.#duration / AT_ONCE;
  }

  #refusal(lane: string): Error {
    this.#options.onRefusal?.();
    const spacing = (this.#spacing * Math.max(1, this.#queue.waitingKeys)) / OVERBOOKING;
    return overloaded(this.#spread.next(lane, spacing, RETRY_SECONDS.least));
  }
}
