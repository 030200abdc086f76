/**
 * Ed25519 signatures of a busy member in one round, with commitments that the others gave before (RFC 9591, section 5,
 * permits that). It makes one attempt: after a refusal or a failure, the two rounds of `frost-session.ts` sign the same message.
 */
import { CryptoError } from "../../../base/crypto/errors.js";
import { type NonceCommitment, checkCommitment } from "../../../base/crypto/frost.js";
import type { CommitmentAnswer } from "../../core/api.js";
import type { BatchOrder } from "../../core/frost-batch.js";
import { BatchLink, PRESENT_MILLISECONDS } from "./batch-link.js";
import type { Combining } from "./frost-session.js";
import type { Rota } from "./rota.js";

export interface OneRoundOptions extends Combining {
  readonly rota: Rota;
  /** Milliseconds, from any monotonic clock. */
  readonly now?: () => number;
}

export interface OneRoundResult {
  /** Verified, 64 bytes; undefined if a member has not sent a valid share. */
  readonly signature: Uint8Array | undefined;
  /** Number of other members that have sent a share, and so have stored their record. */
  readonly shares: number;
}

type Order = Omit<BatchOrder, "signing">;

export class OneRound {
  readonly #options: OneRoundOptions;
  readonly #now: () => number;
  readonly #links: ReadonlyMap<number, BatchLink>;
  /** Time of the last order. */
  #last = -Infinity;

  constructor(options: OneRoundOptions) {
    const { peers, signer, now = () => performance.now() } = options;
    [this.#options, this.#now] = [options, now];
    this.#links = new Map(peers.seats.map((seat) => [seat, new BatchLink({ peers, own: signer.seat, seat, now })]));
  }

  /** @param message as this member has built it from the order @throws errors of `Signer.signLast` */
  async sign(message: Uint8Array, order: Order): Promise<OneRoundResult> {
    const given = this.#commitments();
    const shares = new Map<number, Uint8Array>();
    if (given === undefined) return { signature: undefined, shares: 0 };
    const collect = async (own: NonceCommitment) => {
      const commitments = [own, ...given];
      await Promise.all(
        given.map(async ({ seat, session }) => {
          const share = await this.#share(seat, { ...order, signing: { session, commitments } });
          if (share !== undefined) shares.set(seat, share);
        }),
      );
      if (shares.size === given.length) return { commitments, shares };
      // With an invalid commitment, it is the honest members that send no share.
      for (const commitment of given) checkCommitment(this.#options.committee.edKey, commitment);
      return undefined;
    };
    const signature = await this.#options.signer.signLast(message, collect).catch((error: unknown) => {
      if (!(error instanceof CryptoError)) throw error;
      for (const seat of error.culprits) this.#leaveOut(seat, error);
      return undefined;
    });
    if (signature !== undefined) for (const { seat } of given) this.#options.rota.signed(seat);
    return { signature, shares: shares.size };
  }

  /** Takes a commitment of each of t - 1 members, by the rota; undefined if there are too few. */
  #commitments(): CommitmentAnswer[] | undefined {
    const { committee, rota } = this.#options;
    const [needed, now] = [committee.edKey.t - 1, this.#now()];
    // A member with few certificates would only let the commitments expire.
    const isBusy = now - this.#last < PRESENT_MILLISECONDS;
    this.#last = now;
    const ready = new Set<number>();
    for (const [seat, link] of this.#links) {
      if (link.isReady) ready.add(seat);
      else if (isBusy) link.fill();
    }
    if (ready.size < needed) return undefined;
    const seats = rota.next(needed).filter((seat) => ready.has(seat));
    return seats.slice(0, needed).map((seat) => this.#link(seat).take());
  }

  /** Returns undefined after a failure, or a refusal, which the client may have caused. */
  async #share(seat: number, order: BatchOrder): Promise<Uint8Array | undefined> {
    try {
      const outcome = await this.#options.rota.timed(seat, this.#link(seat).ask(order));
      return typeof outcome === "string" ? undefined : outcome;
    } catch {
      this.#options.rota.failed(seat);
      return undefined;
    }
  }

  #leaveOut(seat: number, error: CryptoError): void {
    this.#options.rota.failed(seat);
    this.#links.get(seat)?.drop();
    this.#options.log.warn({ seat, error }, "excluded from the Ed25519 signature");
  }

  #link(seat: number): BatchLink {
    return this.#links.get(seat) as BatchLink;
  }
}
