/**
 * The last processed finalised block, on disk, so that a restart cannot accept another history. If history changed, the
 * file keeps the replaced block: the validator starts again once that block is back, or an operator has removed the
 * file.
 */
import type { LedgerSource } from "../../../base/ledger/source.js";
import { LedgerError } from "../../../base/ledger/errors.js";
import { isHistoryMissing } from "../../../base/ledger/pruning.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { FinalisedBlock } from "../signing-status.js";

/** Blocks between two writes. */
const INTERVAL = 16;

export class HistoryMark {
  readonly #path: string;
  #marked = 0;
  #newest: FinalisedBlock | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  /** @throws LedgerError `reorganised` if the ledger's history has changed */
  async check(source: LedgerSource): Promise<void> {
    const bytes = await readIfPresent(this.#path, 4_096);
    if (bytes === undefined) return;
    const { number, hash } = parse(this.#path, bytes);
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

  async move(block: FinalisedBlock): Promise<void> {
    this.#newest = block;
    if (block.number >= this.#marked + INTERVAL) await this.#write(block);
  }

  /** Keeps the block that the ledger has replaced, if `error` reports that. */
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
  try {
    const { number, hash } = JSON.parse(Buffer.from(bytes).toString("utf8")) as Record<string, unknown>;
    if (Number.isSafeInteger(number) && typeof hash === "string") return { number: number as number, hash };
  } catch {
    // Both cases end with the error below.
  }
  throw new SwarmkeepError(`${path} contains no valid block`, {
    kind: "environment",
    code: "history-mark-damaged",
    advice: "Restore it; without a backup, check that the ledger's history has not changed, and remove it.",
    details: { path },
  });
}
