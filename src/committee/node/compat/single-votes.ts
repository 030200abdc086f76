/** Members of version 0.1.0 accept only one vote in a request. */
import { lacks } from "../../../base/compat/peer.js";

/** Remembers the seats that lack `vote-batches`. Single votes still work if such a member is upgraded. */
export class SingleVoteSeats {
  readonly #seats = new Set<number>();

  /** Returns the answer of `sendBatch`, or undefined if the seat needs single votes. @throws its other errors */
  async tryBatch<T>(seat: number, sendBatch: () => Promise<T>): Promise<T | undefined> {
    if (this.#seats.has(seat)) return undefined;
    try {
      return await sendBatch();
    } catch (error) {
      if (!lacks("vote-batches", error)) throw error;
      this.#seats.add(seat);
      return undefined;
    }
  }
}
