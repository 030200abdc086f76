/**
 * Stores this validator's table of attestation deadlines. Each table is computed from the previous table and a batch of
 * attestation records. If either is missing, the validator downloads the table from a peer and verifies it against the
 * root on the ledger. Members sign a batch only when the previous table is on disk.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { Refusal } from "../../base/encoding/refusal.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { ATTESTATION_PATH } from "../core/paths.js";
import {
  DeadlineTable,
  PAGE_BYTES,
  PAGE_WORDS,
  decodeDeadlineWords,
  encodeDeadlineWords,
  readDeadlineTable,
} from "../core/attestation-deadlines.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import type { Logger } from "../../base/runtime/log.js";
import { refused } from "../../base/statements/errors.js";
import type { Peers } from "../../committee/node/published.js";

/** Maximum number of pages in the file, enough for 67 million devices. */
const MAXIMUM_PAGES = 8_192;
/** How many deadline tables are served for batches that are signed but not yet final. */
const MAXIMUM_SIGNED = 4;

export class DeadlineStore {
  readonly #path: string;
  #table: DeadlineTable;
  #signed: readonly DeadlineTable[] = [];

  private constructor(path: string, table: DeadlineTable) {
    this.#path = path;
    this.#table = table;
  }

  static async open(path: string, log: Logger): Promise<DeadlineStore> {
    const stored = await readIfPresent(path, MAXIMUM_PAGES * PAGE_BYTES);
    try {
      const words = stored === undefined ? [] : decodeDeadlineWords(new Uint8Array(stored), MAXIMUM_PAGES);
      return new DeadlineStore(path, new DeadlineTable(words));
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      log.warn({ path, error }, "the deadlines of devices are damaged; they are copied from another validator");
      return new DeadlineStore(path, new DeadlineTable());
    }
  }

  /** The table after the newest final batch, or an older table while this validator catches up. */
  get table(): DeadlineTable {
    return this.#table;
  }

  /**
   * Keeps the table that results from a batch that this member signs, in order to serve it. The contract checks proofs
   * against that table as soon as the batch is mined, before it is final.
   */
  signed(table: DeadlineTable): void {
    this.#signed = [table, ...this.#signed].slice(0, MAXIMUM_SIGNED);
  }

  /** Stores the table if it matches `root`. @returns whether it matched */
  async adopt(table: DeadlineTable, root: Uint8Array): Promise<boolean> {
    if (!equalBytes(table.root, root)) return false;
    await writeAtomically(this.#path, encodeDeadlineWords(table.words));
    this.#table = table;
    return true;
  }

  /** Downloads the table with this root from any member. @returns whether it succeeded @throws the signal's reason */
  async copy(root: Uint8Array, maximumWords: number, all: readonly Peers[], signal: AbortSignal): Promise<boolean> {
    const options = { signal, maximumAnswerBytes: PAGE_BYTES };
    for (const peers of all) {
      for (const seat of peers.seats) {
        const page = (from: number): Promise<Uint8Array> =>
          peers.get(seat, `${ATTESTATION_PATH.deadlines}/${bytesToHex(root)}?from=${from}`, options);
        const table = await readDeadlineTable(root, maximumWords, page).catch(() => signal.throwIfAborted());
        if (table !== undefined) return this.adopt(table, root);
      }
    }
    return false;
  }

  /** Returns encoded words from a position on. @param root in hexadecimal digits @throws SwarmkeepError `deadlines-unknown` */
  page(root: string, from: number): Uint8Array {
    const table = [this.#table, ...this.#signed].find((one) => bytesToHex(one.root) === root.toLowerCase());
    if (table !== undefined) return encodeDeadlineWords(table.words.slice(from, from + PAGE_WORDS));
    throw refused(
      "deadlines-unknown",
      "this validator does not have the deadlines with this root",
      "Read the root from the ledger again, or ask another member.",
    );
  }
}
