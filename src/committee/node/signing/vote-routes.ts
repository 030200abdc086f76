/** The paths on which a member receives the votes of others (docs/protocol/http.md, section 1). */
import { PATH } from "../../core/api.js";
import {
  VOTE_KIND,
  type Vote,
  type VoteReceipt,
  decodeVote,
  decodeVotes,
  encodeVoteAnswer,
  encodeVoteReceipts,
} from "../../core/member-messages.js";
import { SwarmkeepError } from "../../../base/statements/errors.js";
import { type CalledRoute, expectValidator } from "../network/caller.js";
import type { Voting } from "./voting.js";

export interface VoteRouteOptions {
  /**
   * Returns the current committee's vote collector.
   * @throws SwarmkeepError while this validator is not in office
   */
  readonly office: () => { readonly voting: Pick<Voting, "receive"> };
  /** Votes on a running activation. */
  readonly activating: () => Pick<Voting, "receive"> | undefined;
}

export function voteRoutes({ office, activating }: VoteRouteOptions): CalledRoute[] {
  function receive(vote: Vote, from: string): Uint8Array | undefined {
    const voting = vote.kind === VOTE_KIND.activation ? activating() : office().voting;
    if (voting !== undefined) return voting.receive(vote, from);
    throw new SwarmkeepError("this member has no running activation", {
      kind: "refused",
      code: "statement-unknown",
      advice: "Send the vote again when this member has read further blocks.",
    });
  }

  /** Turns a refusal into the receipt `false`, so that the other votes of the same request are still counted. */
  function receiptOf(vote: Vote, from: string): VoteReceipt {
    try {
      return receive(vote, from) ?? true;
    } catch (error) {
      if (error instanceof SwarmkeepError) return false;
      throw error;
    }
  }

  return [
    {
      method: "POST",
      path: PATH.vote,
      handle: ({ body }, caller) => {
        const { account } = expectValidator(caller);
        return { body: encodeVoteAnswer(receive(decodeVote(body), account)) };
      },
    },
    {
      method: "POST",
      path: PATH.votes,
      handle: ({ body }, caller) => {
        const { account } = expectValidator(caller);
        return { body: encodeVoteReceipts(decodeVotes(body).map((vote) => receiptOf(vote, account))) };
      },
    },
  ];
}
