/**
 * Distinguishes a slow link from a silent server (docs/protocol/http.md). One request cannot tell them apart, so the process
 * compares its servers: time limits grow only while most of them are slow or silent.
 */
import { BoundedMap } from "../collections/bounded-map.js";

const MILLISECONDS = { slowFrom: 1_000, longestAllowance: 60_000, remembered: 60_000, recheck: 500 } as const;
/** A timeout is extended by at most these multiples of the connection time and of the original timeout. */
const FACTOR = { connecting: 4, limit: 20 } as const;
const SERVERS = 256;

/**
 * Returns the milliseconds that are added to a time limit on a link that takes `connecting` milliseconds to connect.
 */
export function allowanceFor(connecting: number, limit: number): number {
  if (connecting < MILLISECONDS.slowFrom) return 0;
  return Math.min(MILLISECONDS.longestAllowance, FACTOR.connecting * connecting, FACTOR.limit * limit);
}

export interface Waiting {
  /** The server being waited for. Absent if the timeout covers several requests. */
  readonly server?: string;
  /** Whether to assume a slow link even if there is no second server to compare with. */
  readonly isPatient?: boolean | undefined;
}

export class LinkSpeed {
  /** The duration of the last TLS handshake with each server; `Infinity` after a request has timed out. */
  readonly #seen = new BoundedMap<string, { readonly milliseconds: number; readonly at: number }>(SERVERS);
  readonly #waiting = new Set<Waiting>();
  /** The number of running calls of `promptly`. */
  #prompt = 0;

  record(server: string, milliseconds: number): void {
    this.#seen.set(server, { milliseconds, at: Date.now() });
  }

  /**
   * Calls `expire` after `limit` milliseconds, extended on a slow link. The timer keeps the process alive only if
   * `waiting.server` is set.
   * @returns a function that cancels the timer
   */
  after(limit: number, waiting: Waiting, expire: (waited: number) => void): () => void {
    let timer: NodeJS.Timeout;
    const cancel = (): void => {
      clearTimeout(timer);
      this.#waiting.delete(waiting);
    };
    const wait = (milliseconds: number, total: number): void => {
      timer = setTimeout(() => {
        const isExtended = this.#prompt === 0 && total < limit + allowanceFor(this.#usual(waiting), limit);
        if (isExtended) return wait(MILLISECONDS.recheck, total + MILLISECONDS.recheck);
        cancel();
        if (waiting.server !== undefined) this.record(waiting.server, Infinity);
        expire(total);
      }, milliseconds);
      if (waiting.server === undefined) timer.unref();
    };
    if (waiting.server !== undefined) this.#waiting.add(waiting);
    wait(limit, limit);
    return cancel;
  }

  /** Extends no timeout of this process during `work`: a monitor has to report silent servers without delay. */
  promptly<T>(work: () => Promise<T>): Promise<T> {
    this.#prompt++;
    return work().finally(() => this.#prompt--);
  }

  /** Works like `AbortSignal.timeout`, but extends the timeout on a slow link. */
  timeout(limit: number): AbortSignal {
    const controller = new AbortController();
    this.after(limit, {}, (waited) =>
      controller.abort(new DOMException(`no answer within ${waited} ms`, "TimeoutError")),
    );
    return controller.signal;
  }

  /** Returns the duration of a handshake that more than half of the servers reach or exceed. */
  #usual({ isPatient = false }: Waiting): number {
    const times = new Map([...this.#waiting].map(({ server }) => [server, Infinity]));
    for (const [server, { milliseconds, at }] of this.#seen) {
      if (Math.abs(Date.now() - at) < MILLISECONDS.remembered) times.set(server, milliseconds);
    }
    if (times.size < 2 && !isPatient) return 0;
    return [...times.values()].sort((a, b) => a - b)[(times.size - 1) >> 1] ?? 0;
  }
}

/** The link of this process to validators, holders and custodians. */
export const uplink = new LinkSpeed();
