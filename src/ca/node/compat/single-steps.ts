/** Members before version 0.4.0 accept only one threshold ECDSA step in a request. */
import { lacks } from "../../../base/compat/peer.js";
import { ANSWER_TIMEOUT_MS } from "../../../base/crypto/ecdsa/types.js";

/** Time for which steps are sent singly after a batch has failed. */
const SINGLY_MILLISECONDS = 60_000;

/** Falls back to single steps for one member. */
export class SingleStepFallback {
  readonly #now: () => number;
  #singlyUntil = -Infinity;

  /** @param now returns milliseconds from a monotonic clock */
  constructor(now: () => number) {
    this.#now = now;
  }

  /**
   * Pauses batching. Any failure counts: a member without `step-batches` may close the connection before its refusal
   * can be read.
   */
  noteFailedBatch(): void {
    this.#singlyUntil = this.#now() + SINGLY_MILLISECONDS;
  }

  /** Sends a step with `batched`, or with `singly` if batching is paused or the member lacks it. */
  async send<T>(batched: () => Promise<T>, singly: (timeoutMilliseconds: number) => Promise<T>): Promise<T> {
    const begun = this.#now();
    if (begun < this.#singlyUntil) return singly(ANSWER_TIMEOUT_MS);
    try {
      return await batched();
    } catch (error) {
      if (!lacks("step-batches", error)) throw error;
      // Both attempts share one timeout. Otherwise a cheater could stall until the honest signers' nonces expire.
      return singly(Math.max(1, Math.floor(begun + ANSWER_TIMEOUT_MS - this.#now())));
    }
  }
}
