/**
 * Joins the ranges of headers that one step of a follower reads, from its cursor to its next cursor. Without that, a
 * node could serve forged headers for one range, hide their events, and return to the true chain unnoticed.
 */
import { LedgerError } from "./errors.js";

export interface BlockId {
  readonly number: number;
  /** Undefined if it is not known. */
  readonly hash?: string | undefined;
}

export class HeaderLinks {
  readonly #hashes = new Map<number, string>();

  constructor(cursor: BlockId) {
    this.add(cursor);
  }

  /**
   * Notes the blocks at the ends of a range. After an error, none of them is noted.
   * @throws LedgerError `logs-incomplete` if one of them was noted with another hash
   */
  add(...blocks: readonly BlockId[]): void {
    for (const { number, hash } of blocks) {
      const known = this.#hashes.get(number);
      if (hash === undefined || known === undefined || known === hash) continue;
      const message = `the ledger endpoint shows two hashes for block ${number}: ${known} and ${hash}`;
      throw new LedgerError("logs-incomplete", message, { block: number });
    }
    for (const { number, hash } of blocks) if (hash !== undefined) this.#hashes.set(number, hash);
  }
}
