/** Votes from the outbox of one member to the routes of another. */
import { expect } from "chai";

import { encodeCbor } from "../../../../src/base/encoding/cbor.js";
import type { Exchange } from "../../../../src/base/net/server.js";
import { PATH } from "../../../../src/committee/core/api.js";
import {
  VOTE_KIND,
  type Vote,
  encodeVoteReceipts,
  encodeVotes,
} from "../../../../src/committee/core/member-messages.js";
import { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import type { Caller } from "../../../../src/committee/node/network/caller.js";
import { VoteOutbox } from "../../../../src/committee/node/signing/vote-outbox.js";
import { voteRoutes } from "../../../../src/committee/node/signing/vote-routes.js";
import { codeOf } from "../../../errors.js";

const SIGNATURE = new Uint8Array(96).fill(7);
const MEMBER: Caller = { kind: "validator", account: "0xa", tlsKey: new Uint8Array(91), by: "certificate" };
const { signal } = new AbortController();
const refusal = (code: string) =>
  new SwarmkeepError(code, { kind: "refused", code, advice: "Send the vote again later." });

const vote = (kind: Vote["kind"], number = 9): Vote => ({
  kind,
  number,
  seat: 1,
  partial: new Uint8Array(96),
  evidence: new Uint8Array(64),
});
const OF_A_TICK = [vote(VOTE_KIND.head), vote(VOTE_KIND.checkpoint), vote(VOTE_KIND.committeeList)];

/** A member that has the signature of heads, does not know checkpoints, and counts all other votes. */
function member(paths: readonly string[] = [PATH.vote, PATH.votes]) {
  const voting = {
    receive({ kind }: Vote, from: string) {
      expect(from).to.equal("0xa");
      if (kind === VOTE_KIND.checkpoint) throw refusal("statement-unknown");
      return kind === VOTE_KIND.head ? SIGNATURE : undefined;
    },
  };
  const routes = voteRoutes({ office: () => ({ voting }), activating: () => undefined });
  const requests: string[] = [];
  const handle = async (path: string, body: Uint8Array, caller: Caller = MEMBER): Promise<Uint8Array> => {
    const route = routes.find((one) => one.path === path && paths.includes(path));
    if (route === undefined) throw refusal("not-found");
    return (await route.handle({ body } as Exchange, caller)).body;
  };
  const outbox = new VoteOutbox({
    post(seat, path, body) {
      requests.push(`${seat} ${path}`);
      return handle(path, body);
    },
  });
  const send = (votes: readonly Vote[], seat = 2) => Promise.all(votes.map((one) => outbox.send(seat, one, signal)));
  return { outbox, send, handle, requests };
}

describe("votes between members", () => {
  it("batches the votes for each member into one request, with a receipt for each", async () => {
    const { send, requests } = member();
    for (const receipts of await Promise.all([send(OF_A_TICK, 2), send(OF_A_TICK, 3)])) {
      expect(receipts).to.deep.equal([SIGNATURE, false, true]);
    }
    expect(requests).to.deep.equal(["2 /v1/votes", "3 /v1/votes"]);
  });

  it("counts no vote as delivered to a member that answers 404, and tries no other route", async () => {
    const { send, requests } = member([PATH.vote]);
    expect(await send(OF_A_TICK)).to.deep.equal([false, false, false]);
    expect(requests).to.deep.equal(["2 /v1/votes"]);
  });

  it("takes a single vote as a member of Swarmkeep 0.7.0 sends it", async () => {
    const { handle } = member();
    const single = (kind: Vote["kind"]): Promise<Uint8Array> => {
      const { number, seat, partial, evidence } = vote(kind);
      return handle(PATH.vote, encodeCbor([kind, number, seat, partial, evidence]));
    };
    expect(await single(VOTE_KIND.head)).to.deep.equal(encodeCbor(SIGNATURE));
    expect(await single(VOTE_KIND.beacon)).to.deep.equal(encodeCbor(null));
    expect(await codeOf(single(VOTE_KIND.checkpoint))).to.equal("statement-unknown");
  });

  it("splits a batch of votes that is too large or has different abort signals", async () => {
    const { outbox, send, requests } = member();
    const seven = Array.from({ length: 7 }, (_, i) => vote(VOTE_KIND.beacon, i));
    const apart = outbox.send(2, vote(VOTE_KIND.activation), new AbortController().signal);
    expect(await send(seven)).to.deep.equal(Array<boolean>(7).fill(true));
    expect(await apart, "no activation is running").to.equal(false);
    expect(requests).to.deep.equal(Array<string>(3).fill("2 /v1/votes"));
  });

  it("treats votes as undelivered if the member fails or returns too few receipts", async () => {
    for (const post of [() => Promise.reject(refusal("timeout")), async () => encodeVoteReceipts([true, true])]) {
      const outbox = new VoteOutbox({ post });
      expect(await Promise.all(OF_A_TICK.map((one) => outbox.send(2, one, signal)))).to.deep.equal([
        false,
        false,
        false,
      ]);
    }
  });

  it("refuses a batch of votes that is empty, too large or not from a validator", async () => {
    const { handle } = member();
    expect(await codeOf(handle(PATH.votes, encodeVotes(OF_A_TICK), { kind: "anyone" }))).to.equal("not-a-validator");
    for (const count of [0, 7]) {
      const body = encodeVotes(Array<Vote>(count).fill(vote(VOTE_KIND.head)));
      expect(await codeOf(handle(PATH.votes, body))).to.equal("malformed");
    }
  });
});
