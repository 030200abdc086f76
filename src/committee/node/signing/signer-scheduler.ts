/**
 * Order in which a member asks the others to sign certificates. It asks only as many as it needs, and others each time,
 * so that members beyond the threshold add capacity. Members that failed or were slow are asked last for a while.
 */
import { HttpError } from "../../../base/net/error-body.js";
import { backoff } from "../../../base/runtime/retry.js";

/** Time for which a member is asked last; it doubles with each failure in a row. */
const REST = { firstMilliseconds: 5_000, longestMilliseconds: 120_000 } as const;
/** A response is slow after this time, plus a multiple of the usual one. */
const SLOW = { milliseconds: 500, times: 4 } as const;

interface Standing {
  failures: number;
  restsUntil: number;
  /** Duration of the member's last response. */
  milliseconds: number | undefined;
}

export class SignerScheduler {
  readonly #members: ReadonlyMap<number, Standing>;
  readonly #now: () => number;
  #turn: number;

  /**
   * @param seats the seats of the other members
   * @param own this member's seat, which makes each member start its round-robin order at a different peer
   * @param now returns milliseconds from a monotonic clock
   */
  constructor(seats: readonly number[], own: number, now: () => number = () => performance.now()) {
    this.#members = new Map(seats.map((seat) => [seat, { failures: 0, restsUntil: 0, milliseconds: undefined }]));
    this.#now = now;
    this.#turn = own - 1;
  }

  /**
   * Returns all seats in the order in which to ask them for one signature, and advances the round-robin position by
   * `needed`.
   */
  next(needed: number): number[] {
    const now = this.#now();
    const all = [...this.#members];
    const ready = all.filter(([, { restsUntil }]) => restsUntil <= now).map(([seat]) => seat);
    const resting = all.filter(([seat]) => !ready.includes(seat)).sort(([, a], [, b]) => a.failures - b.failures);
    const first = this.#turn % Math.max(1, ready.length);
    this.#turn += needed;
    return [...ready.slice(first), ...ready.slice(0, first), ...resting.map(([seat]) => seat)];
  }

  /** Awaits a request to a member, and notes a slow response. */
  async timed<T>(seat: number, request: Promise<T>): Promise<T> {
    const begun = this.#now();
    const answer = await request;
    const own = this.#members.get(seat) as Standing;
    own.milliseconds = this.#now() - begun;
    const known = [...this.#members.values()].flatMap(({ milliseconds }) => milliseconds ?? []).sort((a, b) => a - b);
    const usual = known[(known.length - 1) >> 1] as number;
    if (own.milliseconds > SLOW.milliseconds + SLOW.times * usual) this.failed(seat);
    return answer;
  }

  /**
   * Like `timed`, but also notes a failure.
   * @param replaced aborted if other members have responded in place of this one
   */
  async watched<T>(seat: number, request: Promise<T>, replaced: AbortSignal): Promise<T> {
    const fail = (): void => this.failed(seat);
    replaced.addEventListener("abort", fail, { once: true });
    try {
      return await this.timed(seat, request);
    } catch (error) {
      // Refusals and rate limits are not the member's fault, since a device can cause them.
      if (!(error instanceof HttpError) || error.status >= 500) fail();
      throw error;
    } finally {
      replaced.removeEventListener("abort", fail);
    }
  }

  /** Notes that a member did not respond, or sent an invalid part. */
  failed(seat: number): void {
    const own = this.#members.get(seat);
    const now = this.#now();
    // Concurrent requests fail together, and count once.
    if (own !== undefined && own.restsUntil <= now) own.restsUntil = now + backoff(own.failures++, REST, 1);
  }

  /** Resets a member's failure count after it contributed to a valid signature, unless it is still being asked last. */
  signed(seat: number): void {
    const own = this.#members.get(seat);
    if (own !== undefined && own.restsUntil <= this.#now()) own.failures = 0;
  }
}
