/** The servers of a mesh on the local networks, looked up when they are needed, and not more often than necessary. */
import { type Found, browse } from "../../base/net/mdns/browser.js";
import { linksOf, noLink } from "../../base/net/mdns/links.js";
import { untilAborted } from "../../base/runtime/clock.js";

/** How long a lookup result is cached, in milliseconds, depending on whether any server in it is useful. */
const KEPT = { useful: 60_000, useless: 3_000 } as const;

export interface Lookup {
  readonly found: readonly Found[];
  /** Errors from the interfaces on which the lookup failed. */
  readonly problems: readonly unknown[];
}

export class Lookups {
  readonly #look: (signal: AbortSignal) => Promise<Lookup>;
  readonly #stop = new AbortController();
  #last: { readonly result: Promise<Lookup>; endedAt: number; kept: number } | undefined;

  /** @param look asks the networks */
  constructor(look: (signal: AbortSignal) => Promise<Lookup>) {
    this.#look = look;
  }

  /** Returns a cached or shared lookup. @param isForced bypasses the cache @throws the signal's reason */
  get(signal: AbortSignal | undefined, isForced = false): Promise<Lookup> {
    const age = performance.now() - (this.#last?.endedAt ?? 0);
    if (this.#last === undefined || age >= (isForced ? 0 : this.#last.kept)) {
      const last = { result: this.#look(this.#stop.signal), endedAt: Infinity, kept: KEPT.useful as number };
      const end = (): void => void (last.endedAt = performance.now());
      last.result.then(end, end);
      this.#last = last;
    }
    return untilAborted(this.#last.result, signal);
  }

  /** Reports that no server of the last result has helped. */
  doubt(): void {
    if (this.#last !== undefined) this.#last.kept = KEPT.useless;
  }

  close(): void {
    this.#stop.abort(new Error("the device asks no more"));
  }
}

/** Asks on all named interfaces at once. */
export async function lookUp(interfaces: readonly string[], meshId: Uint8Array, signal?: AbortSignal): Promise<Lookup> {
  const outcomes = await Promise.allSettled(linksOf(interfaces).map((link) => browse(link, meshId, signal)));
  return {
    found: outcomes.flatMap((outcome) => (outcome.status === "fulfilled" ? outcome.value : [])),
    problems: [
      ...interfaces.filter((name) => linksOf([name]).length === 0).map(noLink),
      ...outcomes.flatMap((outcome) => (outcome.status === "rejected" ? [outcome.reason as unknown] : [])),
    ],
  };
}
