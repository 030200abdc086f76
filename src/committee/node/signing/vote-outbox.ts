/**
 * Sends votes to other members. Votes that are ready together, such as those on a head, its checkpoint and the
 * committee list, share one request: requests take most of the processor time of an idle member.
 */
import { setImmediate as nextTurn } from "node:timers/promises";

import { PATH } from "../../core/api.js";
import {
  MAXIMUM_VOTES,
  type Vote,
  type VoteReceipt,
  decodeVoteAnswer,
  decodeVoteReceipts,
  encodeVote,
  encodeVotes,
} from "../../core/member-messages.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import type { Peers } from "../network/peers.js";

interface Parcel {
  readonly seat: number;
  readonly signal: AbortSignal;
  readonly votes: Vote[];
  readonly receipts: Promise<readonly VoteReceipt[]>;
}

export class VoteOutbox {
  readonly #peers: Pick<Peers, "post">;
  /** Parcels that are sent in the next turn of the event loop. */
  readonly #open = new Set<Parcel>();
  /** Seats whose program accepts only single votes. */
  readonly #older = new Set<number>();

  constructor(peers: Pick<Peers, "post">) {
    this.#peers = peers;
  }

  /** Returns false also if the member does not respond. @param signal only votes with the same one share a request */
  async send(seat: number, vote: Vote, signal: AbortSignal): Promise<VoteReceipt> {
    const fits = (one: Parcel): boolean =>
      one.seat === seat && one.signal === signal && one.votes.length < MAXIMUM_VOTES;
    const parcel = [...this.#open].find(fits) ?? this.#begin(seat, signal);
    const position = parcel.votes.push(vote) - 1;
    return (await parcel.receipts)[position] as VoteReceipt;
  }

  #begin(seat: number, signal: AbortSignal): Parcel {
    const receipts = nextTurn().then(() => {
      this.#open.delete(parcel);
      return this.#post(parcel);
    });
    const parcel: Parcel = { seat, signal, votes: [], receipts };
    this.#open.add(parcel);
    return parcel;
  }

  async #post({ seat, signal, votes }: Parcel): Promise<readonly VoteReceipt[]> {
    if (votes.length > 1 && !this.#older.has(seat)) {
      try {
        return decodeVoteReceipts(await this.#peers.post(seat, PATH.votes, encodeVotes(votes), signal), votes.length);
      } catch (error) {
        if (!(error instanceof SwarmkeepError) || error.code !== "not-found") return votes.map(() => false);
        this.#older.add(seat);
      }
    }
    return Promise.all(votes.map((vote) => this.#postSingle(seat, vote, signal)));
  }

  async #postSingle(seat: number, vote: Vote, signal: AbortSignal): Promise<VoteReceipt> {
    try {
      return decodeVoteAnswer(await this.#peers.post(seat, PATH.vote, encodeVote(vote), signal)) ?? true;
    } catch {
      return false;
    }
  }
}
