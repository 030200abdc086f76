/**
 * Sends signing requests to one other member in batches, and keeps the nonce commitments that it has given in advance.
 * One batch is in flight at a time, and requests that arrive meanwhile form the next one. So a busy member shares HTTP
 * requests and disk writes between certificates, and an idle member does not wait.
 */
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { type CommitmentAnswer, PATH } from "../../core/api.js";
import { type BatchTopicRequest, MAXIMUM_BATCH, decodeBatchAnswer, encodeFrostBatch } from "../../core/frost-batch.js";
import type { Peers } from "../network/peers.js";

/**
 * A member is assumed to be reachable for this time after a response. After that, signing falls back to FROST's two
 * rounds. The first round marks no serial as used, so a device loses none of its quota if too few members turn out to
 * be reachable.
 */
export const PRESENT_MILLISECONDS = 5_000;
/** How long a commitment is used. This leaves a margin, since the other member keeps its nonces for 30 s. */
const COMMITMENT_MILLISECONDS = 20_000;
const TIMEOUT_MILLISECONDS = 2_000;
/** Pause before commitments are requested again from a member that has failed. */
const REST_MILLISECONDS = 5_000;

export interface BatchLinkOptions {
  readonly peers: Pick<Peers, "post">;
  /** This member's seat. */
  readonly own: number;
  /** The other member's seat. */
  readonly seat: number;
  /** Milliseconds, from any monotonic clock. */
  readonly now: () => number;
}

/** The signature share, or the error code with which the member has refused the signing request. */
export type Outcome = Uint8Array | string;

interface Waiting {
  readonly order: BatchTopicRequest;
  readonly resolve: (outcome: Outcome) => void;
  readonly reject: (error: unknown) => void;
}

export class BatchLink {
  readonly #options: BatchLinkOptions;
  /** Unused commitments of the other member, the oldest first. */
  #stock: { readonly commitment: CommitmentAnswer; readonly until: number }[] = [];
  #waiting: Waiting[] = [];
  #isSending = false;
  #presentUntil = -Infinity;
  #restsUntil = -Infinity;

  constructor(options: BatchLinkOptions) {
    this.#options = options;
  }

  /** Whether `take` has a commitment. */
  get isReady(): boolean {
    const now = this.#options.now();
    while ((this.#stock[0]?.until ?? Infinity) <= now) this.#stock.shift();
    return this.#stock.length > 0 && now < this.#presentUntil;
  }

  /** Removes and returns a commitment, for one signing request. */
  take(): CommitmentAnswer {
    const first = this.#stock.shift();
    if (first === undefined) throw new RangeError("only a link that is ready has commitments");
    return first.commitment;
  }

  /** Asks for commitments in the background, unless the member has failed recently. */
  fill(): void {
    if (this.#options.now() >= this.#restsUntil) void this.#sendAll();
  }

  /** Forgets the commitments of a member that has failed or cheated. */
  drop(): void {
    this.#stock = [];
    this.#restsUntil = this.#options.now() + REST_MILLISECONDS;
  }

  /**
   * Sends a signing request with the next batch.
   * @throws SwarmkeepError if the member has not answered this batch or the one before; it may have signed
   */
  ask(order: BatchTopicRequest): Promise<Outcome> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ order, resolve, reject });
      void this.#sendAll();
    });
  }

  async #sendAll(): Promise<void> {
    if (this.#isSending) return;
    this.#isSending = true;
    do {
      // Wait one turn of the event loop, so that concurrent signing requests share a batch.
      await new Promise(setImmediate);
      const batch = this.#waiting.splice(0, MAXIMUM_BATCH);
      try {
        await this.#send(batch);
      } catch (error) {
        this.drop();
        for (const { reject } of [...batch, ...this.#waiting.splice(0)]) reject(error);
      }
    } while (this.#waiting.length > 0);
    this.#isSending = false;
  }

  async #send(batch: readonly Waiting[]): Promise<void> {
    const { peers, own, seat, now } = this.#options;
    const wanted = MAXIMUM_BATCH - this.#stock.length;
    const body = encodeFrostBatch({ seat: own, wanted, orders: batch.map(({ order }) => order) });
    const limits = { timeoutMilliseconds: TIMEOUT_MILLISECONDS };
    const { outcomes, next } = decodeBatchAnswer(await peers.post(seat, PATH.frostBatch, body, undefined, limits));
    if (outcomes.length !== batch.length || next.length > wanted || next.some((one) => one.seat !== seat)) {
      throw new SwarmkeepError(
        `the response of seat ${seat} does not match its batch of ${batch.length} signing requests`,
        {
          kind: "network",
          code: "bad-answer",
          advice: "Report this to the mesh's operators: a correct validator never does this.",
          details: { seat },
        },
      );
    }
    // The member has restarted, and has lost the other nonces too.
    if (outcomes.includes("session-unknown")) this.#stock = [];
    this.#presentUntil = now() + PRESENT_MILLISECONDS;
    this.#stock.push(...next.map((commitment) => ({ commitment, until: now() + COMMITMENT_MILLISECONDS })));
    for (const [i, { resolve }] of batch.entries()) resolve(outcomes[i] as Outcome);
  }
}
