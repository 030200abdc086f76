/**
 * The queue that each request for a certificate passes, by whichever way it came (docs/protocol.md, section 7.1).
 * Fleets take turns. A request enters only after its proof was verified, so nobody can wait in the name of another's
 * fleet, and before anything is recorded for it, so a refusal uses neither code nor quota.
 *
 * Requests of other members do not pass it: they have passed the queue of their sender, and two members that waited for
 * each other would block. So votes, heads, revocations and ceremonies share the process with only a few certificates.
 */
import { BoundedMap } from "../../../base/collections/bounded-map.js";
import { HttpError } from "../../../base/net/error-body.js";
import { RetrySpread, type RetrySpreadOptions } from "../../../base/net/retry-spread.js";
import { overloaded } from "../../../base/net/server-errors.js";
import { FairQueue } from "../../../base/runtime/work-queue.js";

/** Certificates in progress. */
const AT_ONCE = 8;
/**
 * A certificate that takes longer waits for a member that hangs. A fleet can arrange that for its own requests, so such
 * a certificate then delays only that fleet.
 */
const PATIENCE_MILLISECONDS = 2_000;
/**
 * Waiting requests: as many as are served in this time, well within the time limits of clients. The most leave half of
 * a server's slots to other requests.
 */
const WAITING = { milliseconds: 4_000, least: 24, most: 120 } as const;
/** Duration of one certificate: assumed at first, the most that counts, and the weight of the latest. */
const DURATION = { first: 100, longest: 2_000, weight: 1 / 16 } as const;
/** Clients are called back faster than they are served, since many add a delay of their own. */
const OVERBOOKING = 1.25;
const RETRY_SECONDS = { least: 2, longest: 300 } as const;
/** Requests for a certificate that was signed before. Anybody who saw one can send it, so they take no fleet's turn. */
const REPEATS = "repeats";
/** Number of refused devices that are remembered. */
const PUT_OFF = 32_768;

export interface IssuanceQueueOptions extends Omit<RetrySpreadOptions, "longestSeconds"> {
  /** Returns the fleet of a registered device. */
  readonly fleetOf: (index: number) => bigint | undefined;
  readonly onRefusal?: () => void;
}

export interface QueuedRequest {
  /** The device whose request it was proven to be. */
  readonly index: number;
  readonly isRepeat?: boolean;
  /** Aborted if the client no longer waits. */
  readonly signal?: AbortSignal | undefined;
  /** Waits also in a full queue. For callers that bring only a few requests at a time. */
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
  readonly #putOff = new BoundedMap<number, true>(PUT_OFF);
  /** Mean milliseconds of recent certificates. */
  #duration: number = DURATION.first;

  constructor(options: IssuanceQueueOptions) {
    this.#options = options;
    this.#now = options.now ?? (() => performance.now());
    this.#spread = new RetrySpread({ ...options, longestSeconds: RETRY_SECONDS.longest });
  }

  /** Returns the name under which the requests of a device take turns. */
  laneOf(index: number): string {
    return `fleet ${this.#options.fleetOf(index)}`;
  }

  /** @throws HttpError `overloaded`, also after a wait; the signal's reason; the errors of `work` */
  run<T>({ index, isRepeat = false, signal, stays = false }: QueuedRequest, work: () => Promise<T>): Promise<T> {
    const timed = async (): Promise<T> => {
      signal?.throwIfAborted();
      const begun = this.#now();
      const result = await work();
      this.#duration += DURATION.weight * (Math.min(DURATION.longest, this.#now() - begun) - this.#duration);
      return result;
    };
    return this.#queue.run(isRepeat ? REPEATS : this.laneOf(index), timed, stays).catch((error: unknown) => {
      if (error instanceof HttpError && error.code === "overloaded") this.#putOff.set(index, true);
      throw error;
    });
  }

  /** Returns whether a request of this device was refused since the last call. */
  wasPutOff(index: number): boolean {
    return this.#putOff.delete(index);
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
