/** Turns a member that stalls into one that has failed, while there is still time to draw a conclusion from the others. */
import type { Clock } from "../../../base/runtime/clock.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { FrostSigning, Peers } from "../../../committee/node/published.js";
import { isRefusal } from "./collecting.js";

/** One reason for all timers, since creating an error is slow. */
const RECOUNTED = new Error("other members are awaited");

/**
 * Returns the means for one task, which waits for all posts to a member for at most `milliseconds` together. Time in
 * which more than f members are awaited does not count: one of them is honest, so the committee is slow, and no
 * other signers would be faster. The posts' own time limits still apply.
 */
export function withPatience(signing: FrostSigning, milliseconds: number): FrostSigning {
  const { peers, clock, committee } = signing;
  return { ...signing, peers: impatientPeers(peers, new Waits(clock, committee.quorum.f, milliseconds)) };
}

function impatientPeers(peers: Peers, waits: Waits): Peers {
  return {
    ...peers,
    post: (seat, ...request) =>
      waits
        .for(seat, () => peers.post(seat, ...request))
        .catch((error: unknown) => {
          // The caller would repeat the request for as long as the member gives this answer.
          throw isRefusal(error, "statement-unknown") ? stalls(seat) : error;
        }),
  };
}

interface Wait {
  readonly seat: number;
  giveUp(): void;
}

class Waits {
  readonly #clock: Clock;
  readonly #f: number;
  readonly #patience: number;
  readonly #open = new Set<Wait>();
  /** The milliseconds that count against each seat, up to `#since`. */
  readonly #waited = new Map<number, number>();
  /** The seats against which the time from `#since` on counts. */
  #lagging: number[] = [];
  #since = 0;
  #timers = new AbortController();

  constructor(clock: Clock, f: number, patience: number) {
    [this.#clock, this.#f, this.#patience] = [clock, f, patience];
  }

  async for<T>(seat: number, ask: () => Promise<T>): Promise<T> {
    if (this.#left(seat) <= 0) throw stalls(seat);
    const { promise: late, reject } = Promise.withResolvers<never>();
    const wait = { seat, giveUp: () => reject(stalls(seat)) };
    this.#open.add(wait);
    this.#recount();
    try {
      // A late request is not aborted, since that would close the connection.
      return await Promise.race([ask(), late]);
    } finally {
      this.#open.delete(wait);
      this.#recount();
    }
  }

  #left(seat: number): number {
    return this.#patience - (this.#waited.get(seat) ?? 0);
  }

  /** Books the time since the last change of the awaited members, and sets the timers of those that lag now. */
  #recount(): void {
    const now = this.#clock.now();
    for (const seat of this.#lagging) this.#waited.set(seat, (this.#waited.get(seat) ?? 0) + now - this.#since);
    if (this.#lagging.length > 0) this.#timers.abort(RECOUNTED);
    const awaited = new Set([...this.#open].map(({ seat }) => seat));
    [this.#lagging, this.#since] = [awaited.size > this.#f ? [] : [...awaited], now];
    if (this.#lagging.length === 0) return;
    this.#timers = new AbortController();
    for (const { seat, giveUp } of this.#open)
      this.#clock.sleep(Math.max(0, this.#left(seat)), this.#timers.signal).then(giveUp, () => undefined);
  }
}

function stalls(seat: number): SwarmkeepError {
  return new SwarmkeepError(`seat ${seat} has not answered in time`, {
    kind: "network",
    code: "timeout",
    advice: "Try again in a few seconds.",
  });
}
