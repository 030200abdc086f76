/** Dishonest members, owners and networks. A member with a lying engine signs its own lies, as a real cheater would. */
import { expect } from "chai";

import { concatBytes, equalBytes } from "../../../../src/base/crypto/bytes.js";
import { CURVES, type Point, sumOfCommitments } from "../../../../src/base/crypto/ecdsa/curve.js";
import { commitmentsOfDealing, dealingDigest } from "../../../../src/base/crypto/ecdsa/dealing.js";
import { type Engine, WIDE_BYTES } from "../../../../src/base/crypto/ecdsa/engine.js";
import {
  type Answer,
  type Dealing,
  decodeEcdsaAnswer,
  decodeEcdsaRequest,
  encodeEcdsaRequest,
  type KeyDealing,
  type SharingRequest,
  type NonceRequest,
  type Request,
  type Step,
} from "../../../../src/base/crypto/ecdsa/messages.js";
import { nonceOrderDigest, type Round, roundOf } from "../../../../src/base/crypto/ecdsa/signing.js";
import { type TermKey, verifyTermKey } from "../../../../src/base/crypto/ecdsa/term-keys.js";
import { keyIdOf } from "../../../../src/base/crypto/ecdsa/term.js";
import type { Fault, Transport } from "../../../../src/base/crypto/ecdsa/types.js";
import { type CborValue, decodeCbor, encodeCbor } from "../../../../src/base/encoding/cbor.js";
import { type Committee, engine, OWNER, random, sha256 } from "./committee.js";

export function flipped(bytes: Uint8Array, at = bytes.length - 1): Uint8Array {
  return bytes.map((byte, i) => (i === at ? byte ^ 1 : byte));
}

/**
 * Replaces one share in all that it seals: 0 is that of the key or the nonce, 1 the blind's. The values are random, since
 * the same change for all receivers would only be another valid blind.
 */
export const dealsWrong = (share: number): Engine => ({
  ...engine,
  seal: (key, plain) =>
    engine.seal(key, concatBytes(plain.subarray(0, 32 * share), random(32), plain.subarray(32 * share + 32))),
});

export const sealsGarbage: Engine = { ...engine, seal: (_, plain) => random(plain.length + 16) };

/** Finds every share wrong, and complains with a valid opening. */
export const complainsFalsely: Engine = { ...engine, unseal: () => undefined };

/** Only masks take more than one number from the hash. */
export const withMasks = (change: (stream: Uint8Array) => Uint8Array): Engine => ({
  ...engine,
  shake256: (data, length) =>
    length > WIDE_BYTES ? change(engine.shake256(data, length)) : engine.shake256(data, length),
});

/** Uses other masks than its peers, and proves its part with them. */
export const masksWrong = withMasks((stream) => engine.shake256(stream.subarray(0, WIDE_BYTES), stream.length));

/** Returns an engine that adds the shares which its member unseals to `seen`. */
export const recording = (seen: Uint8Array[], base = engine): Engine => ({
  ...base,
  unseal(key, sealed) {
    const plain = base.unseal(key, sealed);
    if (plain !== undefined) seen.push(plain.slice());
    return plain;
  },
});

export type Interception = (
  request: Uint8Array,
  deliver: (request: Uint8Array) => Promise<Uint8Array>,
) => Promise<Uint8Array>;

/** A transport on which one step of one seat takes another way. */
export function intercepting(through: Transport, seat: number, step: Step, interception: Interception): Transport {
  return (asked, request) =>
    asked === seat && decodeEcdsaRequest(request).kind === step
      ? interception(request, (changed) => through(asked, changed))
      : through(asked, request);
}

export const silent =
  (through: Transport, ...seats: readonly number[]): Transport =>
  (seat, request) =>
    seats.includes(seat) ? Promise.reject(new Error("timed out")) : through(seat, request);

/** Returns the message once for each of its byte strings, with the last bit of that string changed. */
export function alterations(message: Uint8Array): Uint8Array[] {
  const altered = (value: CborValue): CborValue[] => {
    if (value instanceof Uint8Array) return value.length === 0 ? [] : [flipped(value)];
    if (!Array.isArray(value)) return [];
    return value.flatMap((item: CborValue, i) => altered(item).map((changed) => value.with(i, changed)));
  };
  return altered(decodeCbor(message, "message")).map(encodeCbor);
}

/** Checks that exactly these seats have faults. */
export function expectNamed(faults: readonly Fault[], ...seats: readonly number[]): void {
  const reasons = faults.map(({ seat, reason }) => `${seat}: ${reason}`).join("; ");
  expect([...new Set(faults.map(({ seat }) => seat))], reasons).to.have.members([...seats]);
}

