/**
 * Downloads attestation records from the side ports of the configured validators. The ledger has only a Merkle root for
 * each batch of records, against which the download is verified.
 */
import { fromHex0x } from "../base/encoding/hex.js";
import { BATCH_BYTES, contentWith } from "../attestation/core/attestation-batches.js";
import { pause } from "../base/runtime/clock.js";
import type { Database } from "./database.js";
import { fetched } from "./requests/fetched.js";
import { type BatchRow, addRecords, nextUnread } from "./views/attestation/table.js";

export interface AttestationReaderOptions {
  readonly database: Database;
  /** URLs of the validators' metrics, on their side ports. */
  readonly urls: readonly string[];
  /** Whether the attestation view is active, so that its database tables exist. */
  readonly isPresent: () => boolean;
  readonly everyMs: number;
}

/** When to ask again for a batch that no validator had. */
interface Postponed {
  readonly waitMs: number;
  readonly next: number;
}

export class AttestationReader {
  readonly #options: AttestationReaderOptions;
  readonly #stop = new AbortController();
  /**
   * Retry times by batch number. Validators lack batches that are not final yet or have expired. The delay doubles,
   * since the ledger may list thousands of expired batches.
   */
  readonly #postponed = new Map<number, Postponed>();

  constructor(options: AttestationReaderOptions) {
    this.#options = options;
  }

  /** Regularly downloads the batches whose records are still missing, until `close`. */
  async run(): Promise<void> {
    const { urls, isPresent, everyMs } = this.#options;
    const { signal } = this.#stop;
    while (urls.length > 0 && !signal.aborted) {
      if (isPresent()) await this.#readAll();
      await pause(everyMs, signal);
    }
  }

  close(): void {
    this.#stop.abort();
  }

  async #readAll(): Promise<void> {
    const { database, urls, everyMs } = this.#options;
    for (let at = 0; !this.#stop.signal.aborted;) {
      const batch = nextUnread(database, at);
      if (batch === undefined) return;
      at = batch.number;
      const last = this.#postponed.get(at);
      if (last !== undefined && performance.now() < last.next) continue;
      let isRead = false;
      for (const url of urls) isRead ||= await this.#read(url, batch);
      const waitMs = last === undefined ? everyMs : 2 * last.waitMs;
      if (isRead) this.#postponed.delete(at);
      else this.#postponed.set(at, { waitMs, next: performance.now() + waitMs });
    }
  }

  /**
   * Downloads a batch from one validator and stores its records. Returns false if the validator lacks it, or if this
   * version cannot decode it.
   */
  async #read(url: string, batch: BatchRow): Promise<boolean> {
    try {
      const { href } = new URL(`/attestations/${batch.number}`, url);
      const content = new Uint8Array(await fetched(href, BATCH_BYTES, this.#stop.signal));
      const payloads = contentWith(content, fromHex0x(batch.root));
      if (payloads !== undefined) addRecords(this.#options.database, batch, payloads);
      return payloads !== undefined;
    } catch {
      return false;
    }
  }
}
