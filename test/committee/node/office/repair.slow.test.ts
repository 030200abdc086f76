/**
 * Share repair between members: a share is restored if enough members are honest and available, and nothing else is
 * revealed.
 */
import { expect } from "chai";

import { type Group, type GroupPoint, ed, g1 } from "../../../../src/base/crypto/group.js";
import type { PartCommitments } from "../../../../src/base/crypto/repair.js";
import { RemoteError } from "../../../../src/base/net/error-body.js";
import { PATH } from "../../../../src/committee/core/api.js";
import {
  type RepairRequest,
  decodePartCommitments,
  decodeRepairRequest,
  decodeSharePair,
  encodeRepairRequest,
  encodeSharePair,
  encodeSumRequest,
} from "../../../../src/committee/core/repair.js";
import { TokenBuckets } from "../../../../src/base/net/token-buckets.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import { quorumOf } from "../../../../src/base/statements/quorum.js";
import type { Peers } from "../../../../src/committee/node/network/peers.js";
import { REPAIR_RATE, type RepairHelper } from "../../../../src/committee/node/office/repair-helper.js";
import { repairOwnShare } from "../../../../src/committee/node/office/repair.js";
import type { SigningStatus } from "../../../../src/committee/node/signing-status.js";
import { codeOf } from "../../../errors.js";
import { CEREMONY, LATE, clock, world } from "./repair-world.js";