export async function ask<S extends Step>(
  committee: Committee,
  seat: number,
  step: S,
  request: Request<S>,
  caller = OWNER,
): Promise<Answer<S>> {
  return decodeEcdsaAnswer(await committee.member(seat).answer(caller, encodeEcdsaRequest(step, request)), step);
}

export function termKeysOf(committee: Committee, seats = committee.seats): Promise<Uint8Array[]> {
  return Promise.all(seats.map((seat) => ask(committee, seat, "termKey", {})));
}

export async function nonceOrderOf(committee: Committee, subject = random(20)): Promise<NonceRequest> {
  const signers = await termKeysOf(committee, committee.seats.slice(0, committee.term.t));
  return { key: keyIdOf(committee.key), digest: sha256(subject), subject, signers };
}

/** An order to hand over from `from` to `to`, for which it prepares their hosts, and the dealings of seats 1 and 2. */
export async function handoverOf(
  from: Committee,
  to: Committee,
): Promise<{ order: SharingRequest; dealings: [KeyDealing, KeyDealing] }> {
  [from.next, to.previous] = [to, from.key];
  const order = { previous: keyIdOf(from.key), subject: random(4), receivers: await termKeysOf(to) };
  return { order, dealings: [await ask(from, 1, "dealKey", order), await ask(from, 2, "dealKey", order)] };
}

const verified = new WeakMap<object, TermKey>();

/** An owner that a test leads step by step. Its signers are the first t seats. */
export class Attempt {
  readonly committee: Committee;
  readonly order: NonceRequest;
  readonly dealings: readonly Dealing[];
  readonly orderDigest: Uint8Array;
  readonly keys: readonly TermKey[];
  readonly nonce: readonly Point[];

  constructor(committee: Committee, order: NonceRequest, dealings: readonly Dealing[]) {
    const { term } = committee;
    this.committee = committee;
    this.order = order;
    this.dealings = dealings;
    this.orderDigest = nonceOrderDigest(engine, term, order);
    this.keys = order.signers.map((encoded, i) => {
      const known = verified.get(committee.member(i + 1));
      const key = known && equalBytes(known.encoded, encoded) ? known : verifyTermKey(engine, term, encoded);
      verified.set(committee.member(i + 1), key);
      return key;
    });
    this.nonce = sumOfCommitments(dealings.map((dealing) => commitmentsOfDealing(term, term.t, dealing)));
  }

  /** Runs the first round. */
  static async begin(committee: Committee, given?: NonceRequest): Promise<Attempt> {
    const order = given ?? (await nonceOrderOf(committee));
    const answers = await Promise.all(order.signers.map((_, i) => ask(committee, i + 1, "dealNonce", order)));
    return new Attempt(
      committee,
      order,
      answers.map(({ value }) => value as Dealing),
    );
  }

  session(seat: number): Uint8Array {
    return (this.dealings[seat - 1] as Dealing).salt;
  }

  /** The honest request of the second round. */
  request(seat: number): Request<"sign"> {
    const dealings = this.dealings.map((dealing, i) => ({
      salt: dealing.salt,
      digest: dealingDigest(engine, this.orderDigest, this.keys[i] as TermKey, dealing),
      sealed: dealing.sealed[seat - 1] as Uint8Array,
    }));
    return {
      session: this.session(seat),
      dealings,
      commitments: CURVES[this.committee.term.curve].encode(...this.nonce),
    };
  }

  sign(seat: number, changes: Partial<Request<"sign">> = {}): Promise<Answer<"sign">> {
    return ask(this.committee, seat, "sign", { ...this.request(seat), ...changes });
  }

  roundOf({ dealings, commitments }: Request<"sign">): Round {
    const { key, term } = this.committee;
    const curve = CURVES[term.curve];
    return roundOf(engine, {
      key,
      seats: this.keys.map(({ seat }) => seat),
      h: curve.reduce(this.order.digest),
      nonce: curve.points(commitments, term.f + 1, "commitments"),
      order: this.orderDigest,
      dealings,
      commitments,
    });
  }

  /** Runs an honest second round with these seats, and returns the dealings with their testimonies. */
  async testified(...seats: readonly number[]): Promise<Request<"account">["dealings"]> {
    await Promise.all(seats.map((seat) => this.sign(seat)));
    return Promise.all(
      this.dealings.map(async (dealing, i) => ({
        dealing,
        testimony: await ask(this.committee, i + 1, "testify", { session: dealing.salt }),
      })),
    );
  }
}
