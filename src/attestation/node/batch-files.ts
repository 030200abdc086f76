/**
 * Contents of batches, one file for each. A member stores a batch before it signs it, so that more than f honest
 * members have every batch on the ledger. A batch is kept until its last record has expired. A batch here is a set of
 * attestation records whose Merkle root one transaction appends to the log.
 */
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import { BATCH_BYTES, encodeBatchContent } from "../core/attestation-batches.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { rootOf, summaryOf } from "./record-summary.js";

/** The file name format: `<batch number>-<Merkle root>-<latest expiry of its records>.cbor`. */
const NAME = /^(\d{1,15})-([0-9a-f]{64})-(\d{1,15})\.cbor$/;

interface StoredBatch {
  readonly number: number;
  readonly root: string;
  /** Seconds since 1970. */
  readonly expires: number;
}

export class BatchFiles {
  readonly #folder: string;
  readonly #batches = new Map<string, StoredBatch>();

  private constructor(folder: string) {
    this.#folder = folder;
  }

  static async open(folder: string): Promise<BatchFiles> {
    const files = new BatchFiles(folder);
    for (const name of await readdir(folder)) {
      const [, number, root, expires] = NAME.exec(name) ?? [];
      if (root !== undefined) files.#batches.set(name, { number: Number(number), root, expires: Number(expires) });
    }
    return files;
  }

  /**
   * Stores a batch's content.
   * @param payloads by ascending leaf
   */
  async write(number: number, payloads: readonly Uint8Array[]): Promise<void> {
    const root = bytesToHex(rootOf(payloads));
    const end = payloads.reduce((last, one) => Math.max(last, summaryOf(one).expires), 0);
    const name = `${number}-${root}-${end}.cbor`;
    if (this.#batches.has(name)) return;
    await writeAtomically(join(this.#folder, name), encodeBatchContent(payloads));
    this.#batches.set(name, { number, root, expires: end });
  }

  /** Returns the encoded content; undefined if it is not here. */
  async read(number: number, root: Uint8Array): Promise<Uint8Array | undefined> {
    const wanted = bytesToHex(root);
    const found = [...this.#batches].find(([, one]) => one.number === number && one.root === wanted);
    return (
      found && readIfPresent(join(this.#folder, found[0]), BATCH_BYTES).then((file) => file && new Uint8Array(file))
    );
  }

  /** Deletes a batch, so that `write` can store it again. */
  async remove(number: number, root: Uint8Array): Promise<void> {
    const unwanted = bytesToHex(root);
    await this.#removeAll((one) => one.number === number && one.root === unwanted);
  }

  /**
   * Deletes expired batches, and proposed batches with this number whose root is not `root`, the one on the ledger.
   * @param now seconds since 1970
   */
  async prune(number: number, root: string, now: number): Promise<void> {
    await this.#removeAll((one) => (one.number === number && one.root !== root) || one.expires <= now);
  }

  async #removeAll(isUnwanted: (batch: StoredBatch) => boolean): Promise<void> {
    for (const [name, one] of this.#batches) {
      if (!isUnwanted(one)) continue;
      await rm(join(this.#folder, name), { force: true });
      this.#batches.delete(name);
    }
  }
}
