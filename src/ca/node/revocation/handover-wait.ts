/** Limits how long a new committee's CRLs wait for the previous one, so that the last CRL does not expire meanwhile. */
import { type Clock, pause, seconds } from "../../../base/runtime/clock.js";
import { refused } from "../../../base/statements/errors.js";
import { freshnessSeconds } from "../../../base/statements/mesh-times.js";
import type { Projection } from "../../../ledger/projection.js";
import type { Replicating } from "../replication/replication.js";
import type { X509Files } from "./x509-files.js";

const SECONDS = {
  /** Kept for a retry, the timeout of a silent member's report, the signatures and the download. */
  reserve: 90,
  /** Given to the members that do answer, if the last CRL is within that reserve or has expired. */
  shortest: 10,
} as const;
/** The last CRL is looked at again, since a member may fetch a newer one. */
const LOOK_MILLISECONDS = 1_000;

export interface HandoverWaitOptions {
  readonly signingStatus: { readonly projection: Projection };
  readonly files: Pick<X509Files, "get">;
  readonly replication: Pick<Replicating, "whenReady">;
  readonly clock: Clock;
  /** Timestamp of the block in which the committee took office. */
  readonly since: number;
}

export class HandoverWait {
  readonly #options: HandoverWaitOptions;
  readonly #stop = new AbortController();
  /** When the first CRL of this term was due, in seconds since 1970. */
  #began: number | undefined;

  constructor(options: HandoverWaitOptions) {
    this.#options = options;
  }

  /** The mesh's freshness limit in seconds. Waits are parts of it, and so do not grow with the outage budget. */
  get freshness(): number {
    const { genesis } = this.#options.signingStatus.projection;
    return genesis === undefined ? 0 : freshnessSeconds(genesis.parameters);
  }

  /** Returns the seconds for which the last CRL allows waiting. */
  secondsLeft(): number {
    const [last, now] = [this.#options.files.get("crl"), seconds(this.#options.clock)];
    const began = (this.#began ??= now);
    if (last === undefined) return Infinity;
    const reserve = Math.min(SECONDS.reserve, (last.until - last.modified) / 2);
    const shortest = Math.min(SECONDS.shortest, last.until > began ? (last.until - began) / 3 : Infinity);
    return Math.max(0, last.until - reserve - now, began + shortest - now);
  }

  /** Returns whether the term is younger than this part of the freshness limit, and the last CRL allows waiting. */
  allows(part: number): boolean {
    const { clock, since } = this.#options;
    return seconds(clock) < since + part * this.freshness && this.secondsLeft() > 0;
  }

  /** Waits for the replicated records while the last CRL allows it. Enrolments, which need codes, go on waiting. */
  async forRecords(): Promise<void> {
    const { replication, clock } = this.#options;
    const ready = new AbortController();
    void replication.whenReady().then(() => ready.abort());
    const signal = AbortSignal.any([ready.signal, this.#stop.signal]);
    while (!signal.aborted && this.secondsLeft() > 0) await pause(LOOK_MILLISECONDS, signal, clock);
    this.#stop.signal.throwIfAborted();
  }

  close(): void {
    this.#stop.abort(refused("statement-unknown", "the term has ended", "Wait for the next head."));
  }
}
