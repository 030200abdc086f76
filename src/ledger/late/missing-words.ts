/**
 * Tracks the revocations and holds that were in force at the former contracts when the mesh moved, and that the current
 * contracts do not have yet. All members derive the same words from final events, as their confirmations require.
 */
import { type RevocationBitmap, type RevocationWord, entriesOf } from "../bitmap.js";
import type { LedgerEvent } from "../events.js";

export class MissingWords {
  #words = new Map<number, RevocationWord>();
  /** False after a move to older contracts, since the format of signed snapshots is fixed. */
  #isSaved = false;

  get words(): ReadonlyMap<number, RevocationWord> {
    return this.#words;
  }

  /** Starts with the whole list of the former contracts. The events of the copies follow. */
  onMove(bitmap: RevocationBitmap, block: number): void {
    [this.#words, this.#isSaved] = [new Map(), false];
    for (const word of bitmap.touchedWords().toSorted((a, b) => a - b)) {
      const { revoked, held } = bitmap.at(word, block);
      this.#set(word, revoked, held & ~revoked);
    }
  }

  apply({ name, args }: LedgerEvent): void {
    // Only contracts that ignore their predecessor emit this event, once, in the move.
    if (name === "ScoresReset") this.#isSaved = true;
    if (this.#words.size === 0 || (name !== "Revoked" && name !== "Held" && name !== "Released")) return;
    for (const { word, mask } of entriesOf(args.entries)) {
      const { revoked = 0n, held = 0n } = this.#words.get(word) ?? {};
      this.#set(word, name === "Revoked" ? revoked & ~mask : revoked, held & ~mask);
    }
  }

  save(): Map<number, RevocationWord> | undefined {
    return this.#isSaved && this.#words.size > 0 ? this.#words : undefined;
  }

  restore(saved: Map<number, RevocationWord> | undefined): void {
    [this.#words, this.#isSaved] = [saved ?? new Map(), saved !== undefined];
  }

  #set(word: number, revoked: bigint, held: bigint): void {
    if ((revoked | held) === 0n) this.#words.delete(word);
    else this.#words.set(word, { revoked, held });
  }
}
