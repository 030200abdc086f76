/** Holds requests for the CRL until there is another one than their client has (docs/protocol/agent.md, section 3). */
import { HttpError } from "../../../base/net/error-body.js";
import type { FileRequest } from "../../../base/net/plain-server.js";
import { type Clock, steadySeconds } from "../../../base/runtime/clock.js";
import { Pace, ownTurn } from "../../../base/runtime/pace.js";
import { SINCE, WAIT } from "../../core/x509/list-changes.js";
import type { ListHistory } from "./list-history.js";

const LONGEST_SECONDS = 300;
const LOOK_MILLISECONDS = 250;
/**
 * The part of the due requests that one turn of the event loop releases. Handshakes make turns long, so single answers
 * would come after their clients' timeouts. The maximum is half of the fewest slots that a server can have.
 */
const AT_ONCE = { part: 1 / 16, most: 8 } as const;

/** The complete content of an answer to a device. */
interface News {
  readonly list: Pick<ListHistory, "issued"> | undefined;
  /** The headers about the root and the issuer chain. */
  readonly roots: string;
}

interface Waiter {
  /** The `listName` of the client's CRL. */
  readonly since: string;
  readonly roots: string;
  /** In steady seconds. */
  readonly until: number;
  readonly gone: AbortSignal;
  release(): void;
}

/**
 * Compares only the times, since members can have different signatures of one list. A client may be ahead: it asks again
 * as soon as one validator has a new list, and a mirror then chooses another one.
 */
function hasNothingFor(since: string, list: News["list"]): boolean {
  return list !== undefined && Number.parseInt(since, 10) >= list.issued;
}

export class ListWaits {
  readonly #news: () => News;
  readonly #clock: Clock;
  readonly #waiters = new Set<Waiter>();

  constructor(news: () => News, clock: Clock) {
    this.#news = news;
    this.#clock = clock;
  }

  /**
   * Returns when the request should be answered: at once, unless the server has no news for it and has room.
   * @throws HttpError `bad-request`, and those of `hold`
   */
  async untilNews({ query, hold }: FileRequest): Promise<void> {
    const wait = query.get(WAIT);
    if (wait === undefined) return;
    if (!/^\d{1,6}$/.test(wait)) {
      throw new HttpError(`${JSON.stringify(wait.slice(0, 60))} is not a number of seconds to wait`, {
        status: 400,
        kind: "usage",
        code: "bad-request",
        advice: `Give \`${WAIT}\` a whole number up to ${LONGEST_SECONDS}, or leave it out.`,
      });
    }
    const [{ list, roots }, since = ""] = [this.#news(), query.get(SINCE)];
    if (!hasNothingFor(since, list)) return;
    const until = steadySeconds(this.#clock) + Math.min(Number(wait), LONGEST_SECONDS);
    await hold?.(
      (gone) =>
        new Promise((release) => {
          if (this.#waiters.add({ since, roots, until, gone, release }).size === 1) void this.#serve();
        }),
    );
  }

  /** Runs as long as there are waiters. Releases them at a pace that leaves most of the time to other requests. */
  async #serve(): Promise<void> {
    for (;;) {
      await this.#clock.sleep(LOOK_MILLISECONDS);
      const [{ list, roots }, now] = [this.#news(), steadySeconds(this.#clock)];
      const pace = new Pace("background");
      const due = [...this.#waiters].filter(
        (waiter) =>
          !hasNothingFor(waiter.since, list) || waiter.roots !== roots || waiter.until <= now || waiter.gone.aborted,
      );
      const atOnce = Math.min(AT_ONCE.most, Math.ceil(AT_ONCE.part * due.length));
      for (const [i, waiter] of due.entries()) {
        this.#waiters.delete(waiter);
        waiter.release();
        if (this.#waiters.size === 0) return;
        if ((i + 1) % atOnce !== 0) continue;
        // Lets the answers be written, so that the pace counts their time and their slots are free for the next ones.
        await ownTurn();
        await pace.step();
      }
    }
  }
}
