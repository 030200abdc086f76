/**
 * Sends votes to other members. Votes that are ready together, such as those on a head, its checkpoint and the
 * committee list, share one request: requests take most of the processor time of an idle member.
 */
import { Batcher } from "../../../base/runtime/batcher.js";
import { PATH } from "../../core/api.js";
import {
  MAXIMUM_VOTES,
  type Vote,
  type VoteReceipt,
  decodeVoteReceipts,
  encodeVotes,
} from "../../core/member-messages.js";
import type { Peers } from "../network/peers.js";

export class VoteOutbox {
  readonly #peers: Pick<Peers, "post">;
  /** The votes that wait to be sent, by abort signal and seat. */
  readonly #batchers = new WeakMap<AbortSignal, Map<number, Batcher<Vote, VoteReceipt>>>();

  constructor(peers: Pick<Peers, "post">) {
    this.#peers = peers;
  }

  /**
   * Sends a vote, and returns the member's receipt: false if it refused the vote or did not respond.
   * @param signal votes share a request only if they have the same signal
   */
  send(seat: number, vote: Vote, signal: AbortSignal): Promise<VoteReceipt> {
    const bySeat = this.#batchers.get(signal) ?? new Map<number, Batcher<Vote, VoteReceipt>>();
    const send = (votes: readonly Vote[]): Promise<readonly VoteReceipt[]> => this.#post(seat, votes, signal);
    const batcher = bySeat.get(seat) ?? new Batcher({ maximumItems: MAXIMUM_VOTES, send });
    this.#batchers.set(signal, bySeat.set(seat, batcher));
    return batcher.add(vote);
  }

  async #post(seat: number, votes: readonly Vote[], signal: AbortSignal): Promise<readonly VoteReceipt[]> {
    try {
      return decodeVoteReceipts(await this.#peers.post(seat, PATH.votes, encodeVotes(votes), signal), votes.length);
    } catch {
      return votes.map(() => false);
    }
  }
}
