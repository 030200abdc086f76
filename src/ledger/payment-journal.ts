/**
 * Stores a command's payment from before it is sent until the command has reported it. If the command is killed or
 * fails meanwhile, repeating it continues that payment instead of making a second one.
 */
import { rm } from "node:fs/promises";
import { join } from "node:path";

import { id } from "ethers";

import * as v from "../base/encoding/schema.js";
import { makeFolder, readIfPresent, syncFolder, writeAtomically } from "../base/runtime/atomic-file.js";
import { fileError } from "../base/runtime/errors.js";
import { type Lock, waitForLock } from "../base/runtime/lock.js";

/** A fee can be raised about 230 times from 1 wei to the default limit. */
const MAXIMUM_VERSIONS = 4_096;
const PATIENCE_MILLISECONDS = 60_000;

const AMOUNT = v.bigint("an amount", 1n << 256n);
const PAYMENT = v.object({
  nonce: v.integer(),
  gasLimit: AMOUNT,
  maxFeePerGas: AMOUNT,
  maxPriorityFeePerGas: AMOUNT,
  /** The hash of every signed version. */
  hashes: v.list(v.text("a hash", /^0x[0-9a-f]{64}$/), MAXIMUM_VERSIONS),
});
export type StoredPayment = v.InferOutput<typeof PAYMENT>;

/** The file of one payment. Its methods throw file errors. */
export interface JournalEntry {
  readonly path: string;
  /** The same payment of an earlier command that has not reported it. */
  readonly earlier: StoredPayment | undefined;
  store(payment: StoredPayment): Promise<void>;
  /** Removes a payment that can no longer be made. */
  remove(): Promise<void>;
}

export class PaymentJournal {
  readonly #folder: string;
  readonly #paths = new Set<string>();
  #lock: Promise<Lock> | undefined;

  constructor(folder: string) {
    this.#folder = folder;
  }

  /**
   * Opens the entry of a payment. The folder stays locked until `close`, so that the payment of a command that still
   * runs is not taken for an interrupted one.
   * @param terms chain, payer, recipient, amount and data
   * @throws SwarmkeepError `folder-locked`, and file errors
   */
  async open(terms: readonly (string | bigint | undefined)[]): Promise<JournalEntry> {
    const name = id(terms.join().toLowerCase()).slice(2, 34);
    // One command may make the same payment several times.
    let path = join(this.#folder, `${name}.json`);
    for (let count = 2; this.#paths.has(path); count++) path = join(this.#folder, `${name}-${count}.json`);
    this.#paths.add(path);
    await (this.#lock ??= makeFolder(this.#folder).then(() => waitForLock(this.#folder, PATIENCE_MILLISECONDS)));
    const content = await readIfPresent(path);
    const asText = (_: string, value: unknown): unknown => (typeof value === "bigint" ? String(value) : value);
    return {
      path,
      earlier: content && v.readEdited(PAYMENT, content, v.damagedFile(path)),
      store: (payment) => writeAtomically(path, `${JSON.stringify(payment, asText)}\n`),
      remove: () => this.#remove(path),
    };
  }

  /** @param isReported whether the command has reported its payments, so that a repetition means further ones */
  async close(isReported: boolean): Promise<void> {
    const lock = await this.#lock?.catch(() => undefined);
    if (lock === undefined) return;
    try {
      if (isReported) for (const path of this.#paths) await this.#remove(path);
    } finally {
      await lock.release();
    }
  }

  async #remove(path: string): Promise<void> {
    await rm(path, { force: true }).catch((error: unknown) => Promise.reject(fileError(path, error)));
    await syncFolder(this.#folder);
  }
}
