/**
 * Orders for one other member, and the commitments that it has given for them. One batch is under way at a time: orders
 * that arrive meanwhile form the next, so a busy member shares requests and synchronisations, and an idle one does not wait.
 */
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { type CommitmentAnswer, PATH } from "../../core/api.js";
import { type BatchOrder, MAXIMUM_BATCH, decodeBatchAnswer, encodeFrostBatch } from "../../core/frost-batch.js";
import type { Peers } from "../network/peers.js";

/** A member counts as present for this time after a response. Others have to pass a first round, which records nothing. */
export const PRESENT_MILLISECONDS = 5_000;
/** The member keeps the nonces for 30 s. */
const COMMITMENT_MILLISECONDS = 20_000;
const TIMEOUT_MILLISECONDS = 2_000;
/** Time without requests for commitments: after a failure, and for a member of a version before 0.3.0, which has no such route. */
const REST_MILLISECONDS = { failed: 5_000, outdated: 60_000 } as const;

export interface BatchLinkOptions {
  readonly peers: Pick<Peers, "post">;
  /** Of this member, and of the other one. */
  readonly own: number;
  readonly seat: number;
  /** Milliseconds, from any monotonic clock. */
  readonly now: () => number;
}

/** The share, or the code with which the member has refused the order. */
export type Outcome = Uint8Array | string;

interface Waiting {
  readonly order: BatchOrder;
  readonly resolve: (outcome: Outcome) => void;
  readonly reject: (error: unknown) => void;
}

export class BatchLink {
  readonly #options: BatchLinkOptions;
  /** The oldest first. */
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

  /** Removes a commitment, for one order. */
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
  drop(milliseconds: number = REST_MILLISECONDS.failed): void {
    this.#stock = [];
    this.#restsUntil = this.#options.now() + milliseconds;
  }

  /** @throws SwarmkeepError if the member has not answered this batch or the one before; it may have signed */
  ask(order: BatchOrder): Promise<Outcome> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ order, resolve, reject });
      void this.#sendAll();
    });
  }

  async #sendAll(): Promise<void> {
    if (this.#isSending) return;
    this.#isSending = true;
    do {
      // Orders of the same turn of the event loop go together.
      await new Promise(setImmediate);
      const batch = this.#waiting.splice(0, MAXIMUM_BATCH);
      try {
        await this.#send(batch);
      } catch (error) {
        const isOutdated = error instanceof SwarmkeepError && error.code === "not-found";
        this.drop(REST_MILLISECONDS[isOutdated ? "outdated" : "failed"]);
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
      throw new SwarmkeepError(`the response of seat ${seat} does not fit its batch of ${batch.length} orders`, {
        kind: "network",
        code: "bad-answer",
        advice: "Report it: the program of an honest validator does not do this.",
        details: { seat },
      });
    }
    // The member has restarted, and has lost the other nonces too.
    if (outcomes.includes("session-unknown")) this.#stock = [];
    this.#presentUntil = now() + PRESENT_MILLISECONDS;
    this.#stock.push(...next.map((commitment) => ({ commitment, until: now() + COMMITMENT_MILLISECONDS })));
    for (const [i, { resolve }] of batch.entries()) resolve(outcomes[i] as Outcome);
  }
}
