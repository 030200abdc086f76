/**
 * Remembers across a restart how far ahead of this custodian's clock it has accepted orders. The replay cache is lost on
 * exit, and the next process refuses orders from before its start, but an order that is dated ahead can be later.
 */
import * as v from "../../base/encoding/schema.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";

/** The latest time of an order, in seconds since 1970, by key and coordinator. */
const TIMES = v.record(v.safeInteger);
const MAXIMUM_BYTES = 1 << 26;

export class EarlyOrders {
  readonly #path: string;
  readonly #writes = new WorkQueue();
  /** The times that earlier processes have stored. */
  #inherited: ReadonlyMap<string, number> | undefined;
  /** The content of the file. */
  #stored: ReadonlyMap<string, number> = new Map();

  constructor(path: string) {
    this.#path = path;
  }

  /** Whether an earlier process may have accepted an order of this time. */
  async mayBeUsed(owner: string, time: number): Promise<boolean> {
    if (this.#inherited === undefined) await this.#writes.run(() => this.#load());
    return time <= (this.#inherited?.get(owner) ?? -1);
  }

  /** Stores the time of an order that has passed `mayBeUsed`. Clients with a correct clock cause no write. */
  async record(owner: string, time: number, now: number): Promise<void> {
    const isCovered = (): boolean => time <= now || time <= (this.#stored.get(owner) ?? -1);
    if (isCovered()) return;
    await this.#writes.run(async () => {
      if (isCovered()) return;
      const times = new Map([...this.#stored].filter(([, latest]) => latest >= now)).set(owner, time);
      await writeAtomically(this.#path, `${JSON.stringify(Object.fromEntries(times))}\n`);
      this.#stored = times;
    });
  }

  async #load(): Promise<void> {
    if (this.#inherited !== undefined) return;
    // A damaged file counts as empty: its content is obsolete a minute after it was written.
    const times = v.tryJson(TIMES, await readIfPresent(this.#path, MAXIMUM_BYTES)) ?? {};
    this.#inherited = this.#stored = new Map(Object.entries(times));
  }
}
