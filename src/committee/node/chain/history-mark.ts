/**
 * Stores the last processed final block on disk, so that a chain reorganisation is detected across restarts. After a
 * reorganisation, the file keeps the replaced block. The validator then refuses to start until that block is back on
 * the chain, or an operator removes the file.
 */
import * as v from "../../../base/encoding/schema.js";
import type { LedgerSource } from "../../../ledger/source.js";
import { LedgerError } from "../../../ledger/errors.js";
import { isHistoryMissing } from "../../../ledger/pruning.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { FinalisedBlock } from "../signing-status.js";

/** Blocks between two writes. */
const INTERVAL = 16;

export class HistoryMark {
  readonly #path: string;
  #marked = 0;
  /** The block that the previous run has recorded. */
  #reached = 0;
  #ceremony: bigint | undefined;
  #newest: FinalisedBlock | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  /**
   * Checks that the stored block is still on the chain.
   * @throws LedgerError `reorganised` if the ledger's history has changed
   */
  async check(source: LedgerSource): Promise<void> {
    const bytes = await readIfPresent(this.#path, 4_096);
    if (bytes === undefined) return;
    const { number, hash } = parse(this.#path, bytes);
    this.#reached = number;
    const now = await source.block(number).catch((error: unknown) => {
      if (!isHistoryMissing(error)) throw error;
    });
    // A block that the node has dropped cannot be compared.
    if (now === undefined || now.hash === hash) return;
    throw new LedgerError(
      "reorganised",
      `block ${number} was final as ${hash} when this validator last ran, but is now ${now.hash}; investigate the cause, and remove ${this.#path} to let it sign again`,
      { number, before: hash, now: now.hash, path: this.#path },
    );
  }

  /**
   * Call this before acting on a block. A node's final block can fall back, for example after a crash. In that earlier
   * state, a member would erase the shares of later ceremonies as unused.
   * @param ceremony the newest key ceremony; a block with a new one is recorded at once
   * @throws LedgerError `behind` for a block before the one that the previous run has recorded
   */
  async move(block: FinalisedBlock, ceremony?: bigint): Promise<void> {
    if (block.number < this.#reached) {
      const message = `the ledger endpoint's finalised block ${block.number} is below block ${this.#reached}, which was already processed`;
      throw new LedgerError("behind", message, { finalised: block.number, cursor: this.#reached });
    }
    this.#newest = block;
    const isDue = block.number >= this.#marked + INTERVAL || ceremony !== this.#ceremony;
    this.#ceremony = ceremony;
    if (isDue) await this.#write(block);
  }

  /** If `error` reports a reorganisation, stores the replaced block so that the next start detects it too. */
  async keepContradicted(error: unknown): Promise<void> {
    if (!(error instanceof LedgerError) || error.code !== "reorganised") return;
    const { number, before } = error.details;
    this.#newest = undefined;
    await this.#write({ number: Number(number), hash: String(before) });
  }

  /** Records the last processed block. */
  async close(): Promise<void> {
    if (this.#newest !== undefined && this.#newest.number > this.#marked) await this.#write(this.#newest);
  }

  async #write({ number, hash }: Pick<FinalisedBlock, "number" | "hash">): Promise<void> {
    this.#marked = number;
    await writeAtomically(this.#path, `${JSON.stringify({ number, hash })}\n`);
  }
}

function parse(path: string, bytes: Uint8Array): { readonly number: number; readonly hash: string } {
  const damaged: v.Refuse = (problem) =>
    new SwarmkeepError(`${path} contains no valid block: ${problem}`, {
      kind: "environment",
      code: "history-mark-damaged",
      advice: "Restore it; without a backup, check that the ledger's history has not changed, and remove it.",
      details: { path },
    });
  return v.readJson(v.object({ number: v.safeInteger, hash: v.string() }), bytes, damaged);
}
