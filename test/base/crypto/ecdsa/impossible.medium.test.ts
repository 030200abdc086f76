/** Honest members before a dishonest owner or proposer, which may also control one member or steal a long-lived key. */
import { expect } from "chai";

import { concatBytes } from "../../../../src/base/crypto/bytes.js";
import { CURVES, type Point, scalarBytes } from "../../../../src/base/crypto/ecdsa/curve.js";
import { dealingDigest, unseal } from "../../../../src/base/crypto/ecdsa/dealing.js";
import { type Engine, hash } from "../../../../src/base/crypto/ecdsa/engine.js";
import {
  type Account,
  type Answer,
  type Complaint,
  type Dealing,
  encodeEcdsaRequest,
  type Request,
} from "../../../../src/base/crypto/ecdsa/messages.js";
import { keyOrderDigest } from "../../../../src/base/crypto/ecdsa/sharing.js";
import { weightOf } from "../../../../src/base/crypto/ecdsa/signing.js";
import { openedSeed, type TermKey, verifyTermKey } from "../../../../src/base/crypto/ecdsa/term-keys.js";
import { keyIdOf, publicKeyOf } from "../../../../src/base/crypto/ecdsa/term.js";
import { MAXIMUM_SUBJECT, NONCE_LIFETIME_MS } from "../../../../src/base/crypto/ecdsa/types.js";
import {
  alterations,
  ask,
  Attempt,
  dealsWrong,
  expectNamed,
  flipped,
  handoverOf,
  nonceOrderOf,
  recording,
  termKeysOf,
  withMasks,
} from "./cheats.js";
import { BOTH_CURVES, expectRefusal, expectSigns, refusalOf } from "./checks.js";
import { Committee, committeeWithKey, engine, random, sha256 } from "./committee.js";

const BAD = "ecdsa-bad-request";
const GONE = "ecdsa-nonce-gone";

