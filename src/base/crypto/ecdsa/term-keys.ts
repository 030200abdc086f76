/**
 * Term keys: two P-256 keys that a process generates for a term and holds only in memory. The exchange key establishes
 * a seed with each other member by Diffie-Hellman; the signing key signs statements that can prove cheating. The seat's
 * long-lived key only certifies the term keys. If it signed dealings, an attacker who stole it later could forge a bad
 * dealing, make members reveal their seeds, and decrypt a recorded handover.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { BoundedMap } from "../../collections/bounded-map.js";
import { malformed } from "../../encoding/refusal.js";
import { concatBytes, equalBytes, type Randomness } from "../bytes.js";
import { CURVES, POINT_BYTES, type Point, SCALAR_BYTES } from "./curve.js";
import { type Engine, hash, type PublicEngine, wipe } from "./engine.js";
import { erased } from "./errors.js";
import { type Claim, isProven, prove } from "./proof.js";
import { Secrets } from "./secrets.js";
import type { Term } from "./types.js";

const P256 = CURVES.p256;
const PROOF_BYTES = 2 * SCALAR_BYTES;
/** An encoding is: seat, exchange key, signing key, proof of possession, and the signature of the seat. */
const SIGNATURE_AT = 1 + 2 * POINT_BYTES + PROOF_BYTES;
export const TERM_KEY_BYTES = { minimum: SIGNATURE_AT + 1, maximum: SIGNATURE_AT + 256 } as const;
/** Length of an opening, which reveals a seed: the Diffie-Hellman point and a proof of its correctness. */
export const OPENING_BYTES = POINT_BYTES + PROOF_BYTES;
/** Maximum number of cached seeds, enough for eight committees of the largest size. */
const MAXIMUM_PAIRS = 256;

/** The verified public term keys of one process. */
export interface TermKey {
  readonly seat: number;
  readonly exchange: Uint8Array;
  readonly signing: Uint8Array;
  /** Hash of the term, the seat and both keys. */
  readonly digest: Uint8Array;
  readonly encoded: Uint8Array;
}

/** A peer's term key, and the secret seed that this member shares with that peer. */
export interface Pair {
  readonly key: TermKey;
  readonly seed: Uint8Array;
}

/** The seat that an encoded term key claims. */
export const seatOf = (encoded: Uint8Array): number => encoded[0] ?? 0;

const possession = (digest: Uint8Array, exchange: Point): Claim => ({
  context: digest,
  rows: [[P256.Point.BASE]],
  images: [exchange],
});

/**
 * Verifies the seat's signature and the proof of possession. Without that proof, a member could announce another
 * member's exchange key as its own, and so cause the seed of two honest members to be revealed.
 * @throws Refusal `malformed`
 */
export function verifyTermKey(engine: PublicEngine, term: Term, bytes: Uint8Array): TermKey {
  const encoded = Uint8Array.from(bytes);
  const seat = seatOf(encoded);
  if (seat < 1 || seat > term.n) throw malformed("termKey.seat", `must be from 1 to ${term.n}, not ${seat}`);
  const exchange = encoded.subarray(1, 1 + POINT_BYTES);
  const signing = encoded.subarray(1 + POINT_BYTES, 1 + 2 * POINT_BYTES);
  const point = P256.point(exchange, "termKey.exchange");
  P256.point(signing, "termKey.signing");
  const digest = hash(engine, "termKey", term.id, seat, exchange, signing);
  if (!term.isSignedBy(seat, digest, encoded.subarray(SIGNATURE_AT))) {
    throw malformed("termKey.signature", `is not that of seat ${seat} for this term`);
  }
  if (!isProven(engine, P256, possession(digest, point), encoded.subarray(SIGNATURE_AT - PROOF_BYTES, SIGNATURE_AT))) {
    throw malformed("termKey.proof", `does not show that seat ${seat} has the exchange key`);
  }
  return { seat, exchange, signing, digest, encoded };
}

export function isSignedWith(engine: PublicEngine, key: TermKey, digest: Uint8Array, signature: Uint8Array): boolean {
  return engine.verify("p256", key.signing, digest, signature);
}

function seedOf(engine: PublicEngine, sharedX: Uint8Array, one: TermKey, other: TermKey): Uint8Array {
  const [first, second] = bytesToHex(one.digest) < bytesToHex(other.digest) ? [one, other] : [other, one];
  return hash(engine, "seed", sharedX, first.digest, second.digest);
}

