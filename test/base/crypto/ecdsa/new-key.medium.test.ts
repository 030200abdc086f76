/** A new key depends on the whole set of dealings, so a proposer cannot have one key confirmed from different sets. */
import { expect } from "chai";

import { equalBytes } from "../../../../src/base/crypto/bytes.js";
import { CURVES, type Point, scalarBytes, sumOfCommitments } from "../../../../src/base/crypto/ecdsa/curve.js";
import { commitmentsOfDealing, deal, dealingDigest, unseal } from "../../../../src/base/crypto/ecdsa/dealing.js";
import {
  decodeEcdsaRequest,
  encodeEcdsaAnswer,
  type KeyDealing,
  type Request,
} from "../../../../src/base/crypto/ecdsa/messages.js";
import { Secrets } from "../../../../src/base/crypto/ecdsa/secrets.js";
import { keyOrderDigest } from "../../../../src/base/crypto/ecdsa/sharing.js";
import { Keyring, seatOf } from "../../../../src/base/crypto/ecdsa/term-keys.js";
import { keyIdOf } from "../../../../src/base/crypto/ecdsa/term.js";
import type { Term, Transport } from "../../../../src/base/crypto/ecdsa/types.js";
import { ask, intercepting, termKeysOf } from "./cheats.js";
import { expectRefusal, expectSigns } from "./checks.js";
import { Committee, engine, random } from "./committee.js";

const curve = CURVES.p256;
const { Fn, BASE } = curve.Point;

/** Returns the coefficients of the polynomial that is 1 at `seat`, and 0 at the other `seats`. */
function basisOf(seat: number, seats: readonly number[]): bigint[] {
  let product = [1n];
  for (const other of seats.filter((one) => one !== seat)) {
    const [before, scale] = [product, Fn.inv(Fn.create(BigInt(seat - other)))];
    product = [...before, 0n].map((value, k) => Fn.create(((before[k - 1] ?? 0n) - BigInt(other) * value) * scale));
  }
  return product;
}

const valueAt = (coefficients: readonly bigint[], seat: number): bigint =>
  coefficients.reduceRight((sum, coefficient) => Fn.create(sum * BigInt(seat) + coefficient), 0n);

const sumOf = (term: Term, dealings: readonly KeyDealing[]): readonly Point[] =>
  sumOfCommitments(dealings.map(({ dealing }) => commitmentsOfDealing(term, term.n, dealing)));

/** Returns a transport on which these seats vote for the plain sum of the dealings. */
function summing({ term, deliver }: Committee, ...seats: readonly number[]): Transport {
  const vote = async (request: Uint8Array): Promise<Uint8Array> => {
    const { dealings } = decodeEcdsaRequest(request).value as Request<"takeKey">;
    const value = keyIdOf({ term, commitments: curve.encode(...sumOf(term, dealings)) });
    return encodeEcdsaAnswer("takeKey", { kind: "vote", value });
  };
  return seats.reduce((through, seat) => intercepting(through, seat, "takeKey", vote), deliver);
}

