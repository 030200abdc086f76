/**
 * This validator's table of deadlines. It follows from the previous table and a batch; a validator that lacks either copies it from
 * another one, and checks it against the root on the ledger. Members sign a batch only with the previous table on disk.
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

/** Pages in the file: 67 million devices. */
const MAXIMUM_PAGES = 8_192;
/** Number of tables of signed batches that are served until one of the batches is final. */
const MAXIMUM_SIGNED = 4;

export class DeadlineBook {
  readonly #path: string;
  #table: DeadlineTable;
  #signed: readonly DeadlineTable[] = [];

  private constructor(path: string, table: DeadlineTable) {
    this.#path = path;
    this.#table = table;
  }

  static async open(path: string, log: Logger): Promise<DeadlineBook> {
    const stored = await readIfPresent(path, MAXIMUM_PAGES * PAGE_BYTES);
    try {
      const words = stored === undefined ? [] : decodeDeadlineWords(new Uint8Array(stored), MAXIMUM_PAGES);
      return new DeadlineBook(path, new DeadlineTable(words));
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      log.warn({ path, error }, "the deadlines of devices are damaged; they are copied from another validator");
      return new DeadlineBook(path, new DeadlineTable());
    }
  }

  /** The table of the newest final batch, or an earlier one until this validator has that. */
  get table(): DeadlineTable {
    return this.#table;
  }

  /** Remembers the table after a batch that this member signs: the contract checks proofs against it before the batch is final. */
  signed(table: DeadlineTable): void {
    this.#signed = [table, ...this.#signed].slice(0, MAXIMUM_SIGNED);
  }

  /** Replaces the table if the new one has this root. @returns whether it has */
  async adopt(table: DeadlineTable, root: Uint8Array): Promise<boolean> {
    if (!equalBytes(table.root, root)) return false;
    await writeAtomically(this.#path, encodeDeadlineWords(table.words));
    this.#table = table;
    return true;
  }

  /** Copies the table with a root from the first member that has it. @returns whether one has @throws the signal's reason */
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
