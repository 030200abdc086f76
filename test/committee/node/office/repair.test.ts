/**
 * Share repair between members: a share is restored if enough members are honest and available, and nothing else is
 * revealed.
 */
import { expect } from "chai";

import type { VerificationKey } from "../../../../src/base/crypto/outcome.js";
import { equalBytes } from "../../../../src/base/crypto/bytes.js";
import { type Group, type GroupPoint, commit, decodeScalar, ed, g1 } from "../../../../src/base/crypto/group.js";
import type { PartCommitments } from "../../../../src/base/crypto/repair.js";
import { blstBls } from "../../../../src/base/runtime/blst.js";
import { CryptoError } from "../../../../src/base/crypto/errors.js";
import { Projection } from "../../../../src/ledger/projection.js";
import { type HttpError, RemoteError } from "../../../../src/base/net/error-body.js";
import { generateTlsKey, tlsIdentity } from "../../../../src/base/net/tls-identity.js";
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
import { FakeClock } from "../../../../src/base/runtime/clock.js";
import { silentLogger } from "../../../../src/base/runtime/log.js";
import { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import { quorumOf } from "../../../../src/base/statements/quorum.js";
import type { Caller } from "../../../../src/committee/node/network/caller.js";
import type { Committee } from "../../../../src/committee/node/office/committee.js";
import type { Peers } from "../../../../src/committee/node/network/peers.js";
import { REPAIR_RATE, RepairHelper } from "../../../../src/committee/node/office/repair-helper.js";
import { repairOwnShare } from "../../../../src/committee/node/office/repair.js";
import { Signer } from "../../../../src/committee/node/signing/signer.js";
import { SigningStatus } from "../../../../src/committee/node/signing-status.js";
import { sharedKeys } from "../../../custody/core/shared-key-fixture.js";
import { address } from "../addresses.js";
import { codeOf } from "../../../errors.js";

const CEREMONY = 9;
const LATE = 3;

type Change = (seat: number, path: string, answer: Uint8Array) => Uint8Array;

describe("share repair", () => {
  const clock = new FakeClock();
  let identity: Awaited<ReturnType<typeof tlsIdentity>>;
  before(async () => {
    identity = await tlsIdentity(await generateTlsKey());
  });

  /** A committee of `n`, in which `change` may modify or refuse a helper's response. */
  function world(n: number, change: Change = (_seat, _path, answer) => answer) {
    const keys = sharedKeys(n, `repair of ${n}`);
    const seats = Array.from({ length: n }, (_, i) => i + 1);
    const verificationKeys = seats.map((seat) => ({
      seat,
      g1: keys.bls.verificationKeys.get(seat) as Uint8Array,
      ed25519: keys.ed25519.verificationKeys.get(seat) as Uint8Array,
    })) satisfies VerificationKey[];
    const accounts = new Map(seats.map((seat) => [seat, address(200 + seat)]));
    const committee = {
      generation: 1,
      epoch: 2,
      quorum: quorumOf(n),
      keys: { bls: keys.bls.groupKey, ed25519: keys.ed25519.groupKey, verificationKeys },
      accounts,
    } as unknown as Committee;
    const callerOf = (seat: number): Caller => ({
      kind: "validator",
      account: accounts.get(seat) as string,
      tlsKey: identity.spki,
      by: "identity-key",
    });
    const helpers = new Map(
      seats.map((seat) => {
        const projection = new Projection();
        const office = { ceremony: BigInt(CEREMONY) };
        Object.defineProperty(projection, "office", { value: office });
        const signingStatus = new SigningStatus(projection);
        const signer = new Signer({
          seat,
          shares: {
            g1: (keys.blsShares.get(seat) as Uint8Array).slice(),
            ed25519: (keys.edShares.get(seat) as Uint8Array).slice(),
          },
          edKey: keys.ed25519,
          registrySeparator: new Uint8Array(32),
          identity,
          bls: blstBls,
          nowMilliseconds: () => 0,
          assertCanSign: () => signingStatus.assertActiveInstance(),
        });
        Object.assign(signingStatus, {
          committee,
          office,
          signer,
          finalised: { number: 1, timestamp: 1 },
          silence: undefined,
          doubts: () => undefined,
        });
        return [seat, { signingStatus, helper: new RepairHelper(signingStatus, clock) }] as const;
      }),
    );
    /** Transmits an error as in HTTP, which keeps only its message. */
    const remote = (error: unknown): Error => {
      if (error instanceof RemoteError) return error;
      const culprits = error instanceof CryptoError ? error.culprits.join(", ") : "";
      const code = error instanceof SwarmkeepError ? error.code : "internal";
      return new RemoteError("it was refused", {
        status: 403,
        kind: "refused",
        code,
        advice: "-",
        details: { culprits },
      } as ConstructorParameters<typeof HttpError>[1]);
    };
    const peersOf = (own: number): Peers => ({
      seats: seats.filter((seat) => seat !== own),
      async post(seat, path, body) {
        const { helper } = helpers.get(seat) as { helper: RepairHelper };
        try {
          const answer =
            path === PATH.repairCommit
              ? helper.commit(body, callerOf(own))
              : path === PATH.repairPart
                ? helper.part(body, callerOf(own))
                : await helper.sum(body, callerOf(own), peersOf(seat), new AbortController().signal);
          return change(seat, path, answer);
        } catch (error) {
          throw remote(error);
        }
      },
      get: () => Promise.reject(new Error("nothing is got")),
      close: () => undefined,
    });
    const repair = () =>
      repairOwnShare({
        committee,
        ceremony: CEREMONY,
        seat: LATE,
        peers: peersOf(LATE),
        clock: { now: () => clock.now(), sleep: () => new Promise((resolve) => setImmediate(resolve)) },
        log: silentLogger,
        signal: AbortSignal.timeout(300_000),
      });
    const isShare = ({ g1: share, ed25519 }: { g1: Uint8Array; ed25519: Uint8Array }): boolean =>
      equalBytes(share, keys.blsShares.get(LATE) as Uint8Array) &&
      equalBytes(ed25519, keys.edShares.get(LATE) as Uint8Array) &&
      equalBytes(commit(g1, decodeScalar(g1, share)).toBytes(), (verificationKeys[LATE - 1] as VerificationKey).g1) &&
      equalBytes(
        commit(ed, decodeScalar(ed, ed25519)).toBytes(),
        (verificationKeys[LATE - 1] as VerificationKey).ed25519,
      );
    return { committee, helpers, callerOf, peersOf, repair, isShare };
  }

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
    const sum = helper.sum(
      encodeSumRequest({ order, commitments: altered }),
      callerOf(LATE),
      peersOf(1),
      AbortSignal.timeout(60_000),
    );
    helper.commit(encodeRepairRequest({ ...order, nonce: new Uint8Array(16).fill(1) }), callerOf(LATE));
    expect(await codeOf(sum)).to.equal("session-unknown");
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
    helper.commit(order, callerOf(LATE));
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
    helper.commit(asked, callerOf(LATE));
    expect(await codeOf(() => helper.part(asked, callerOf(LATE))), "for the late member").to.equal("not-a-member");
    expect(await codeOf(() => helper.part(asked, callerOf(7))), "for who does not help").to.equal("not-a-member");
    const [second, fourth] = [helper.part(asked, callerOf(2)), helper.part(asked, callerOf(4))];
    expect(second).not.to.deep.equal(fourth);
    const other = encodeRepairRequest({ ...order, helpers: [1, 2, 4, 5, 7] });
    expect(await codeOf(() => helper.part(other, callerOf(2))), "of another order").to.equal("session-unknown");

    // Another order replaces the first and removes its parts; so does expiry.
    const sum = encodeSumRequest({ order, commitments: [{ g1: [new Uint8Array(48)], ed25519: [new Uint8Array(32)] }] });
    helper.commit(encodeRepairRequest({ ...order, nonce: new Uint8Array(16).fill(1) }), callerOf(LATE));
    const { signal } = new AbortController();
    expect(await codeOf(() => helper.sum(sum, callerOf(LATE), peersOf(1), signal))).to.equal("session-unknown");
    helper.commit(asked, callerOf(LATE));
    await clock.advance(61_000);
    expect(await codeOf(() => helper.part(asked, callerOf(2)))).to.equal("session-unknown");
  });

  it("returns eight sums at once, and then one in two seconds, however often it is requested", async () => {
    const { helpers, callerOf } = world(4);
    const { helper } = helpers.get(1) as { helper: RepairHelper };
    const order = { ceremony: CEREMONY, late: LATE, helpers: [1, 2, 4], nonce: new Uint8Array(16) };
    helper.commit(encodeRepairRequest(order), callerOf(LATE));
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