function openingClaim(engine: PublicEngine, opener: TermKey, peer: TermKey, shared: Point): Claim {
  return {
    context: hash(engine, "opening", opener.digest, peer.digest),
    rows: [[P256.Point.BASE], [P256.computed(peer.exchange)]],
    images: [P256.computed(opener.exchange), shared],
  };
}

/**
 * Returns the seed of the pair, or undefined if the proof of the opening is wrong.
 * @throws Refusal `malformed`
 */
export function openedSeed(
  engine: PublicEngine,
  opener: TermKey,
  peer: TermKey,
  opening: Uint8Array,
): Uint8Array | undefined {
  const shared = P256.point(opening.subarray(0, POINT_BYTES), "opening.shared");
  if (!isProven(engine, P256, openingClaim(engine, opener, peer, shared), opening.subarray(POINT_BYTES)))
    return undefined;
  return seedOf(engine, opening.subarray(1, 1 + SCALAR_BYTES), opener, peer);
}

export interface KeyringOptions {
  readonly engine: Engine;
  readonly random: Randomness;
  readonly term: Term;
  readonly seat: number;
  /** Signs with the long-lived key that `Term.isSignedBy` verifies; at most 256 bytes. */
  signAsSeat(message: Uint8Array): Uint8Array;
}

/** The secret term keys of this process, and its seeds. */
export class Keyring {
  readonly own: TermKey;
  readonly #engine: Engine;
  readonly #secrets: Secrets;
  readonly #exchange: Uint8Array;
  readonly #signing: Uint8Array;
  /** The last term key of each seat, by term and seat. */
  readonly #pairs = new BoundedMap<string, Pair>(MAXIMUM_PAIRS);
  #isErased = false;

  constructor({ engine, random, term, seat, signAsSeat }: KeyringOptions) {
    this.#engine = engine;
    this.#secrets = new Secrets(engine, "p256", random);
    [this.#exchange, this.#signing] = this.#secrets.draw(2) as [Uint8Array, Uint8Array];
    const [exchange, signing] = [this.#secrets.base(this.#exchange), this.#secrets.base(this.#signing)];
    const digest = hash(engine, "termKey", term.id, seat, exchange, signing);
    const proof = prove(engine, this.#secrets, possession(digest, P256.computed(exchange)), [this.#exchange]);
    const encoded = concatBytes(Uint8Array.of(seat), exchange, signing, proof, signAsSeat(digest));
    this.own = { seat, exchange, signing, digest, encoded };
  }

  /** @throws SwarmkeepError `ecdsa-erased` */
  expectKeys(): void {
    if (this.#isErased) throw erased();
  }

  /**
   * Verifies a peer's term key and derives the common seed. The result for each seat's latest key is cached.
   * @throws Refusal `malformed`
   */
  pairWith(term: Term, encoded: Uint8Array): Pair {
    this.expectKeys();
    const name = `${bytesToHex(term.id)}/${seatOf(encoded)}`;
    const known = this.#pairs.get(name);
    if (known !== undefined && equalBytes(known.key.encoded, encoded)) return known;
    const key = verifyTermKey(this.#engine, term, encoded);
    const sharedX = this.#engine.multiplyToX("p256", key.exchange, this.#exchange);
    const pair = { key, seed: seedOf(this.#engine, sharedX, this.own, key) };
    wipe(sharedX);
    this.#pairs.set(name, pair);
    return pair;
  }

  /** Calls `pairWith`, and also rejects a cached term key if its seat has since replaced the key that signed it. */
  currentPairWith(term: Term, encoded: Uint8Array): Pair {
    const pair = this.pairWith(term, encoded);
    if (!term.isSignedBy(pair.key.seat, pair.key.digest, encoded.subarray(SIGNATURE_AT))) {
      throw malformed("termKey.signature", `is by a key that seat ${pair.key.seat} no longer has`);
    }
    return pair;
  }

  sign(digest: Uint8Array): Uint8Array {
    this.expectKeys();
    return this.#engine.sign(this.#signing, digest);
  }

  /** Reveals the seed with a peer. Only for a peer whose term key has signed a false statement. */
  open(peer: TermKey): Uint8Array {
    this.expectKeys();
    const shared = this.#secrets.combine([P256.computed(peer.exchange)], [this.#exchange]);
    const claim = openingClaim(this.#engine, this.own, peer, P256.computed(shared));
    return concatBytes(shared, prove(this.#engine, this.#secrets, claim, [this.#exchange]));
  }

  erase(): void {
    this.#isErased = true;
    wipe(this.#exchange, this.#signing, ...[...this.#pairs.values()].map(({ seed }) => seed));
    this.#pairs.clear();
    this.#engine.wipe();
  }
}
