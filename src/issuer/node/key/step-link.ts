/**
 * Sends threshold ECDSA requests ("steps") to one other member. The steps of concurrent signatures can share an HTTP
 * request. Each signature still has its own two rounds and its own nonce, which is dealt after its message is fixed.
 */
import { ANSWER_TIMEOUT_MS, MAXIMUM_MESSAGE } from "../../../base/crypto/ecdsa/types.js";
import { decodeError } from "../../../base/net/error-body.js";
import { Batcher } from "../../../base/runtime/batcher.js";
import { untilAborted } from "../../../base/runtime/clock.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { Peers } from "../../../committee/node/published.js";
import { ISSUER_KEY_PATH } from "../../core/key-messages.js";
import { MAXIMUM_STEPS, decodeStepResults, encodeSteps } from "../../core/step-batch.js";
import { SingleStepFallback } from "../../../ca/node/compat/single-steps.js";

/** Longest time for which a step waits for the previous batch. */
const WAIT_MILLISECONDS = 50;

export interface StepLinkOptions {
  readonly peers: Pick<Peers, "post">;
  /** The other member's seat in `epoch`. */
  readonly seat: number;
  readonly epoch: number;
  /** Returns milliseconds from a monotonic clock. */
  readonly now: () => number;
}

export class StepLink {
  readonly #options: StepLinkOptions;
  readonly #batcher = new Batcher<Uint8Array, Uint8Array | SwarmkeepError>({
    maximumItems: MAXIMUM_STEPS,
    waitMilliseconds: WAIT_MILLISECONDS,
    send: (steps) => this.#sendBatch(steps),
  });
  readonly #fallback: SingleStepFallback;

  constructor(options: StepLinkOptions) {
    this.#options = options;
    this.#fallback = new SingleStepFallback(options.now);
  }

  /** Sends a step in an HTTP request of its own, and returns the answer. */
  send(step: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> {
    return this.#post(ISSUER_KEY_PATH.step, step, ANSWER_TIMEOUT_MS, signal);
  }

  /** Sends a step in the next batch, and returns the answer. A refusal or an abort affects only this step. */
  async sendBatched(step: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> {
    const result = await this.#fallback.send(
      () => {
        signal?.throwIfAborted();
        return untilAborted(this.#batcher.add(step), signal);
      },
      (timeout) => this.#post(ISSUER_KEY_PATH.step, step, timeout, signal),
    );
    if (result instanceof SwarmkeepError) throw result;
    return result;
  }

  async #sendBatch(steps: readonly Uint8Array[]): Promise<(Uint8Array | SwarmkeepError)[]> {
    const timeout = ANSWER_TIMEOUT_MS - WAIT_MILLISECONDS;
    if (steps.length === 1) return [await this.#post(ISSUER_KEY_PATH.step, steps[0] as Uint8Array, timeout)];
    const answer = await this.#post(ISSUER_KEY_PATH.batch, encodeSteps(steps), timeout).catch((error: unknown) => {
      this.#fallback.noteFailedBatch();
      throw error;
    });
    return decodeStepResults(answer, steps.length).map(({ status, body }) =>
      status === 200 ? body : decodeError(status, undefined, body),
    );
  }

  #post(path: string, body: Uint8Array, timeoutMilliseconds: number, signal?: AbortSignal): Promise<Uint8Array> {
    const { peers, seat, epoch } = this.#options;
    const limits = { maximumAnswerBytes: MAXIMUM_MESSAGE, timeoutMilliseconds };
    return peers.post(seat, `${path}/${epoch}`, body, signal, limits);
  }
}
