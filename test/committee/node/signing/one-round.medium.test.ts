/** Signatures in one round, among four members in one process. */
import { setImmediate as nextTurn } from "node:timers/promises";

import { ed25519 } from "@noble/curves/ed25519.js";
import { expect } from "chai";

import { refused } from "../../../../src/base/statements/errors.js";
import { PATH } from "../../../../src/committee/core/api.js";
import { decodeBatchAnswer, decodeFrostBatch, encodeBatchAnswer } from "../../../../src/committee/core/frost-batch.js";
import { FROST_KIND } from "../../../../src/committee/core/member-messages.js";
import { answerBatch, signByCommittee } from "../../../../src/committee/node/signing/frost-signing.js";
import { ed25519Holder } from "../../../ca/core/fixtures.js";
import { type EstWorld, estWorld } from "../../../est/node/est-world.js";
import { type TestMember, fourMembers, signInOneRound } from "../../../ca/node/four-members.js";
import { codeOf } from "../../../errors.js";

describe("a busy member's signatures", () => {
  let world: EstWorld;
  let members: TestMember[];
  let [now, count] = [0, 0];
  /** `seat path`, and `seat number` of each stored record. */
  let [calls, claims]: [string[], string[]] = [[], []];
  const member = (seat: number) => members[seat - 1] as TestMember;
  const paths = () => [...new Set(calls.map((call) => call.slice(2)))];

  before(async () => void (world = await estWorld([ed25519Holder("one round")])));
  after(() => world.close());

  async function sign(): Promise<void> {
    const order = { kind: FROST_KIND.est, number: ++count, request: undefined, inTurns: true };
    const signal = new AbortController().signal;
    const { message, signature } = await signByCommittee(member(1), { ...order, inOneRound: true }, signal);
    expect(message).to.deep.equal(Uint8Array.of(0x30, order.number));
    expect(ed25519.verify(signature, message, member(1).committee.edKey.groupKey)).to.equal(true);
  }

  async function becomeBusy(): Promise<void> {
    for (let i = 0; i < 2; i++) await sign();
    await nextTurn();
    await nextTurn();
    [calls, claims] = [[], []];
  }

  /** Changes the responses of a member to batches. */
  function lie(seat: number, change: (answer: ReturnType<typeof decodeBatchAnswer>) => typeof answer): void {
    const { peers } = member(1);
    const { post } = peers;
    peers.post = async (to, path, body) => {
      const answer = await post(to, path, body);
      return to === seat && path === PATH.frostBatch ? encodeBatchAnswer(change(decodeBatchAnswer(answer))) : answer;
    };
  }

  beforeEach(() => {
    [now, count, calls, claims] = [0, 0, [], []];
    members = fourMembers(world);
    signInOneRound(member(1), () => now);
    for (const one of members) {
      const { seat } = one.signer;
      one.onCall = (path) => void calls.push(`${seat} ${path}`);
      one.topics = {
        [FROST_KIND.est]: ({ number }) => ({
          message: Uint8Array.of(0x30, number),
          asker: `device ${number}`,
          claimsLate: true,
          claim: async () => void claims.push(`${seat} ${number}`),
        }),
      };
    }
  });

  it("take one request to each of t - 1 members, in turns, and each signer stores its record", async () => {
    await becomeBusy();
    for (let i = 0; i < 30; i++) await sign();
    expect(paths()).to.deep.equal([PATH.frostBatch]);
    const ofSeat = (list: string[], seat: number) => list.filter((one) => one.startsWith(`${seat} `)).length;
    expect([1, 2, 3, 4].map((seat) => ofSeat(calls, seat))).to.deep.equal([0, 20, 20, 20]);
    expect([1, 2, 3, 4].map((seat) => ofSeat(claims, seat))).to.deep.equal([30, 20, 20, 20]);
  });

  it("share a request if they are made at once, and take two rounds beyond the commitments", async () => {
    await becomeBusy();
    await Promise.all(Array.from({ length: 9 }, () => sign()));
    expect(calls.toSorted()).to.deep.equal([2, 3, 4].map((seat) => `${seat} ${PATH.frostBatch}`));
    await Promise.all(Array.from({ length: 40 }, () => sign()));
    expect(paths()).to.include(PATH.frostCommit);
  });

  it("take two rounds and no commitments if they are seconds apart", async () => {
    for (let i = 0; i < 4; i++, now += 5_000) await sign();
    await nextTurn();
    expect(paths()).to.deep.equal([PATH.frostCommit, PATH.frostSign]);
  });

  it("leave no record at anybody if members have gone since their last response", async () => {
    await becomeBusy();
    now += 5_000;
    member(3).isAway = member(4).isAway = true;
    await sign().then(
      () => expect.fail("signed"),
      () => undefined,
    );
    expect(claims).to.deep.equal([]);
  });

  const word = new Uint8Array(32).fill(7);
  const faults: Record<string, () => void> = {
    "sends an invalid share": () => lie(2, (answer) => ({ ...answer, outcomes: answer.outcomes.map(() => word) })),
    "omits a share": () => lie(2, (answer) => ({ ...answer, outcomes: [] })),
    "has failed": () => void (member(2).isAway = true),
  };
  for (const [fault, begin] of Object.entries(faults)) {
    it(`are made although a member ${fault}, which is then left out`, async () => {
      await becomeBusy();
      begin();
      let begun = 0;
      for (let i = 0; i < 3; i++) {
        calls = [];
        await sign();
        if (paths().includes(PATH.frostBatch) && paths().includes(PATH.frostCommit)) begun++;
      }
      expect(begun).to.equal(1);
      calls = [];
      for (let i = 0; i < 6; i++) await sign();
      expect([...new Set(calls)].sort()).to.deep.equal([3, 4].map((seat) => `${seat} ${PATH.frostBatch}`));
    });
  }

  it("blame the member with an invalid commitment, not those that refuse it", async () => {
    const identity = Uint8Array.of(1, ...new Uint8Array(31));
    lie(2, (answer) => ({ ...answer, next: answer.next.map((one) => ({ ...one, hiding: identity })) }));
    await becomeBusy();
    for (let i = 0; i < 3; i++) await sign();
    calls = [];
    for (let i = 0; i < 6; i++) await sign();
    expect([...new Set(calls)].sort()).to.deep.equal([3, 4].map((seat) => `${seat} ${PATH.frostBatch}`));
  });

  it("go on in one round after a member has restarted, and after one has refused an order", async () => {
    await becomeBusy();
    Object.assign(member(2), { signer: (fourMembers(world)[1] as TestMember).signer });
    const { topics } = member(3);
    member(3).topics = { [FROST_KIND.est]: () => Promise.reject(refused("revoked", "revoked", "None.")) };
    for (let i = 0; i < 3; i++) await sign();
    member(3).topics = topics;
    now += 60_000;
    await becomeBusy();
    for (let i = 0; i < 3; i++) await sign();
    expect(calls.toSorted()).to.deep.equal([2, 2, 3, 3, 4, 4].map((seat) => `${seat} ${PATH.frostBatch}`));
  });

  describe("a commitment for batches", () => {
    const tlsKey = new Uint8Array(91);
    function orderWith(number: number, own = member(2).signer.reserve(1)) {
      const commitments = [own, member(1).signer.reserve(1), member(3).signer.reserve(1)];
      return { kind: FROST_KIND.est, number, request: undefined, signing: { session: own.session, commitments } };
    }
    const outcomes = async (...orders: ReturnType<typeof orderWith>[]) =>
      (await answerBatch(member(2).signer, member(2).topics, { seat: 1, wanted: 0, orders, tlsKey })).outcomes.map(
        (one) => (typeof one === "string" ? one : "share"),
      );

    it("signs once, also within one batch, and not by the route of two rounds", async () => {
      const own = member(2).signer.reserve(1);
      expect(await codeOf(member(2).signer.share(own.session, [own]))).to.equal("session-unknown");
      expect(await outcomes(orderWith(1, own), orderWith(2, own))).to.deep.equal(["share", "session-unknown"]);
      expect(await outcomes(orderWith(3, own))).to.deep.equal(["session-unknown"]);
      expect(claims).to.deep.equal(["2 1"]);
    });

    it("leaves no record with too few other commitments", async () => {
      const order = orderWith(1);
      order.signing.commitments.pop();
      expect([await outcomes(order), claims]).to.deep.equal([["seats"], []]);
    });

    it("gives no share if the record was not stored, or the member has left office meanwhile", async () => {
      const withClaim = (claim: () => Promise<void>) => {
        member(2).topics = { [FROST_KIND.est]: () => ({ message: Uint8Array.of(0x30), claim }) };
        return outcomes(orderWith(1));
      };
      expect(await withClaim(() => Promise.reject(refused("serial-taken", "", "None.")))).to.deep.equal([
        "serial-taken",
      ]);
      // The shares of the fixture are common to all tests.
      const leave = async () =>
        void Object.assign(member(2).signer, {
          expectInOffice: () => {
            throw refused("not-in-office", "", "None.");
          },
        });
      expect(await withClaim(leave)).to.deep.equal(["not-in-office"]);
    });

    it("is one of at most 8 in a response", () => {
      expect(() => decodeFrostBatch(Uint8Array.of(0x83, 1, 9, 0x80))).to.throw(/wanted/);
    });
  });
});
