/**
 * Ed25519 signatures of a busy member in one round, with commitments that the others gave before (RFC 9591, section 5,
 * permits that). It makes one attempt: after a refusal or a failure, the two rounds of `frost-session.ts` sign the same message.
 */
import { CryptoError } from "../../../base/crypto/errors.js";
import { type NonceCommitment, checkCommitment } from "../../../base/crypto/frost.js";
import type { CommitmentAnswer } from "../../core/api.js";
import { type BatchTopicRequest, PARTIAL_BYTES, SHARE_BYTES } from "../../core/frost-batch.js";
import { BatchLink, PRESENT_MILLISECONDS } from "./batch-link.js";
import type { Combining } from "./frost-session.js";
import type { SignerScheduler } from "./signer-scheduler.js";
import type { PartialSignature } from "../../../base/crypto/threshold-bls.js";

export interface OneRoundOptions extends Combining {
  readonly scheduler: SignerScheduler;
  /** Milliseconds, from any monotonic clock. */
  readonly now?: () => number;
}

export interface OneRoundResult {
  /** The verified signature, 64 bytes; undefined if a member has not sent a valid share. */
  readonly signature: Uint8Array | undefined;
  /**
   * Number of other members that have sent a signature share, and so have recorded on disk that they signed the
   * message.
   */
  readonly shares: number;
  /** The partial BLS signatures that came with the shares; not verified. */
  readonly partials: readonly PartialSignature[];
}

type Order = Omit<BatchTopicRequest, "signing">;

export class OneRound {
  readonly #options: OneRoundOptions;
  readonly #now: () => number;
  readonly #links: ReadonlyMap<number, BatchLink>;
  /** Time of the previous signing request. */
  #last = -Infinity;

  constructor(options: OneRoundOptions) {
    const { peers, signer, now = () => performance.now() } = options;
    [this.#options, this.#now] = [options, now];
    this.#links = new Map(peers.seats.map((seat) => [seat, new BatchLink({ peers, own: signer.seat, seat, now })]));
  }

  /**
   * Makes one attempt to collect the signature.
   * @param message the bytes that this member has built from the signing request
   * @throws errors of `Signer.signLast`
   */
  async sign(message: Uint8Array, order: Order): Promise<OneRoundResult> {
    const given = this.#commitments();
    const shares = new Map<number, Uint8Array>();
    const partials: PartialSignature[] = [];
    if (given === undefined) return { signature: undefined, shares: 0, partials };
    const collect = async (own: NonceCommitment) => {
      const commitments = [own, ...given];
      await Promise.all(
        given.map(async ({ seat, session }) => {
          const share = await this.#share(seat, { ...order, signing: { session, commitments } });
          if (share === undefined) return;
          shares.set(seat, share.subarray(0, SHARE_BYTES));
          if (share.length === SHARE_BYTES + PARTIAL_BYTES)
            partials.push({ seat, signature: share.subarray(SHARE_BYTES) });
        }),
      );
      if (shares.size === given.length) return { commitments, shares };
      // Honest members refuse to sign if another member's commitment is invalid, so look for that culprit.
      for (const commitment of given) checkCommitment(this.#options.committee.edKey, commitment);
      return undefined;
    };
    const signature = await this.#options.signer.signLast(message, collect).catch((error: unknown) => {
      if (!(error instanceof CryptoError)) throw error;
      for (const seat of error.culprits) this.#leaveOut(seat, error);
      return undefined;
    });
    if (signature !== undefined) for (const { seat } of given) this.#options.scheduler.signed(seat);
    return { signature, shares: shares.size, partials };
  }

  /** Takes one stored commitment from each of the next t - 1 peers; returns undefined if too few peers are ready. */
  #commitments(): CommitmentAnswer[] | undefined {
    const { committee, scheduler } = this.#options;
    const [needed, now] = [committee.edKey.t - 1, this.#now()];
    // Commitments are fetched in advance only under load, since they would otherwise expire unused.
    const isBusy = now - this.#last < PRESENT_MILLISECONDS;
    this.#last = now;
    const ready = new Set<number>();
    for (const [seat, link] of this.#links) {
      if (link.isReady) ready.add(seat);
      else if (isBusy) link.fill();
    }
    if (ready.size < needed) return undefined;
    const seats = scheduler.next(needed).filter((seat) => ready.has(seat));
    return seats.slice(0, needed).map((seat) => this.#link(seat).take());
  }

  /**
   * Requests a peer's share; returns undefined if there is none. A refusal is no fault: the client may have caused it.
   */
  async #share(seat: number, order: BatchTopicRequest): Promise<Uint8Array | undefined> {
    try {
      const outcome = await this.#options.scheduler.timed(seat, this.#link(seat).ask(order));
      return typeof outcome === "string" ? undefined : outcome;
    } catch {
      this.#options.scheduler.failed(seat);
      return undefined;
    }
  }

  #leaveOut(seat: number, error: CryptoError): void {
    this.#options.scheduler.failed(seat);
    this.#links.get(seat)?.drop();
    this.#options.log.warn({ seat, error }, "excluded from the Ed25519 signature");
  }

  #link(seat: number): BatchLink {
    return this.#links.get(seat) as BatchLink;
  }
}
