/** Keeps a validator's records of revoked certificates current, so that it has them when it takes office. */
import type { Peers } from "../../../committee/node/published.js";
import type { RevokedBook } from "./revoked-book.js";

const LEARN_SECONDS = 300;

/** Accounts by seat; the same object during a term. */
type Accounts = ReadonlyMap<number, string>;

export interface RevokedLearningOptions {
  readonly book: Pick<RevokedBook, "learn">;
  readonly connect: (accounts: Accounts) => Peers;
  readonly nowSeconds: () => number;
  readonly signal: AbortSignal;
}

export class RevokedLearning {
  readonly #options: RevokedLearningOptions;
  #last: { readonly accounts: Accounts; readonly at: number } | undefined;
  #handover: Promise<unknown> = Promise.resolve();

  constructor(options: RevokedLearningOptions) {
    this.#options = options;
  }

  /**
   * Asks the previous and the new committee after a change, and the one in office every five minutes.
   * @returns a promise that resolves when those of the last change have answered or failed
   */
  keepUp(accounts: Accounts): Promise<unknown> {
    const [last, now] = [this.#last, this.#options.nowSeconds()];
    if (last?.accounts !== accounts) {
      this.#handover = Promise.all([this.#ask(accounts), last && this.#ask(last.accounts)]);
    } else if (now >= last.at + LEARN_SECONDS) void this.#ask(accounts);
    else return this.#handover;
    this.#last = { accounts, at: now };
    return this.#handover;
  }

  async #ask(accounts: Accounts): Promise<void> {
    const { book, connect, signal } = this.#options;
    const peers = connect(accounts);
    await book.learn(peers, signal).finally(() => peers.close());
  }
}
