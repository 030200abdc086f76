/**
 * Creates and opens dealings of keys and nonces. A dealing consists of Feldman commitments to a polynomial, and a share
 * for each receiver, encrypted under the seed that the dealer and that receiver have in common.
 */
import { malformed } from "../../encoding/refusal.js";
import { concatBytes, type Randomness } from "../bytes.js";
import { CURVES, type Point, SCALAR_BYTES } from "./curve.js";
import { hash, type PublicEngine, wipe } from "./engine.js";
import { badRequest } from "./errors.js";
import { type Dealing, SALT_BYTES } from "./messages.js";
import type { Secrets } from "./secrets.js";
import { type Pair, seatOf, type TermKey } from "./term-keys.js";
import type { Term } from "./types.js";

/** The inputs from which the encryption key for one receiver's shares is derived. */
export interface Envelope {
  /** Digest of the request that the dealing answers. */
  readonly order: Uint8Array;
  readonly dealer: TermKey;
  readonly salt: Uint8Array;
  readonly seed: Uint8Array;
}

/**
 * Derives a single-use encryption key. It depends on the two members' common seed, and on the digest of the dealer's
 * term key, so that shares from A to B and from B to A get different keys.
 */
function sealingKey(engine: PublicEngine, { order, dealer, salt, seed }: Envelope): Uint8Array {
  return hash(engine, "seal", seed, order, dealer.digest, salt);
}

export interface DealingOptions {
  readonly engine: PublicEngine;
  readonly secrets: Secrets;
  readonly random: Randomness;
  readonly order: Uint8Array;
  readonly dealer: TermKey;
  readonly receivers: readonly Pair[];
  /** Each receiver gets a share of every polynomial. The dealing commits only to the first polynomial. */
  readonly polynomials: readonly [readonly Uint8Array[], ...(readonly Uint8Array[])[]];
}

export function deal({ engine, secrets, random, order, dealer, receivers, polynomials }: DealingOptions): Dealing {
  const salt = random(SALT_BYTES);
  const sealed = receivers.map(({ key, seed }) => {
    const shares = polynomials.map((polynomial) => secrets.evaluate(polynomial, key.seat));
    const [plain, sealing] = [concatBytes(...shares), sealingKey(engine, { order, dealer, salt, seed })];
    const bytes = engine.seal(sealing, plain);
    wipe(plain, sealing, ...shares);
    return bytes;
  });
  return { salt, commitments: concatBytes(...polynomials[0].map((coefficient) => secrets.base(coefficient))), sealed };
}

/** Decrypts `count` unreduced numbers of 32 bytes. Returns undefined if decryption fails or the length is wrong. */
export function unseal(
  engine: PublicEngine,
  envelope: Envelope,
  sealed: Uint8Array,
  count: number,
): Uint8Array[] | undefined {
  const key = sealingKey(engine, envelope);
  const plain = engine.unseal(key, sealed);
  wipe(key);
  if (plain?.length !== count * SCALAR_BYTES) return undefined;
  return Array.from({ length: count }, (_, i) => plain.subarray(i * SCALAR_BYTES, (i + 1) * SCALAR_BYTES));
}

/** Decrypts the receiver's own secret shares, and reduces them modulo the group order in constant time. */
export function unsealShares(
  engine: PublicEngine,
  secrets: Secrets,
  envelope: Envelope,
  sealed: Uint8Array,
  count: number,
): Uint8Array[] | undefined {
  const numbers = unseal(engine, envelope, sealed, count);
  const shares = numbers?.map((number) => secrets.field.reduce(number));
  wipe(...(numbers ?? []));
  return shares;
}

export function dealingDigest(engine: PublicEngine, order: Uint8Array, dealer: TermKey, dealing: Dealing): Uint8Array {
  return hash(engine, "dealing", order, dealer.digest, dealing.salt, dealing.commitments, ...dealing.sealed);
}

/**
 * Returns the commitments of a dealing to `receivers` members of the term.
 * @throws Refusal `malformed`
 */
export function commitmentsOfDealing(term: Term, receivers: number, dealing: Dealing): Point[] {
  if (dealing.sealed.length !== receivers) {
    throw malformed("dealing.sealed", `must have ${receivers} items, not ${dealing.sealed.length}`);
  }
  return CURVES[term.curve].points(dealing.commitments, term.f + 1, "dealing.commitments");
}

/**
 * Returns the seats of encoded term keys, which are not verified yet.
 * @throws SwarmkeepError `ecdsa-bad-request` unless they are `minimum` to `maximum` ascending seats of the term
 */
export function expectSeatsOf(
  term: Term,
  keys: readonly Uint8Array[],
  what: string,
  minimum: number,
  maximum = minimum,
): number[] {
  const seats = keys.map(seatOf);
  const isAscending = seats.every((seat, i) => seat > (seats[i - 1] ?? 0) && seat <= term.n);
  if (!isAscending || seats.length < minimum || seats.length > maximum) {
    const count = minimum === maximum ? minimum : `${minimum} to ${maximum}`;
    throw badRequest(`the ${what} must be ${count} ascending seats up to ${term.n}, not ${seats.join(", ")}`);
  }
  return seats;
}