describe("a new key of threshold ECDSA", () => {
  it("gets no vote for a key that f members know, from different dealings with the same sum", async () => {
    const committee = new Committee("p256", 13);
    const { term } = committee;
    const corrupt = [1, 3, 6, 8];
    const keyrings = corrupt.map(
      (seat) => new Keyring({ engine, random, term, seat, signAsSeat: (message) => committee.signAs(seat, message) }),
    );
    const receivers = await termKeysOf(committee);
    for (const { own } of keyrings) receivers[own.seat - 1] = own.encoded;
    const order = { previous: null, subject: random(4), receivers };
    const digest = keyOrderDigest(engine, term, order);
    const dealingOf = (seat: number): Promise<KeyDealing> => ask(committee, seat, "dealKey", order);
    const [a, b, c] = await Promise.all([dealingOf(10), dealingOf(11), dealingOf(12)]);
    const views: readonly (readonly [seat: number, honest: readonly KeyDealing[]])[] = [
      [2, [a, b]],
      [7, [a]],
      [9, [b]],
      [4, [c]],
      [5, [c]],
    ];
    const voters = views.map(([seat]) => seat);

    // The target's value at each voter is the sum of that voter's honest shares.
    const target = sumOfCommitments(
      views.map(([seat, honest]) => {
        const share = curve.commitmentAt(sumOf(term, honest), seat);
        return basisOf(seat, voters).map((coefficient) => curve.weightedSum(engine, [share], [coefficient]));
      }),
    );
    // The honest dealers' secrets cancel at 0, so the corrupt seats' own shares determine the target's private key.
    let secret = 0n;
    for (const [seat, honest] of views) {
      for (const { dealer, dealing } of honest) {
        for (const keyring of keyrings) {
          const [{ key, seed }, own] = [keyring.pairWith(term, dealer), keyring.own.seat];
          const envelope = { order: digest, dealer: key, salt: dealing.salt, seed };
          const [share] = unseal(engine, envelope, dealing.sealed[own - 1] as Uint8Array, 1) as [Uint8Array];
          const weight = valueAt(basisOf(own, [0, ...corrupt]), seat) * valueAt(basisOf(seat, voters), 0);
          secret = Fn.create(secret + weight * curve.reduce(share));
        }
      }
    }
    expect(curve.base(engine, secret).equals(target[0] as Point), "the attackers know the key").to.equal(true);

    const secrets = new Secrets(engine, "p256", random);
    const forge = (keyring: Keyring, commitments: readonly Point[], share: bigint): KeyDealing => {
      const [dealer, pairs] = [keyring.own, receivers.map((key) => keyring.pairWith(term, key))];
      const polynomials = [[Fn.create(share), 0n].map(scalarBytes)] as const;
      const sealed = deal({ engine, secrets, random, order: digest, dealer, receivers: pairs, polynomials });
      const dealing = { ...sealed, commitments: curve.encode(...commitments) };
      const signature = keyring.sign(dealingDigest(engine, digest, dealer, dealing));
      return { dealer: dealer.encoded, dealing, signature };
    };
    const wanted = keyIdOf({ term, commitments: curve.encode(...target) });
    const [first, ...others] = keyrings as [Keyring, ...Keyring[]];
    const [ones, bases] = [target.map(() => 1n), target.map(() => BASE)];
    const deceived: number[] = [];
    for (const [seat, honest] of views) {
      const filler = valueAt(ones, seat);
      const fillers = others.slice(0, term.f - honest.length).map((keyring) => forge(keyring, bases, filler));
      const rest = sumOf(term, [...honest, ...fillers]).map((point, k) => (target[k] as Point).subtract(point));
      const dealings = [forge(first, rest, -BigInt(fillers.length) * filler), ...fillers, ...honest];
      dealings.sort((one, other) => seatOf(one.dealer) - seatOf(other.dealer));
      const { kind, value } = await ask(committee, seat, "takeKey", { order, dealings });
      expect(kind).to.equal("vote");
      if (equalBytes(value as Uint8Array, wanted)) deceived.push(seat);
    }
    expect(deceived).to.deep.equal([]);
  });

  it("is the plain sum of the dealings with up to six seats", async () => {
    const committee = new Committee("p256", 6);
    expect(await committee.share(committee.peers(summing(committee, 1, 2, 3)))).to.deep.equal(committee.seats);
  });

  it("is never the plain sum from seven seats on, whoever votes for that", async () => {
    const committee = new Committee("p256", 7);
    const sharing = committee.share(committee.peers(summing(committee, 5, 6, 7)));
    await expectRefusal(sharing, "ecdsa-too-few", "its vote is not for this key");
    expect(await committee.share(committee.peers(summing(committee, 6, 7)))).to.deep.equal([1, 2, 3, 4, 5]);
    await expectSigns(committee, committee.peers());
  });
});
