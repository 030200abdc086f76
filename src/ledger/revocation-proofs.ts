/**
 * Fetches storage proofs for words of the revocation list. Almost every certificate request needs a different word.
 * Callers first wait for the request in flight, which often returns the trie nodes that they need. This keeps a burst
 * of devices from overloading the ledger node, which heads and ceremonies also need.
 */
import { pause } from "../base/runtime/clock.js";
import type { RevocationWord } from "./bitmap.js";
import { ProvenStorage } from "./proven-storage.js";
import type { LedgerSource } from "./source.js";
import type { VerifiedHeader } from "./state-proof.js";
import { REVOCATION_SLOTS } from "./storage-layout.js";

/**
 * How many adjacent words are proven together on a cache miss. A million devices then need 123 requests instead of
 * 3,907. That matters most on a development chain, which rebuilds the whole trie for each request.
 */
const GROUP = 32;
/** A caller that has waited for this long sends its own request: the delays of a slow endpoint must not add up. */
const PATIENCE_MILLISECONDS = 2_000;

const slotsOf = (word: number): bigint[] => [REVOCATION_SLOTS.revoked(word), REVOCATION_SLOTS.held(word)];
const groupOf = (word: number): number[] => Array.from({ length: GROUP }, (_, i) => word - (word % GROUP) + i);

export class RevocationProofs {
  readonly #source: Pick<LedgerSource, "storage">;
  readonly #wait: typeof pause;
  readonly #known = new ProvenStorage();
  /** The most recent request, while it is in flight. */
  #request: { readonly stateRoot: string; readonly answer: Promise<unknown> } | undefined;

  constructor(source: Pick<LedgerSource, "storage">, wait = pause) {
    this.#source = source;
    this.#wait = wait;
  }

  /**
   * Returns the proven words.
   * @param address the RevocationList's address at that block
   * @throws LedgerError, possibly from another caller's request for the same block
   */
  async words(address: string, words: readonly number[], block: VerifiedHeader): Promise<readonly RevocationWord[]> {
    const slots = words.flatMap(slotsOf);
    const values = this.#known.read(block.stateRoot, address, slots) ?? (await this.#inTurn(address, words, block));
    return words.map((_, i) => ({ revoked: values[2 * i] ?? 0n, held: values[2 * i + 1] ?? 0n }));
  }

  async #inTurn(address: string, words: readonly number[], block: VerifiedHeader): Promise<readonly bigint[]> {
    if (this.#request === undefined) return this.#ask(address, words, block);
    const over = new AbortController();
    const isLate = this.#wait(PATIENCE_MILLISECONDS, over.signal).then(() => true);
    try {
      while (this.#request !== undefined) {
        const { stateRoot, answer } = this.#request;
        const ended = stateRoot === block.stateRoot ? answer : answer.catch(() => undefined);
        if (await Promise.race([isLate, ended.then(() => false)])) break;
        const values = this.#known.read(block.stateRoot, address, words.flatMap(slotsOf));
        if (values !== undefined) return values;
      }
      return this.#ask(address, words, block);
    } finally {
      over.abort();
    }
  }

  /** Fetches the values of the requested bitmap words, followed by any neighbouring words fetched with them. */
  #ask(address: string, words: readonly number[], block: VerifiedHeader): Promise<readonly bigint[]> {
    const { stateRoot } = block;
    const isGrouped = this.#request === undefined && this.#known.wantsNodes(stateRoot, address);
    const neighbours = isGrouped ? groupOf(words[0] ?? 0).filter((word) => !words.includes(word)) : [];
    const slots = [...words, ...neighbours].flatMap(slotsOf);
    const answer = this.#source.storage(address, slots, block, this.#known).finally(() => {
      if (this.#request?.answer === answer) this.#request = undefined;
    });
    this.#request = { stateRoot, answer };
    return answer;
  }
}
