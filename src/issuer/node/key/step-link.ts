/**
 * Sends threshold ECDSA requests ("steps") to one other member. The steps of concurrent signatures can share an HTTP
 * request. Each signature still has its own two rounds and its own nonce, which is dealt after its message is fixed.
 */
import { ANSWER_TIMEOUT_MS, MAXIMUM_MESSAGE } from "../../../base/crypto/ecdsa/types.js";
import { decodeError } from "../../../base/net/error-body.js";
import { Batcher } from "../../../base/runtime/batcher.js";
import { untilAborted } from "../../../base/runtime/clock.js";
import type { Peers } from "../../../committee/node/published.js";
import { ISSUER_KEY_PATH } from "../../core/key-messages.js";
import { MAXIMUM_STEPS, type StepResult, decodeStepResults, encodeSteps } from "../../core/step-batch.js";

/** Longest time for which a step waits for the previous batch. */
const WAIT_MILLISECONDS = 50;

export interface StepLinkOptions {
  readonly peers: Pick<Peers, "post">;
  /** The other member's seat in `epoch`. */
  readonly seat: number;
  readonly epoch: number;
}

export class StepLink {
  readonly #options: StepLinkOptions;
  readonly #batcher = new Batcher<Uint8Array, StepResult>({
    maximumItems: MAXIMUM_STEPS,
    waitMilliseconds: WAIT_MILLISECONDS,
    send: (steps) => this.#post(steps, ANSWER_TIMEOUT_MS - WAIT_MILLISECONDS),
  });

  constructor(options: StepLinkOptions) {
    this.#options = options;
  }

  /** Sends a step at once, in a batch of its own, and returns the answer. */
  async send(step: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> {
    const [result] = await this.#post([step], ANSWER_TIMEOUT_MS, signal);
    return answerIn(result as StepResult);
  }

  /** Sends a step in the next batch, and returns the answer. A refusal or an abort affects only this step. */
  async sendBatched(step: Uint8Array, signal?: AbortSignal): Promise<Uint8Array> {
    signal?.throwIfAborted();
    return answerIn(await untilAborted(this.#batcher.add(step), signal));
  }

  async #post(steps: readonly Uint8Array[], timeoutMilliseconds: number, signal?: AbortSignal): Promise<StepResult[]> {
    const { peers, seat, epoch } = this.#options;
    const limits = { maximumAnswerBytes: MAXIMUM_MESSAGE, timeoutMilliseconds };
    const answer = await peers.post(seat, `${ISSUER_KEY_PATH.batch}/${epoch}`, encodeSteps(steps), signal, limits);
    return decodeStepResults(answer, steps.length);
  }
}

/** @throws RemoteError if the member has refused the step */
function answerIn({ status, body }: StepResult): Uint8Array {
  if (status !== 200) throw decodeError(status, undefined, body);
  return body;
}