for (const name of BOTH_CURVES) {
  const curve = CURVES[name];
  const { Fn, BASE } = curve.Point;
  const partOf = ({ value }: Answer<"sign">): [bigint, bigint] =>
    curve.scalars(value as Uint8Array, 2, "part") as [bigint, bigint];
  /** The sum of one of the three shares in what a signer has unsealed. */
  const sumOf = (seen: readonly Uint8Array[], share: number): bigint =>
    seen.reduce((sum, plain) => Fn.add(sum, curve.reduce(plain.subarray(32 * share, 32 * share + 32))), 0n);

  describe(`what threshold ECDSA makes impossible, on ${name}`, () => {
    let committee: Committee;
    let next: Committee;
    let members: Committee["members"];
    before(async () => {
      committee = await committeeWithKey(name, 4);
      next = new Committee(name, 4);
      members = new Map(committee.members);
    });
    afterEach(() => members.forEach((member, seat) => committee.members.set(seat, member)));

    /** The view of one signer, in which seat 1 has another dealing. */
    function otherFace(request: Request<"sign">): Request<"sign"> {
      return {
        ...request,
        dealings: request.dealings.map((one, i) => (i === 0 ? { ...one, digest: random(32) } : one)),
      };
    }

    /** Restarts the signers, and returns a function that reports whether their masks cancel in a second round. */
    function watchMasks(): (attempt: Attempt, requests: readonly Request<"sign">[]) => Promise<boolean> {
      const seen = [1, 2, 3].map((seat) => {
        const shares: Uint8Array[] = [];
        committee.restart(seat, { engine: recording(shares) });
        return shares;
      });
      return async (attempt, requests) => {
        let masks = 0n;
        for (const [i, request] of requests.entries()) {
          const [u] = partOf(await attempt.sign(i + 1, request));
          const [round, shares] = [attempt.roundOf(request), seen[i]?.splice(0) ?? []];
          const bare = Fn.mul(Fn.mul(weightOf(round, i + 1), sumOf(shares, 1)), Fn.add(sumOf(shares, 0), round.shift));
          masks = Fn.add(masks, Fn.sub(u, bare));
        }
        return masks === 0n;
      };
    }

    describe("A dealing signs twice, for another owner or message, or after a restart", () => {
      it("signs once, also if the first use failed", async () => {
        const attempt = await Attempt.begin(committee);
        expect((await attempt.sign(1)).kind).to.equal("part");
        await expectRefusal(attempt.sign(2, { commitments: new Uint8Array(130) }), "malformed", "commitments[0]");
        expect((await attempt.sign(3, { commitments: curve.encode(BASE, BASE) })).kind).to.equal("spoilt");
        for (const seat of [1, 2, 3]) await expectRefusal(attempt.sign(seat), GONE, "was used");
      });

      /** The second round of `attempt` with the shares that the dealers `old` made for an earlier copy of its order. */
      function withEarlier(attempt: Attempt, earlier: Attempt, seat: number, old: readonly number[]): Request<"sign"> {
        const [request, { dealings }] = [attempt.request(seat), earlier.request(seat)];
        const mixed = request.dealings.map((one, i) =>
          old.includes(i + 1) ? { ...(dealings[i] as typeof one), digest: one.digest } : one,
        );
        return { ...request, dealings: mixed };
      }

      it("does not sign again if its order is repeated, under the digests of the new dealings", async () => {
        const earlier = await Attempt.begin(committee);
        const attempt = await Attempt.begin(committee, earlier.order);
        const { commitments } = earlier.request(1);
        for (const seat of [1, 2, 3]) {
          expect((await earlier.sign(seat)).kind).to.equal("part");
          const request = { ...withEarlier(attempt, earlier, seat, [1, 2, 3]), commitments };
          await expectRefusal(attempt.sign(seat, request), BAD, `seat ${seat} is missing or changed`);
        }
      });

      it("splits the view if one signer gets another's earlier shares, with commitments that all accept", async () => {
        const earlier = await Attempt.begin(committee);
        const attempt = await Attempt.begin(committee, earlier.order);
        // Seat 1 is the owner's, and seat 3 gets the earlier dealing of seat 2. K is the line through the values of 2 and 3.
        const mixed = new Attempt(committee, attempt.order, attempt.dealings.with(1, earlier.dealings[1] as Dealing));
        const second = curve.commitmentAt(attempt.nonce, 2);
        const slope = curve.commitmentAt(mixed.nonce, 3).subtract(second);
        const commitments = curve.encode(second.subtract(slope.double()), slope);
        const requests = [attempt.request(2), withEarlier(attempt, earlier, 3, [2])].map((one) => ({
          ...one,
          commitments,
        }));
        for (const [i, request] of requests.entries())
          expect((await attempt.sign(i + 2, request)).kind).to.equal("part");
        const [one, other] = requests.map((request) => attempt.roundOf(request).context);
        expect(one).not.to.deep.equal(other);
      });

      it("signs only for its owner", async () => {
        const attempt = await Attempt.begin(committee);
        await expectRefusal(ask(committee, 1, "sign", attempt.request(1), "another"), GONE, "for this caller");
        expect((await attempt.sign(1)).kind).to.equal("part");
      });

      it("gives no part with the dealings of an order for another message, and opens no seed", async () => {
        const [one, other] = [await Attempt.begin(committee), await Attempt.begin(committee)];
        const mixed = new Attempt(committee, one.order, [one.dealings[0] as Dealing, ...other.dealings.slice(1)]);
        expect((await mixed.sign(1)).kind).to.equal("spoilt");
        await Promise.all([2, 3].map((seat) => other.sign(seat)));
        const dealings = await mixed.testified();
        await expectRefusal(
          ask(committee, 1, "account", { session: mixed.session(1), dealings }),
          BAD,
          "seat 2 has not signed",
        );
      });

      it("does not sign after a restart, or after 30 s", async () => {
        const attempt = await Attempt.begin(committee);
        committee.restart(1);
        await expectRefusal(attempt.sign(1), GONE, "of this process");
        committee.time += NONCE_LIFETIME_MS - 1;
        expect((await attempt.sign(2)).kind).to.equal("part");
        committee.time += 1;
        await expectRefusal(attempt.sign(3), GONE, "has expired");
      });
    });

    describe("A split view reveals the key (control: without masks it does)", () => {
      /** Seat 1 and the owner solve v_i (k_i + d_i) = u_i (h + r_i x_i) of seats 2 and 3 for the slopes of k and x. */
      async function isKeyFound(used: Engine): Promise<boolean> {
        const seen: Uint8Array[] = [];
        for (const seat of [1, 2, 3]) committee.restart(seat, { engine: seat === 1 ? recording(seen, used) : used });
        const attempt = await Attempt.begin(committee);
        await attempt.sign(1);
        const [k, x] = [sumOf(seen, 0), curve.reduce(committee.shareOf(1).secret)];
        const equation = async (seat: number): Promise<{ forK: bigint; forX: bigint; rest: bigint }> => {
          const request = otherFace(attempt.request(seat));
          const [[u, v], { h, r, shift }] = [partOf(await attempt.sign(seat, request)), attempt.roundOf(request)];
          const steps = BigInt(seat - 1);
          return { forK: v * steps, forX: -u * r * steps, rest: u * (h + r * x) - v * (k + shift) };
        };
        const [a, b] = [await equation(2), await equation(3)];
        const slope = Fn.div(
          Fn.create(a.forK * b.rest - b.forK * a.rest),
          Fn.create(a.forK * b.forX - b.forK * a.forX),
        );
        return BASE.multiply(Fn.sub(x, slope)).equals(curve.point(publicKeyOf(committee.key), "key"));
      }

      it("does not with masks, and does without", async () => {
        expect(await isKeyFound(engine)).to.equal(false);
        expect(await isKeyFound(withMasks((stream) => stream.fill(0)))).to.equal(true);
      });

      it("leaves the masks in the sum, which cancel in a common view", async () => {
        const doMasksCancel = watchMasks();
        const [common, split] = [await Attempt.begin(committee), await Attempt.begin(committee)];
        expect(
          await doMasksCancel(
            common,
            [1, 2, 3].map((seat) => common.request(seat)),
          ),
        ).to.equal(true);
        expect(await doMasksCancel(split, [split.request(1), split.request(2), otherFace(split.request(3))])).to.equal(
          false,
        );
      });

      it("gives another r for each view", async () => {
        const attempt = await Attempt.begin(committee);
        expect(attempt.roundOf(otherFace(attempt.request(2))).r).not.to.equal(attempt.roundOf(attempt.request(2)).r);
      });

      it("gives no part if a member shows two term keys", async () => {
        const order = await nonceOrderOf(committee);
        const one = await Attempt.begin(committee, order);
        committee.restart(1);
        const other = await Attempt.begin(committee, await nonceOrderOf(committee, order.subject));
        const mixed = new Attempt(committee, order, one.dealings.with(2, other.dealings[2] as Dealing));
        expect((await mixed.sign(2)).kind).to.equal("spoilt");
      });
    });

    describe("An owner substitutes R or omits a dealer", () => {
      /** Commitments with a nonce that the owner knows, which pass the check of one seat. */
      function forged(attempt: Attempt, seat: number): Uint8Array {
        const chosen = BASE.multiply(7n);
        return curve.encode(
          chosen,
          curve
            .commitmentAt(attempt.nonce, seat)
            .subtract(chosen)
            .multiply(Fn.inv(BigInt(seat))),
        );
      }

      it("fails the check of an honest signer with another R", async () => {
        const attempt = await Attempt.begin(committee);
        const commitments = forged(attempt, 2);
        expect((await attempt.sign(2, { commitments })).kind).to.equal("part");
        expect((await attempt.sign(3, { commitments })).kind).to.equal("spoilt");
      });

      it("gets masked parts if each signer sees commitments that suit it", async () => {
        const doMasksCancel = watchMasks();
        const attempt = await Attempt.begin(committee);
        const requests = [1, 2, 3].map((seat) => ({ ...attempt.request(seat), commitments: forged(attempt, seat) }));
        expect(await doMasksCancel(attempt, requests)).to.equal(false);
      });

      it("gets no part without a dealing, with one twice, or with the signer's own changed", async () => {
        const attempt = await Attempt.begin(committee);
        await expectRefusal(
          attempt.sign(1, { dealings: attempt.request(1).dealings.slice(0, 2) }),
          BAD,
          "2 items for 3",
        );
        const [first, second] = attempt.request(2).dealings;
        expect((await attempt.sign(2, { dealings: [first, second, second] as never })).kind).to.equal("spoilt");
        const dealings = attempt.request(3).dealings.map((one) => ({ ...one, digest: flipped(one.digest) }));
        await expectRefusal(attempt.sign(3, { dealings }), BAD, "seat 3 is missing or changed");
      });

      it("gets no part by making up for a dealing that does not open in the commitments", async () => {
        const attempt = await Attempt.begin(committee);
        const { nonce } = new Attempt(committee, attempt.order, attempt.dealings.slice(0, 2));
        const dealings = attempt.request(1).dealings.map((one, i) => (i === 2 ? { ...one, sealed: random(112) } : one));
        expect((await attempt.sign(1, { dealings, commitments: curve.encode(...nonce) })).kind).to.equal("spoilt");
      });

      it("gets no dealing for other signers than exactly t with the dealer among them", async () => {
        const order = await nonceOrderOf(committee);
        for (const seats of [
          [1, 2],
          [1, 2, 3, 4],
          [1, 2, 2],
          [2, 1, 3],
          [2, 3, 4],
        ]) {
          await expectRefusal(
            ask(committee, 1, "dealNonce", { ...order, signers: await termKeysOf(committee, seats) }),
            BAD,
            "signers",
          );
        }
      });
    });

    it("A member signs under an uncertified key", async () => {
      const { key } = committee;
      await committee.share();
      const uncertified = keyIdOf(committee.key);
      committee.key = key;
      await expectRefusal(
        ask(committee, 1, "dealNonce", { ...(await nonceOrderOf(committee)), key: uncertified }),
        BAD,
        "another sharing",
      );
    });

    it("A member signs a digest that it has not derived, or zero", async () => {
      const order = await nonceOrderOf(committee);
      await expectRefusal(
        ask(committee, 1, "dealNonce", { ...order, digest: random(32) }),
        BAD,
        "not that of its subject",
      );
      committee.digestOf = (subject) => subject;
      try {
        for (const digest of [scalarBytes(0n), scalarBytes(curve.order)]) {
          await expectRefusal(ask(committee, 1, "dealNonce", { ...order, subject: digest, digest }), BAD, "is zero");
        }
      } finally {
        committee.digestOf = sha256;
      }
    });

    describe("A handover changes the key, or starts from an unsigned record", () => {
      it("refuses a dealer that deals another value than its share", async () => {
        const host = committee.hostOf(1);
        const share = { key: committee.key, secret: scalarBytes(5n) };
        committee.restart(1, { host: { ...host, approveDealing: () => ({ to: next.term, share }) } });
        await expectRefusal(
          ask(next, 1, "takeKey", await handoverOf(committee, next)),
          "malformed",
          "not the share of seat 1",
        );
        const dealers = committee.peers();
        await next.share(next.peers(), committee, dealers);
        expectNamed(dealers.faults, 1);
        await expectSigns(next, next.peers(), committee.key);
      });

      it("refuses f dealers, one dealer twice, and another previous key than the approved one", async () => {
        const { order, dealings } = await handoverOf(committee, next);
        for (const some of [[dealings[0]], [dealings[0], dealings[0]]]) {
          await expectRefusal(ask(next, 1, "takeKey", { order, dealings: some }), BAD, "dealers must be 2");
        }
        for (const previous of [random(32), null]) {
          await expectRefusal(ask(committee, 1, "dealKey", { ...order, previous }), BAD, "another previous key");
          await expectRefusal(
            ask(next, 1, "takeKey", { order: { ...order, previous }, dealings }),
            BAD,
            "another previous key",
          );
        }
      });

      it("keeps the key if a dealer and the proposer show two faces", async () => {
        const { order, dealings } = await handoverOf(committee, next);
        const second = await ask(committee, 1, "dealKey", order);
        next.stored.clear();
        const one = await ask(next, 1, "takeKey", { order, dealings });
        const other = await ask(next, 2, "takeKey", { order, dealings: [second, dealings[1]] });
        expect(one.value).not.to.deep.equal(other.value);
        const keys = [...next.stored.values()].map(({ key }) => publicKeyOf(key));
        expect(keys).to.deep.equal([publicKeyOf(committee.key), publicKeyOf(committee.key)]);
      });

      it("stores no share from dealings of orders that differ", async () => {
        const [one, other] = [await handoverOf(committee, next), await handoverOf(committee, next)];
        const request = { order: one.order, dealings: [one.dealings[0], other.dealings[1]] };
        await expectRefusal(ask(next, 1, "takeKey", request), "malformed", "for this order");
      });
    });

    describe("Two honest members open their seed, or a TLS key alone causes an opening", () => {
      it("refuses a handover with any field altered", async () => {
        for (const altered of alterations(encodeEcdsaRequest("takeKey", await handoverOf(committee, next)))) {
          expect((await refusalOf(next.deliver(3, altered))).code).to.be.oneOf(["malformed", BAD]);
        }
      });

      it("gives no opening after a second round with any field altered", async () => {
        const fields = alterations(encodeEcdsaRequest("sign", (await Attempt.begin(committee)).request(1)));
        for (const field of fields.keys()) {
          const attempt = await Attempt.begin(committee);
          const altered = alterations(encodeEcdsaRequest("sign", attempt.request(1)))[field] as Uint8Array;
          const answer = committee.deliver(1, altered);
          if (
            await answer.then(
              () => false,
              () => true,
            )
          ) {
            expect((await refusalOf(answer)).code).to.be.oneOf(["malformed", BAD, GONE]);
            continue;
          }
          const dealings = await attempt.testified(2, 3);
          await expectRefusal(
            ask(committee, 1, "account", { session: attempt.session(1), dealings }),
            BAD,
            "not that of the second round",
          );
        }
      });

      it("refuses an account with any field of a dealing or a testimony altered", async () => {
        // The session, and the seven fields of the first dealer.
        for (let field = 0; field < 8; field++) {
          const attempt = await Attempt.begin(committee);
          const request = encodeEcdsaRequest("account", {
            session: attempt.session(2),
            dealings: await attempt.testified(1, 2, 3),
          });
          expect((await refusalOf(committee.deliver(2, alterations(request)[field] as Uint8Array))).code).to.be.oneOf([
            "malformed",
            BAD,
            GONE,
          ]);
        }
      });

      it("refuses a dispute about right masks, altered masks, and masks of another view", async () => {
        const accounted = async (attempt: Attempt, ...unsigned: number[]): Promise<Request<"dispute">[]> => {
          const dealings = await attempt.testified(...unsigned);
          const accounts = [1, 2, 3].map((seat) =>
            ask(committee, seat, "account", { session: attempt.session(seat), dealings }),
          );
          return (await Promise.all(accounts)).map(({ value }, i) => ({
            ...(value as Account),
            session: attempt.session(1),
            peer: i + 1,
          }));
        };
        const [own, second, third] = (await accounted(await Attempt.begin(committee), 1, 2, 3)) as [
          Request<"dispute">,
          Request<"dispute">,
          Request<"dispute">,
        ];
        await expectRefusal(ask(committee, 1, "dispute", own), BAD, "not another signer");
        await expectRefusal(ask(committee, 1, "dispute", second), BAD, "the right masks");
        await expectRefusal(ask(committee, 1, "dispute", { ...third, masks: second.masks }), BAD, "has not signed");

        const split = await Attempt.begin(committee);
        await split.sign(2, {
          commitments: curve.encode(
            (split.nonce[0] as Point).add(BASE.double()),
            (split.nonce[1] as Point).subtract(BASE),
          ),
        });
        const [, ofOtherView] = await accounted(split, 1, 3);
        await expectRefusal(ask(committee, 1, "dispute", ofOtherView as Request<"dispute">), BAD, "for this context");
      });

      it("refuses a term key with the exchange key of another process, although the seat has signed it", async () => {
        const order = await nonceOrderOf(committee);
        const [, real, third] = order.signers.map((key) => verifyTermKey(engine, committee.term, key)) as [
          TermKey,
          TermKey,
          TermKey,
        ];
        for (const seat of [2, 3]) {
          const digest = hash(engine, "termKey", committee.term.id, seat, real.exchange, third.signing);
          const proof = real.encoded.subarray(131, 195);
          const copied = concatBytes(
            Uint8Array.of(seat),
            real.exchange,
            third.signing,
            proof,
            committee.signAs(seat, digest),
          );
          expect(() => verifyTermKey(engine, committee.term, copied)).to.throw("termKey.proof");
          const answer = await ask(committee, 1, "dealNonce", {
            ...order,
            signers: order.signers.with(seat - 1, copied),
          });
          expect(answer).to.deep.equal({ kind: "stale", value: seat });
        }
      });

      it("opens for the thief of a TLS key only a seed that reads nothing of a recorded handover", async () => {
        const { order, dealings } = await handoverOf(committee, next);
        const digest = keyOrderDigest(engine, next.term, order);
        const real = verifyTermKey(engine, committee.term, dealings[0].dealer);
        const receiver = verifyTermKey(engine, next.term, order.receivers[2] as Uint8Array);
        const dealing = { ...dealings[0].dealing, salt: random(16) };
        const signature = committee.signAs(1, dealingDigest(engine, digest, real, dealing));
        const forged = { order, dealings: [{ dealer: real.encoded, dealing, signature }, dealings[1]] };
        await expectRefusal(ask(next, 3, "takeKey", forged), "malformed", "dealing.signature");

        committee.restart(1, { engine: dealsWrong(0) });
        const stolen = await ask(committee, 1, "dealKey", order);
        const { opening } = (await ask(next, 3, "takeKey", { order, dealings: [stolen, dealings[1]] }))
          .value as Complaint;
        const thief = verifyTermKey(engine, committee.term, stolen.dealer);
        const seed = openedSeed(engine, receiver, thief, opening) as Uint8Array;
        const read = (dealer: TermKey, { salt, sealed }: Dealing): unknown =>
          unseal(engine, { order: digest, dealer, salt, seed }, sealed[2] as Uint8Array, 1);
        expect(read(thief, stolen.dealing)).to.have.length(1);
        expect(read(real, dealings[0].dealing)).to.equal(undefined);
        expect(openedSeed(engine, receiver, real, opening)).to.equal(undefined);
      });
    });

    describe("A share is dealt to non-members, or outlives its deadline", () => {
      it("deals only to t or more term keys of the approved committee", async () => {
        const { order } = await handoverOf(committee, next);
        const [stranger] = await termKeysOf(new Committee(name, 4), [1]);
        const [previousTerm] = await termKeysOf(committee, [1]);
        for (const key of [stranger, previousTerm]) {
          const receivers = order.receivers.with(0, key as Uint8Array);
          await expectRefusal(ask(committee, 1, "dealKey", { ...order, receivers }), "malformed", "termKey.signature");
        }
        await expectRefusal(
          ask(committee, 1, "dealKey", { ...order, receivers: order.receivers.slice(2) }),
          BAD,
          "3 to 4",
        );
      });

      it("does not deal to a known term key after its seat has replaced the key that signed it", async () => {
        const replacing = new Committee(name, 4);
        const { order } = await handoverOf(committee, replacing);
        replacing.identities.set(4, replacing.identities.get(3) as never);
        await expectRefusal(ask(committee, 1, "dealKey", order), "malformed", "seat 4 no longer has");
      });

      it("erases nonces after 30 s, and all secrets when told to", async () => {
        const drawn: Uint8Array[] = [];
        const scalars: Engine["scalars"] = (of) => ({
          ...engine.scalars(of),
          reduce: (number) => drawn[drawn.push(engine.scalars(of).reduce(number)) - 1] as Uint8Array,
        });
        committee.restart(1, { engine: { ...engine, scalars } });
        const kept = (): number => drawn.filter((scalar) => scalar.some((byte) => byte !== 0)).length;
        const attempt = await Attempt.begin(committee);
        await attempt.sign(1);
        // Two term keys, and two coefficients each of blind and hider.
        expect(kept()).to.equal(6);
        committee.time += NONCE_LIFETIME_MS;
        committee.member(1).sweep();
        expect([kept(), committee.member(1).nonces]).to.deep.equal([2, 0]);
        await Attempt.begin(committee);
        committee.member(1).erase();
        expect(kept()).to.equal(0);
        await expectRefusal(ask(committee, 1, "termKey", {}), "ecdsa-erased", "erased");
      });

      it("does not deal if it is erased while its host decides", async () => {
        committee.restart(1);
        const { order } = await handoverOf(committee, next);
        const nonceOrder = await nonceOrderOf(committee);
        const pending = [ask(committee, 1, "dealKey", order), ask(committee, 1, "dealNonce", nonceOrder)];
        committee.member(1).erase();
        await Promise.all(pending.map((answer) => expectRefusal(answer, "ecdsa-erased", "erased")));
      });
    });

    it("refuses a flood of orders from one caller, and serves the others", async () => {
      committee.restart(1, { maximumNonces: 3 });
      const order = await nonceOrderOf(committee);
      const flood = await Promise.allSettled(
        Array.from({ length: 20 }, () => ask(committee, 1, "dealNonce", order, "flood")),
      );
      const codes = flood.map((result) =>
        result.status === "fulfilled" ? "dealt" : (result.reason as { code: string }).code,
      );
      expect(codes).to.deep.equal([...Array<string>(3).fill("dealt"), ...Array<string>(17).fill("ecdsa-busy")]);
      const peers = committee.peers();
      await expectSigns(committee, peers);
      expect(peers.faults).to.deep.equal([]);
      committee.time += NONCE_LIFETIME_MS;
      expect((await ask(committee, 1, "dealNonce", order, "flood")).kind).to.equal("dealing");
    });

    it("refuses a subject above the limit before it asks its host", async () => {
      const order = await nonceOrderOf(committee, new Uint8Array(MAXIMUM_SUBJECT + 1));
      await expectRefusal(ask(committee, 1, "dealNonce", order), "malformed", "subject");
    });
  });
}