describe("share repair", () => {
  for (const n of [4, 7, 10]) {
    it(`restores the shares of a member of ${n} for both keys, without changing the others`, async () => {
      const { repair, isShare } = world(n);
      expect(isShare(await repair())).to.equal(true);
    });
  }

  it("gives no sum without the helper's own part, if the late member has that erased meanwhile", async () => {
    const { helpers, callerOf, peersOf } = world(4);
    const order: RepairRequest = { ceremony: CEREMONY, late: LATE, helpers: [1, 2, 4], nonce: new Uint8Array(16) };
    const { helper } = helpers.get(1) as { helper: RepairHelper };
    const commitments = [];
    for (const seat of order.helpers)
      commitments.push(
        decodePartCommitments(
          await peersOf(LATE).post(seat, PATH.repairCommit, encodeRepairRequest(order), AbortSignal.timeout(60_000)),
        ),
      );
    // The same total, with zero as the part that helper 1 keeps.
    const moved = <P extends GroupPoint<P>>(group: Group<P>, points: readonly Uint8Array[]): Uint8Array[] => {
      const [own, second, third] = points.map((point) => group.decode(point)) as [P, P, P];
      return [group.zero, own.add(second), third].map((point) => group.encode(point));
    };
    const [first, ...others] = commitments as [PartCommitments, ...PartCommitments[]];
    const altered = [{ g1: moved(g1, first.g1), ed25519: moved(ed, first.ed25519) }, ...others];
    let release!: () => void;
    const erased = new Promise<void>((resolve) => (release = resolve));
    const sum = helper.sum(
      encodeSumRequest({ order, commitments: altered }),
      callerOf(LATE),
      { ...peersOf(1), post: (...request) => erased.then(() => peersOf(1).post(...request)) },
      AbortSignal.timeout(60_000),
    );
    await helper.commit(encodeRepairRequest({ ...order, nonce: new Uint8Array(16).fill(1) }), callerOf(LATE));
    release();
    expect(await codeOf(sum)).to.equal("session-unknown");
  });

  it("splits its contribution once for an order that arrives twice at the same time", async () => {
    const { peersOf } = world(4);
    const order = encodeRepairRequest({
      ceremony: CEREMONY,
      late: LATE,
      helpers: [1, 2, 4],
      nonce: new Uint8Array(16),
    });
    const [first, second] = await Promise.all([1, 1].map((seat) => peersOf(LATE).post(seat, PATH.repairCommit, order)));
    expect(first).to.deep.equal(second);
  });

  it("succeeds without an unavailable member", async () => {
    const { repair, isShare } = world(7, (seat, _path, answer) => {
      if (seat === 5) throw new Error("it is away");
      return answer;
    });
    expect(isShare(await repair())).to.equal(true);
  });

  it("asks helpers only once that claim a rate limit, while there are others", async () => {
    const asked: number[] = [];
    const { repair, isShare } = world(10, (seat, _path, answer) => {
      if (seat < 9) return answer;
      asked.push(seat);
      throw new SwarmkeepError("too many requests", { kind: "network", code: "too-many-requests", advice: "-" });
    });
    expect(isShare(await repair())).to.equal(true);
    expect(asked).to.have.members([...new Set(asked)]);
  });

  it("stays within the honest helpers' rate limit while nine of 31 fail, one in each attempt", async () => {
    const { committee, peersOf } = world(4);
    const order = { ceremony: CEREMONY, late: LATE, helpers: [1, 2, 4], nonce: new Uint8Array(16) };
    const answer = await peersOf(LATE).post(
      1,
      PATH.repairCommit,
      encodeRepairRequest(order),
      new AbortController().signal,
    );
    const [stop, waits] = [new AbortController(), [] as number[]];
    let now = 0;
    const tokens = new TokenBuckets({ ...REPAIR_RATE, now: () => now });
    const post: Peers["post"] = async (seat, _path, body) => {
      if (seat !== decodeRepairRequest(body).helpers[0]) return answer;
      if (waits.push(tokens.take("the late member")) === 10) stop.abort();
      throw new Error("no commitments");
    };
    const seats = Array.from({ length: 31 }, (_, i) => i + 1).filter((seat) => seat !== LATE);
    await repairOwnShare({
      committee: { ...committee, quorum: quorumOf(31) },
      ceremony: CEREMONY,
      seat: LATE,
      peers: { ...peersOf(LATE), seats, post },
      clock: { now: () => now, sleep: async (milliseconds) => void (now += milliseconds) },
      log: silentLogger,
      signal: stop.signal,
    }).catch(() => undefined);
    expect(waits).to.deep.equal(Array(10).fill(0));
  });

  it("succeeds without a dishonest one: about its commitments, its part for another helper, or its sum", async () => {
    for (const path of [PATH.repairCommit, PATH.repairPart, PATH.repairSum]) {
      const { repair, isShare } = world(7, (seat, asked, answer) => {
        if (seat !== 6 || asked !== path) return answer;
        const altered = Uint8Array.from(answer);
        altered[altered.length - 1] = (altered[altered.length - 1] as number) ^ 1;
        if (path === PATH.repairCommit) return altered;
        const { g1: share, ed25519 } = decodeSharePair(answer);
        return encodeSharePair({ g1: ed25519, ed25519: share });
      });
      expect(isShare(await repair()), path).to.equal(true);
    }
  });

  it("succeeds although two of ten refuse their parts and accuse honest ones, or send invalid scalars", async () => {
    // The late member is the third faulty one, and t others have to be honest.
    const liars = [2, 9];
    let asked = 0;
    const { repair, isShare } = world(10, (seat, path, answer) => {
      if (path === PATH.repairSum) asked += 1;
      if (!liars.includes(seat)) return answer;
      if (path === PATH.repairPart) throw new Error("no part");
      if (path !== PATH.repairSum) return answer;
      if (seat === 9) return encodeSharePair({ ...decodeSharePair(answer), ed25519: new Uint8Array(32).fill(0xff) });
      // Accuses the honest member 1 of an invalid part.
      throw new RemoteError("it was refused", {
        status: 403,
        kind: "refused",
        code: "crypto-proof",
        advice: "-",
        details: { culprits: "1" },
      });
    });
    expect(isShare(await repair())).to.equal(true);
    expect(asked, "sums").to.be.at.most(7 * 12);
  });

  it("never combines shares of two committees: parts are deleted with the term, and orders of another one are refused", async () => {
    const { helpers, callerOf } = world(7);
    const { helper, signingStatus } = helpers.get(1) as { helper: RepairHelper; signingStatus: SigningStatus };
    const order = encodeRepairRequest({
      ceremony: CEREMONY,
      late: LATE,
      helpers: [1, 2, 4, 5, 6],
      nonce: new Uint8Array(16),
    });
    await helper.commit(order, callerOf(LATE));
    helper.part(order, callerOf(2));
    // The ledger has another committee in office, which this member has not processed yet.
    const { office } = signingStatus;
    Object.assign(signingStatus, { office: { ceremony: BigInt(CEREMONY) } });
    expect(await codeOf(() => helper.part(order, callerOf(2)))).to.equal("wrong-ceremony");
    Object.assign(signingStatus, {
      office,
      signer: (helpers.get(2) as { signingStatus: SigningStatus }).signingStatus.signer,
    });
    expect(await codeOf(() => helper.part(order, callerOf(2))), "with another share").to.equal("session-unknown");
  });

  it("is only for the seat's holder, in the committee in office, with as many helpers as are needed for a signature", async () => {
    const { helpers, callerOf } = world(7);
    const { helper, signingStatus } = helpers.get(1) as { helper: RepairHelper; signingStatus: SigningStatus };
    const order: RepairRequest = {
      ceremony: CEREMONY,
      late: LATE,
      helpers: [1, 2, 4, 5, 6],
      nonce: new Uint8Array(16),
    };
    const ask = (change: Partial<RepairRequest>, seat = LATE): Promise<string> =>
      codeOf(() => helper.commit(encodeRepairRequest({ ...order, ...change }), callerOf(seat)));
    expect(await ask({}, 7)).to.equal("not-a-member");
    expect(await codeOf(() => helper.commit(encodeRepairRequest(order), { kind: "anyone" }))).to.equal(
      "not-a-validator",
    );
    expect(await ask({ ceremony: 8 })).to.equal("wrong-ceremony");
    for (const seats of [
      [1, 2, 4, 5],
      [1, 2, 4, 5, 6, 7],
      [1, 1, 4, 5, 6],
      [2, 1, 4, 5, 6],
      [1, 2, 3, 4, 5],
      [2, 4, 5, 6, 7],
      [1, 2, 4, 5, 9],
    ]) {
      expect(await ask({ helpers: seats }), seats.join()).to.equal("bad-request");
    }
    expect(await ask({})).to.equal("done");
    signingStatus.doubts = () => "another process signs";
    expect(await ask({})).to.equal("place-in-doubt");
  });

  it("sends a part only to its helper, and adds up only parts of one order", async () => {
    const { helpers, callerOf, peersOf } = world(7);
    const { helper } = helpers.get(1) as { helper: RepairHelper };
    const order: RepairRequest = {
      ceremony: CEREMONY,
      late: LATE,
      helpers: [1, 2, 4, 5, 6],
      nonce: new Uint8Array(16),
    };
    const asked = encodeRepairRequest(order);
    expect(await codeOf(() => helper.part(asked, callerOf(2))), "before it is begun").to.equal("session-unknown");
    await helper.commit(asked, callerOf(LATE));
    expect(await codeOf(() => helper.part(asked, callerOf(LATE))), "for the late member").to.equal("not-a-member");
    expect(await codeOf(() => helper.part(asked, callerOf(7))), "for who does not help").to.equal("not-a-member");
    const [second, fourth] = [helper.part(asked, callerOf(2)), helper.part(asked, callerOf(4))];
    expect(second).not.to.deep.equal(fourth);
    const other = encodeRepairRequest({ ...order, helpers: [1, 2, 4, 5, 7] });
    expect(await codeOf(() => helper.part(other, callerOf(2))), "of another order").to.equal("session-unknown");

    // Another order replaces the first and removes its parts; so does expiry.
    const sum = encodeSumRequest({ order, commitments: [{ g1: [new Uint8Array(48)], ed25519: [new Uint8Array(32)] }] });
    await helper.commit(encodeRepairRequest({ ...order, nonce: new Uint8Array(16).fill(1) }), callerOf(LATE));
    const { signal } = new AbortController();
    expect(await codeOf(() => helper.sum(sum, callerOf(LATE), peersOf(1), signal))).to.equal("session-unknown");
    await helper.commit(asked, callerOf(LATE));
    await clock.advance(61_000);
    expect(await codeOf(() => helper.part(asked, callerOf(2)))).to.equal("session-unknown");
  });

  it("returns eight sums at once, and then one in two seconds, however often it is requested", async () => {
    const { helpers, callerOf } = world(4);
    const { helper } = helpers.get(1) as { helper: RepairHelper };
    const order = { ceremony: CEREMONY, late: LATE, helpers: [1, 2, 4], nonce: new Uint8Array(16) };
    await helper.commit(encodeRepairRequest(order), callerOf(LATE));
    const commitments = [{ g1: [new Uint8Array(48)], ed25519: [new Uint8Array(32)] }];
    const codes = [];
    for (let i = 0; i < 10; i++) {
      const body = encodeSumRequest({ order, commitments });
      const peers = {} as Peers;
      codes.push(await codeOf(() => helper.sum(body, callerOf(LATE), peers, new AbortController().signal)));
    }
    expect(codes.filter((code) => code === "too-many-requests")).to.have.length(2);
    expect(codes.slice(-2)).to.deep.equal(["too-many-requests", "too-many-requests"]);
  });

  it("can be started eight times at once, and then once in two seconds", async () => {
    const { helpers, callerOf } = world(4);
    const { helper } = helpers.get(1) as { helper: RepairHelper };
    const codes = [];
    for (let i = 0; i < 10; i++) {
      const nonce = new Uint8Array(16).fill(i);
      const order = encodeRepairRequest({ ceremony: CEREMONY, late: LATE, helpers: [1, 2, 4], nonce });
      codes.push(await codeOf(() => helper.commit(order, callerOf(LATE))));
    }
    expect(codes).to.deep.equal([...Array.from({ length: 8 }, () => "done"), "too-many-requests", "too-many-requests"]);
  });
});
